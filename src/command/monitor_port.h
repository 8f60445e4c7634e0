/* The monitoring port of a server on this host, as its options describe it. */
#pragma once

#include "config/options.h"

/* With the base path. ERR_NOT_FOUND: it has no fixed port. */
MUST_CHECK Status monitor_port_write_url(const Options *options, Buf *out_url, Buf *out_error);
/* Appends a path that begins with "/". */
void monitor_port_add_path(Buf *url, const char *path);

/* The address at which this machine reaches a listener with that host. */
Slice host_to_dial(Slice host);
