/* Conf: the configuration language, parsed into a tree of values that know their line.
 *
 *     key = value, key: value, key value, key { map }, [ arrays ], "escaped", 'raw', bare words,
 *     (blocks), 64kb, 1.5, yes/no, 2026-01-02T03:04:05Z, $VARIABLE, # and // comments,
 *     include 'file', include "dir/a*", include? 'file that may be missing',
 *     $VARIABLE? (its item or element is left out if it is unset or empty)
 *
 * Separators are newlines, "," and ";". A variable is looked up in the enclosing maps, then in the
 * environment, whose text is read as a value; where an option wants text, it is text whatever it
 * looks like (conf_text). Errors read "Parse error on line 5: '...' (file:5:12)". The parser does
 * no I/O: files and environment come from a ConfSource. Nesting, includes and the size of the tree
 * after variables are bounded. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/map.h"
#include "base/slice.h"

typedef enum ConfType {
    CONF_STRING,
    CONF_BOOL,
    CONF_INT,
    CONF_FLOAT,
    CONF_DATE,
    CONF_ARRAY,
    CONF_MAP,
} ConfType;

typedef struct ConfValue ConfValue;
typedef struct ConfList {
    ConfValue *first, *last;
    size_t count;
    Map *index; /* private: large maps only */
} ConfList;

/* Where the value of an option comes from that refers to one. */
typedef struct ConfVariable {
    Slice name;
    bool is_environment;
    Slice text;    /* of the environment: as it stands, without blanks and quotes around it */
    Slice problem; /* why it is no value but text */
} ConfVariable;

/* Lives as long as its Conf. In a map, line and column are those of the key; both count from 1. */
struct ConfValue {
    ConfType type;
    bool was_used; /* some variable refers to it: it need not be a known option */
    unsigned line, column;
    uint32_t weight; /* private: values in it, variables resolved */
    uint32_t height; /* private: maps and arrays in each other below it */
    Slice file;
    Slice key;                    /* in a map: as written */
    Slice factored;               /* an integer with a letter behind it, as written: "2m" */
    const ConfVariable *variable; /* NULL: the value stands in the file */
    const ConfValue *replaced; /* a map or array of the same key, which nothing has used; or NULL */
    ConfValue *next;           /* in its map or array */
    union {
        Slice text;
        struct {
            union {
                bool flag;
                int64_t integer;
                double number;
                int64_t time_ns; /* wall */
            };
            Slice written; /* one of these four, as the file has it */
        };
        ConfList list; /* array and map, in the order of the file; a repeated key keeps its first
                          place and last value */
    };
};

typedef struct ConfSource {
    void *cookie;
    /* Appends the file's text. On failure out_error gets "open x: no such file or directory". */
    Status (*read)(void *cookie, const char *path, Buf *out_text, Buf *out_error);
    /* NULL when it is not set. */
    const char *(*environment)(void *cookie, const char *name);
    /* Appends the paths that a pattern with *, ? or [ in its last part covers, one a line, sorted.
     * NULL: such a name is that of a file. */
    Status (*find)(void *cookie, const char *pattern, Buf *out_paths, Buf *out_error);
    /* About the memory that all files and their values may take; 0, and at most: 1 GiB. */
    uint64_t bytes_max;
} ConfSource;

typedef struct Conf Conf;

/* file_name is for messages and for the folder of includes; both are copied. ERR_SYNTAX with the
 * text in out_error. */
MUST_CHECK Status conf_parse(Slice file_name, Slice text, const ConfSource *source, Buf *out_error,
                             Conf **out_conf);
void conf_free(Conf *conf);

/* A map. */
const ConfValue *conf_root(const Conf *conf);

/* Exact case; NULL when there is none. */
const ConfValue *conf_get(const ConfValue *map, Slice key);

/* What the value is where text is meant, such as a password: a string, or whatever the environment
 * holds: 12345678, true and a;b are text there. False: it is something else. */
bool conf_text(const ConfValue *value, Slice *out_text);

/* A number or a flag, also in quotes: "4222", "64MB", "true". */
bool conf_integer(const ConfValue *value, int64_t *out_number);
bool conf_flag(const ConfValue *value, bool *out_flag);

/* JSON with sorted keys and no blanks: what digests are made of. */
void conf_write_json(Buf *out, const ConfValue *value);

/* The value as Go prints it: map[a:1], [1 2]. */
void conf_write_plain(Buf *out, const ConfValue *value);

/* "a whole number", "a block": what messages call it. */
const char *conf_type_name(ConfType type);

DEFINE_CLEANUP(Conf, conf_free)
