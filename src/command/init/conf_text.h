/* Finds options in the text of a configuration, so that init can change or move one and leave the
 * rest as the operator wrote it. It reads no other file, and takes any variable for a text. */
#pragma once

#include "command/init/settings.h"
#include "proto/conf.h"

/* text is as conf_clean gives it. */
MUST_CHECK Status init_conf_parse(const char *path, Slice text, Buf *error, Conf **out_conf);
/* The last option of that name, in any case. NULL: there is none, or map is NULL or no block. */
const ConfValue *init_conf_find(const ConfValue *map, const char *name);

/* Parts of a text. The item is the option's name with its value. */
typedef struct OptionText {
    Slice item, value;
} OptionText;

/* option is of the Conf that init_conf_parse has made of text. */
OptionText init_conf_locate(Slice text, const ConfValue *option);
