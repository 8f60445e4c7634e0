/* Reads a configuration that another host will run. options.c has this. */
#pragma once

#include "config/options.h"

/* This works like options_parse, but opens no certificate or key, so the options have no TLS
 * contexts and only serve for checks. */
MUST_CHECK Status options_parse_for_other_host(Slice file_name, Slice text,
                                               const ConfSource *source, Buf *out_errors,
                                               Buf *out_warnings, Options **out_options);
