/* Where an option stands in the text of a configuration. conf_parse.c has this. */
#pragma once

#include "proto/conf.h"

/* Offsets in the text. */
typedef struct ConfSpan {
    size_t key, value, end;
} ConfSpan;

/* This parses text again. The text is as conf_clean gives it, and option is a member of a map that
 * conf_parse has read from it. All offsets are 0 if the text has no such option. */
ConfSpan conf_span_find(Slice text, const ConfSource *source, const ConfValue *option);
