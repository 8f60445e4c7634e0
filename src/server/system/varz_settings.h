/* The parts of /varz that show the configuration. All append members to a JSON object. */
#pragma once

#include "server/system/varz.h"

/* Opens the object, and writes the server's identity, its limits and its listeners. */
void varz_write_settings(Buf *out, const VarzFacts *facts, const Cluster *main);
/* "tags" and "metadata" when there are any, and "feature_flags". */
void varz_write_labels(Buf *out, const Options *options);
void varz_write_operators(Buf *out, const OperatorOptions *operators);
void varz_write_proxies(Buf *out, const TextList *keys);
void varz_write_certificate(Buf *out, const TlsOptions *tls);
