#include "config/directive.h"

#include <stdckdint.h>

#include "base/near_name.h"
#include "config/example.h"
#include "proto/conf_password.h"
#include "proto/json.h"
#include "proto/timefmt.h"

static void write_wrong_value(Buf *out, const ConfValue *value, ConfType wanted);

/* A text is not repeated: it may be a URL with a password. */
static void write_example(Buf *out, const ConfValue *value) {
    const char *example = example_instead_of(value);
    if (example == NULL)
        return;
    buf_append_lit(out, "; instead of ");
    write_wrong_value(out, value, value->type);
    buf_printf(out, " write, for example, %.*s: %s", SLICE_ARG(value->key), example);
}

static void note(Buf *out, const ConfValue *at, const char *format, va_list args) {
    if (at != NULL)
        buf_printf(out, "%.*s:%u:%u: ", SLICE_ARG(at->file), at->line, at->column);
    buf_vprintf(out, format, args);
    if (at != NULL)
        write_example(out, at);
    if (at != NULL && at->variable != NULL && at->variable->problem.len > 0)
        buf_printf(out, ": variable reference for '%.*s' could not be parsed: %.*s",
                   SLICE_ARG(at->variable->name), SLICE_ARG(at->variable->problem));
    buf_append_char(out, '\n');
}

void reader_fail(OptionsReader *reader, const ConfValue *at, const char *format, ...) {
    va_list args;
    va_start(args, format);
    note(reader->errors, at, format, args);
    va_end(args);
}

void reader_warn(OptionsReader *reader, const ConfValue *at, const char *format, ...) {
    va_list args;
    va_start(args, format);
    note(reader->warnings, at, format, args);
    va_end(args);
}

static void reader_refuse(OptionsReader *reader, const ConfValue *at, Slice name) {
    reader_fail(reader, at, "option \"%.*s\" is not supported yet", SLICE_ARG(name));
}

/* The block that has an option of that name, as it is written; NULL: none has. */
static const char *block_of(Slice name) {
    const struct {
        const char *block;
        DirectiveTable table;
    } blocks[] = {{"jetstream { ... }", options_jetstream_table()},
                  {"cluster { ... }", options_cluster_table()},
                  {"leafnodes { ... }", options_leafnodes_table()},
                  {"websocket { ... }", options_websocket_table()},
                  {"the file itself, outside of blocks", options_top_table()},
                  {"mqtt { ... }", options_mqtt_table()},
                  {"redis { ... }", options_redis_table()},
                  {"s3 { ... }", options_s3_table()}};
    for (size_t i = 0; i < sizeof blocks / sizeof blocks[0]; i++)
        if (directive_find(blocks[i].table, name) != NULL)
            return blocks[i].block;
    return NULL;
}

static bool is_redis_password(const ConfValue *at, DirectiveTable table) {
    return near_name_is_among(at->key, REDIS_PASSWORD_NAMES) ||
           (table.rows == options_redis_table().rows &&
            near_name_is_among(at->key, "pass password token auth secret"));
}

/* at has a key that table lacks. */
static void reader_fail_unknown(OptionsReader *reader, const ConfValue *at, DirectiveTable table) {
    NearName near = near_name_of(at->key);
    Buf hint = {0};

    if (at->was_used)
        return;
    if (is_redis_password(at, table)) {
        reader_fail(reader, at, "unknown field \"%.*s\"" REDIS_PASSWORD_HINT, SLICE_ARG(at->key));
        return;
    }
    for (size_t i = 0; i < table.count; i++) {
        Slice names = slice_of_text(table.rows[i].names), one;
        while (slice_cut(&names, '|', &one))
            near_name_try(&near, one);
    }
    const char *block = near.best.len > 0 ? NULL : block_of(at->key);
    near_name_write(&near, "", &hint);
    if (block != NULL)
        buf_printf(&hint, ": it belongs in %s", block);
    reader_fail(reader, at, "unknown field \"%.*s\"%s", SLICE_ARG(at->key), buf_text(&hint));
    buf_done(&hint);
}

bool key_is(const ConfValue *value, const char *name) {
    return slice_equal_ignoring_case(value->key, slice_of_text(name));
}

bool value_asks_nothing(const ConfValue *value) {
    switch (value->type) {
    case CONF_STRING:
        return value->text.len == 0 || slice_equal_ignoring_case(value->text, LIT("disabled")) ||
               slice_equal_ignoring_case(value->text, LIT("disable"));
    case CONF_BOOL:
        return !value->flag;
    case CONF_INT:
        return value->integer == 0;
    case CONF_FLOAT:
        return value->number == 0;
    case CONF_DATE:
        return false;
    case CONF_ARRAY:
    case CONF_MAP:
        return value->list.count == 0;
    }
    return false;
}

Slice directive_name(const Directive *directive) {
    Slice names = slice_of_text(directive->names), name;
    (void)slice_cut(&names, '|', &name);
    return name;
}

const Directive *directive_find(DirectiveTable table, Slice name) {
    for (size_t i = 0; i < table.count; i++) {
        Slice names = slice_of_text(table.rows[i].names), one;
        while (slice_cut(&names, '|', &one))
            if (slice_equal_ignoring_case(one, name))
                return &table.rows[i];
    }
    return NULL;
}

/* As it stands in the file; of a text that ought to be another one, and of variables, which may
 * hold a secret, only what it is. */
static void write_wrong_value(Buf *out, const ConfValue *value, ConfType wanted) {
    enum { SHOWN_BYTES_MAX = 40 };
    Buf plain = {0};

    if (value->type != CONF_ARRAY && value->type != CONF_MAP)
        buf_append(&plain, value->type == CONF_STRING ? value->text : value->written);
    if (value->variable != NULL)
        buf_printf(out, "the value of $%.*s, %s", SLICE_ARG(value->variable->name),
                   conf_type_name(value->type));
    else if (wanted == CONF_STRING || plain.len == 0 || plain.len > SHOWN_BYTES_MAX)
        buf_printf(out, "%s", conf_type_name(value->type));
    else
        buf_printf(out, "\"%.*s\"", SLICE_ARG(buf_slice(&plain)));
    if (plain.len > 0)
        explicit_bzero(plain.ptr, plain.len);
    buf_done(&plain);
}

static void fail_type(OptionsReader *reader, const ConfValue *value, ConfType wanted) {
    static const char *const examples[] = {
        [CONF_STRING] = ", such as \"text\" with quotes",
        [CONF_BOOL] = "",
        [CONF_INT] = ", such as 100 or 64MB",
        [CONF_FLOAT] = ", such as 1.5",
        [CONF_DATE] = ", such as 2026-01-02T03:04:05Z",
        [CONF_ARRAY] = ", such as [a, b]",
        [CONF_MAP] = ", such as { name: value }",
    };
    Buf shown = {0};
    write_wrong_value(&shown, value, wanted);
    reader_fail(reader, value, "expected %s for \"%.*s\"%s, but got %s", conf_type_name(wanted),
                SLICE_ARG(value->key), examples[wanted], buf_text(&shown));
    buf_done(&shown);
}

bool reader_want(OptionsReader *reader, const ConfValue *value, ConfType type) {
    if (value->type != type)
        fail_type(reader, value, type);
    return value->type == type;
}

bool reader_integer(OptionsReader *reader, const ConfValue *value, int64_t *out_number) {
    bool is_integer = conf_integer(value, out_number);
    if (!is_integer)
        fail_type(reader, value, CONF_INT);
    return is_integer;
}

bool reader_flag(OptionsReader *reader, const ConfValue *value, bool *out_flag) {
    bool is_flag = conf_flag(value, out_flag);
    if (!is_flag)
        fail_type(reader, value, CONF_BOOL);
    return is_flag;
}

bool reader_text(OptionsReader *reader, const ConfValue *value, Slice *out_text) {
    bool is_scalar = value->type != CONF_ARRAY && value->type != CONF_MAP;
    if (value->type == CONF_STRING)
        *out_text = value->text;
    else if (!is_scalar || !conf_text(value, out_text))
        return reader_want(reader, value, CONF_STRING);
    return true;
}

bool reader_is_left_empty(OptionsReader *reader, const ConfValue *value) {
    Slice text;
    if (value->variable == NULL || !conf_text(value, &text) || text.len > 0)
        return false;
    reader_fail(reader, value,
                "\"%.*s\" is empty, since variable '%.*s' is: give it a value, or leave the option "
                "out",
                SLICE_ARG(value->key), SLICE_ARG(value->variable->name));
    return true;
}

static void read_user(OptionsReader *reader, const ConfValue *value, Slice *out) {
    if (!reader_is_left_empty(reader, value) && !conf_text(value, out))
        (void)reader_want(reader, value, CONF_STRING);
}

/* map: the block that the password stands in. */
static void read_password(OptionsReader *reader, const ConfValue *map, const ConfValue *value,
                          Slice *out) {
    Slice text = {0}, user = {0};
    read_user(reader, value, &text);
    if (conf_password_kind(text) != PASSWORD_UNKNOWN_HASH) {
        *out = text;
        return;
    }
    for (const ConfValue *one = map->list.first; one != NULL; one = one->next)
        if (key_is(one, "user") || key_is(one, "username"))
            (void)conf_text(one, &user);
    reader_fail(
        reader, value,
        "the %.*s%s%.*s is a hash of a kind that is not known: only bcrypt is, which begins "
        "with $2a$, $2b$, $2x$ or $2y$",
        SLICE_ARG(value->key), user.len ? " of user " : "", SLICE_ARG(user));
}

/* Without quotes the language reads 2m as two million. In a duration it means minutes;
 * the other letters mean none. */
static bool read_factored(OptionsReader *reader, const ConfValue *value, int64_t *out_ns) {
    Slice digits = slice_first(value->factored, value->factored.len - 1);
    int64_t minutes;
    if ((value->factored.ptr[digits.len] | 0x20) != 'm' ||
        slice_parse_i64(digits, &minutes) != OK) {
        reader_fail(reader, value,
                    "error parsing %.*s: %.*s is no duration: write \"90s\", \"2m\" "
                    "or \"1h\", with quotes",
                    SLICE_ARG(value->key), SLICE_ARG(value->factored));
        return false;
    }
    if (ckd_mul(out_ns, minutes, 60 * INT64_C(1000000000))) {
        reader_fail(reader, value, "error parsing %.*s: out of range", SLICE_ARG(value->key));
        return false;
    }
    reader_warn(
        reader, value,
        "invalid use of field \"%.*s\": %.*s without quotes is the number %lld; it is taken "
        "as minutes, write \"%.*sm\"",
        SLICE_ARG(value->key), SLICE_ARG(value->factored), (long long)value->integer,
        SLICE_ARG(digits));
    return true;
}

bool reader_duration(OptionsReader *reader, const ConfValue *value, bool takes_seconds,
                     int64_t *out_ns) {
    if (value->type == CONF_INT && value->factored.len)
        return read_factored(reader, value, out_ns);
    if (value->type == CONF_INT && takes_seconds) {
        if (ckd_mul(out_ns, value->integer, INT64_C(1000000000))) {
            reader_fail(reader, value, "error parsing %.*s: out of range", SLICE_ARG(value->key));
            return false;
        }
        reader_warn(reader, value,
                    "invalid use of field \"%.*s\": %.*s should be converted to a duration",
                    SLICE_ARG(value->key), SLICE_ARG(value->key));
        return true;
    }
    if (!reader_want(reader, value, CONF_STRING))
        return false;
    if (duration_parse(value->text, out_ns) == OK)
        return true;
    Buf quoted = {0};
    json_go_quote(&quoted, value->text);
    reader_fail(reader, value,
                "error parsing %.*s: time: invalid duration %s; write, for example, \"250ms\", "
                "\"2m\" or \"1h30m\"",
                SLICE_ARG(value->key), buf_text(&quoted));
    buf_done(&quoted);
    return false;
}

/* "10G": powers of 1024. */
static bool read_size(OptionsReader *reader, const ConfValue *value, int64_t *out) {
    static const char letters[] = "KMGT";
    int64_t number = 0;

    if (value->type == CONF_INT) {
        *out = value->integer;
        return true;
    }
    if (value->type != CONF_STRING) {
        fail_type(reader, value, CONF_INT);
        return false;
    }
    Slice text = value->text;
    const char *letter = text.len > 0 ? memchr(letters, text.ptr[text.len - 1], 4) : NULL;
    bool is_good =
        text.len == 0 ||
        (letter != NULL && slice_parse_i64(slice_first(text, text.len - 1), &number) == OK);
    for (const char *step = letters; is_good && letter != NULL && step <= letter; step++)
        is_good = !ckd_mul(&number, number, INT64_C(1024));
    if (is_good || (letter == NULL && conf_integer(value, &number))) {
        *out = number;
        return true;
    }
    Buf shown = {0};
    write_wrong_value(&shown, value, CONF_INT);
    reader_fail(reader, value,
                "%.*s sizes defined as strings must end in K, M, G, T; instead of %s write, for "
                "example, 10GB",
                SLICE_ARG(value->key), buf_text(&shown));
    buf_done(&shown);
    return false;
}

bool reader_texts(OptionsReader *reader, const ConfValue *value, TextList *list) {
    const ConfValue *first = value->type == CONF_ARRAY ? value->list.first : value;
    size_t count = value->type == CONF_ARRAY ? value->list.count : 1;
    Slice *all = arena_alloc(reader->options->arena, (list->count + count + 1) * sizeof *all);
    size_t n = list->count;

    if (n > 0)
        memcpy(all, list->at, n * sizeof *all);
    for (const ConfValue *one = first; one != NULL;
         one = value->type == CONF_ARRAY ? one->next : NULL) {
        Slice text;
        bool is_scalar = one->type != CONF_ARRAY && one->type != CONF_MAP;
        if (!is_scalar || !conf_text(one, &text)) {
            reader_fail(reader, one,
                        "expected a string in \"%.*s\": error parsing %.*s: unsupported type %s",
                        SLICE_ARG(value->key), SLICE_ARG(value->key), conf_type_name(one->type));
            return false;
        }
        all[n++] = one->type == CONF_STRING ? one->text : text;
    }
    list->at = all;
    list->count = n;
    return true;
}

static void read_integer(OptionsReader *reader, const Directive *row, const ConfValue *value,
                         int64_t *out) {
    int64_t number;
    if (!reader_integer(reader, value, &number))
        return;
    bool is_limited = row->min != 0 || row->max != 0;
    if (is_limited && number > row->max)
        reader_fail(reader, value, "%.*s value is too big: at most %lld", SLICE_ARG(value->key),
                    (long long)row->max);
    else if (is_limited && number < row->min)
        reader_fail(reader, value, "%.*s value can not be less than %lld", SLICE_ARG(value->key),
                    (long long)row->min);
    else
        *out = number;
}

static void read_row(OptionsReader *reader, const Directive *row, const ConfValue *map,
                     const ConfValue *value, void *target) {
    void *field = (char *)target + row->offset;

    switch (row->kind) {
    case DIRECTIVE_BOOL:
        (void)reader_flag(reader, value, field);
        break;
    case DIRECTIVE_INT:
        read_integer(reader, row, value, field);
        break;
    case DIRECTIVE_SIZE:
        (void)read_size(reader, value, field);
        break;
    case DIRECTIVE_TEXT:
        (void)reader_text(reader, value, field);
        break;
    case DIRECTIVE_USER:
        read_user(reader, value, field);
        break;
    case DIRECTIVE_PASSWORD:
        read_password(reader, map, value, field);
        break;
    case DIRECTIVE_TEXTS:
        (void)reader_texts(reader, value, field);
        break;
    case DIRECTIVE_DURATION:
    case DIRECTIVE_DURATION_TEXT:
        (void)reader_duration(reader, value, row->kind == DIRECTIVE_DURATION, field);
        break;
    case DIRECTIVE_WHAT_HANDLER_SAYS:
        row->handler(reader, value, field);
        break;
    case DIRECTIVE_IGNORED:
        if (!value_asks_nothing(value))
            vec_push(&reader->options->ignored, directive_name(row));
        break;
    case DIRECTIVE_HARMLESS:
        break;
    case DIRECTIVE_REFUSED:
        if (!reader_is_left_empty(reader, value) && !value_asks_nothing(value))
            reader_refuse(reader, value, directive_name(row));
        break;
    }
}

/* listen sets both the host and the port, so it undoes those that stand before it. */
static void note_overruled(OptionsReader *reader, const ConfValue *map, const ConfValue *listen) {
    for (const ConfValue *one = map->list.first; one != listen; one = one->next)
        if ((key_is(one, "host") || key_is(one, "net") || key_is(one, "port")) && !one->was_used)
            buf_printf(&reader->options->oddities,
                       "%.*s:%u:%u: \"%.*s\" has no effect, since \"listen\" at %.*s:%u:%u comes "
                       "later\n",
                       SLICE_ARG(one->file), one->line, one->column, SLICE_ARG(one->key),
                       SLICE_ARG(listen->file), listen->line, listen->column);
}

void directives_read(OptionsReader *reader, DirectiveTable table, const ConfValue *map,
                     void *target) {
    if (!reader_want(reader, map, CONF_MAP))
        return;
    for (const ConfValue *value = map->list.first; value != NULL; value = value->next) {
        const Directive *row = directive_find(table, value->key);
        if (row == NULL)
            reader_fail_unknown(reader, value, table);
        else
            read_row(reader, row, map, value, target);
        if (row != NULL && key_is(value, "listen"))
            note_overruled(reader, map, value);
    }
}

void reader_write_timeout(OptionsReader *reader, const ConfValue *value, void *target) {
    if (!reader_want(reader, value, CONF_STRING))
        return;
    if (slice_equal(value->text, LIT("retry")) || slice_equal(value->text, LIT("close")))
        *(bool *)target = slice_equal(value->text, LIT("retry"));
    else if (!slice_equal(value->text, LIT("default")))
        reader_fail(reader, value, "write_timeout must be 'default', 'close' or 'retry'");
}
