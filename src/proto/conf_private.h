/* Conf, the inside: what the parser and the tree share. */
#pragma once

#include "base/arena.h"
#include "base/vec.h"
#include "proto/conf.h"

enum {
    CONF_DEPTH_MAX = 100,        /* maps, arrays and blocks in each other */
    CONF_INCLUDE_DEPTH_MAX = 16, /* includes, and variables that are read from the environment */
    CONF_WEIGHT_MAX = 4 * 1024 * 1024, /* values in one tree, variables resolved */
    CONF_TEXT_PER_WEIGHT = 64,         /* so many bytes of a text or key count as one more value */
    CONF_BYTES_MAX = 1024 * 1024 * 1024,
    CONF_INCLUDE_BYTES = 4096, /* an include counts as this at least, which bounds their number */
    CONF_KEY_BYTES = 64,       /* a key's share of an index */
    CONF_INDEX_FROM = 16,      /* maps of more keys get an index */
    CONF_HASH_BYTES_MIN = 20,  /* "$id$..." of less is a variable */
};

struct Conf {
    Arena *arena;
    ConfValue *root;
    VEC(Map *) indexes;
    uint64_t bytes; /* about its memory, with the values that were replaced */
};

ConfValue *conf_value_new(Conf *conf, ConfType type);

/* Takes value. list belongs to a map or an array. */
void conf_list_push(ConfValue *array, ConfValue *value);
void conf_map_put(Conf *conf, ConfValue *map, ConfValue *value);

/* As the language reads bare words: "64MB", "yes". */
bool conf_parse_integer(Slice text, int64_t *out_number);
bool conf_parse_flag(Slice word, bool *out_flag);
