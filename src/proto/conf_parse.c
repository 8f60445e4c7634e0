/* Parses configuration text: builds the tree of values from the tokens of conf_scan.c. */
#include "proto/conf.h"

#include "base/mem.h"
#include "proto/conf_clean.h"
#include "proto/conf_password.h"
#include "proto/conf_scan.h"
#include "proto/conf_span.h"

/* The maps that enclose what is being parsed: where variables are looked up. */
typedef struct Scope {
    const ConfValue *map;
    const struct Scope *outer;
} Scope;

/* Variables of the environment that are being parsed, to see cycles. */
typedef struct Pending {
    Slice name;
    const struct Pending *outer;
} Pending;

/* The option that conf_span_find looks for. */
typedef struct Wanted {
    const ConfValue *option;
    const char *text;
    ConfSpan span;
} Wanted;

typedef struct Parser {
    ConfScan scan;
    const ConfSource *source;
    const Scope *scope;
    const Pending *pending;
    Wanted *wanted; /* NULL: none */
    unsigned depth, include_depth;
} Parser;

/* What ends the items of a map. */
typedef enum Ending {
    ENDING_FILE,  /* the end of the text */
    ENDING_BLOCK, /* braces around the items of a file */
    ENDING_MAP,
} Ending;

static bool parse_items(Parser *parser, ConfValue *map, Ending ending);
static bool parse_value(Parser *parser, ConfValue **out_value);

static Conf *conf_new(void) {
    Conf *conf = mem_zalloc(sizeof *conf);
    conf->arena = arena_new();
    conf->root = conf_value_new(conf, CONF_MAP);
    conf->root->line = conf->root->column = 1;
    return conf;
}

/* Reports an error without the prefix "Parse error on line", in the form that tools expect. */
static bool fail_plain(Parser *parser, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
static bool fail_plain(Parser *parser, const char *format, ...) {
    va_list args;
    if (parser->scan.error == NULL)
        return false;
    va_start(args, format);
    buf_vprintf(parser->scan.error, format, args);
    va_end(args);
    return false;
}

/* One budget for all files. bytes: about to be taken. */
static bool spend(Parser *parser, uint64_t bytes) {
    const uint64_t granted = parser->source->bytes_max,
                   max = granted && granted < CONF_BYTES_MAX ? granted : CONF_BYTES_MAX;

    parser->scan.conf->bytes += bytes;
    return parser->scan.conf->bytes <= max ||
           fail_plain(parser,
                      "the configuration is too large: with its includes and variables it needs "
                      "more than %llu MiB of memory",
                      (unsigned long long)(max >> 20));
}

/* text is in the arena. */
static bool parse_kept(Parser *parser, Slice file_name, Slice text, ConfValue *map) {
    ConfScan *scan = &parser->scan;

    scan->file = arena_copy(scan->conf->arena, file_name);
    map->file = scan->file;
    scan->at = scan->line_start = text.ptr;
    scan->end = text.ptr + text.len;
    scan->line = 1;
    return parse_items(parser, map, ENDING_FILE);
}

static bool parse_text(Parser *parser, Slice file_name, Slice text, ConfValue *map) {
    Slice clean;
    Buf why = {0};

    /* As it was read, cleaned, and with its escapes resolved. */
    if (!spend(parser, 3 * (uint64_t)text.len + file_name.len))
        return false;
    bool is_clean = conf_clean(parser->scan.conf->arena, text, &clean, &why) == OK;

    if (!is_clean)
        (void)fail_plain(parser, "%.*s: %s", SLICE_ARG(file_name), buf_text(&why));
    buf_done(&why);
    return is_clean && parse_kept(parser, file_name, clean, map);
}

Status conf_parse(Slice file_name, Slice text, const ConfSource *source, Buf *out_error,
                  Conf **out_conf) {
    Parser parser = {.scan = {.conf = conf_new(), .error = out_error}, .source = source};

    if (!parse_text(&parser, file_name, text, parser.scan.conf->root)) {
        conf_free(parser.scan.conf);
        return ERR_SYNTAX;
    }
    *out_conf = parser.scan.conf;
    return OK;
}

ConfSpan conf_span_find(Slice text, const ConfSource *source, const ConfValue *option) {
    Buf error = {0};
    Wanted wanted = {.option = option};
    Parser parser = {
        .scan = {.conf = conf_new(), .error = &error}, .source = source, .wanted = &wanted};
    const Slice kept = arena_copy(parser.scan.conf->arena, text);

    wanted.text = kept.ptr;
    (void)parse_kept(&parser, option->file, kept, parser.scan.conf->root);
    conf_free(parser.scan.conf);
    buf_done(&error);
    return wanted.span;
}

static bool is_comment(const ConfScan *scan) {
    int c = scan_peek(scan);
    return c == '#' || (c == '/' && scan->end - scan->at > 1 && scan->at[1] == '/');
}

static void skip_comment(ConfScan *scan) {
    while (scan_peek(scan) != CONF_END && !scan_is_newline(scan_peek(scan)))
        scan->at++;
}

static void skip_blanks(ConfScan *scan) {
    while (scan_is_blank(scan_peek(scan)))
        scan->at++;
}

static void skip_spaces(ConfScan *scan) {
    while (scan_is_space(scan_peek(scan)))
        scan_step(scan);
}

/* Skips spaces, comments and separators. */
static void skip_to_item(ConfScan *scan) {
    for (;;) {
        int c = scan_peek(scan);
        if (scan_is_space(c) || c == ',' || c == ';')
            scan_step(scan);
        else if (is_comment(scan))
            skip_comment(scan);
        else
            return;
    }
}

static bool go_deeper(Parser *parser) {
    if (parser->depth >= CONF_DEPTH_MAX)
        return scan_fail(&parser->scan, "More than %d maps and arrays in each other",
                         CONF_DEPTH_MAX);
    parser->depth++;
    return true;
}

/* After something was put into a map or array. */
static bool check_size(Parser *parser, const ConfValue *parent) {
    if (parent->height > CONF_DEPTH_MAX)
        return scan_fail(&parser->scan, "More than %d maps and arrays in each other",
                         CONF_DEPTH_MAX);
    if (parent->weight > CONF_WEIGHT_MAX)
        return scan_fail(&parser->scan, "More than %d values, with variables", CONF_WEIGHT_MAX);
    return spend(parser, 0);
}

/* "" as key is allowed in quotes only, since a bare one has a first character. */
static bool parse_key(Parser *parser, Slice *out_key, bool *out_is_include) {
    ConfScan *scan = &parser->scan;
    int c = scan_peek(scan);

    *out_is_include = false;
    if (c == '"' || c == '\'') {
        scan->at++;
        return scan_quoted(scan, (char)c, out_key);
    }
    const char *begin = scan->at;
    while ((c = scan_peek(scan)) != CONF_END && !scan_is_space(c) && c != ':' && c != '=')
        scan->at++;
    *out_key = slice_from(begin, (size_t)(scan->at - begin));
    *out_is_include = scan_is_space(c) && (slice_equal_ignoring_case(*out_key, LIT("include")) ||
                                           slice_equal_ignoring_case(*out_key, LIT("include?")));
    return true;
}

/* At the first character of the name. */
static bool parse_include_name(ConfScan *scan, Slice *out_name) {
    static const struct {
        char first;
        const char *what;
    } wrong[] = {{'[', "start of an array"}, {'{', "start of a map"},   {'(', "start of a block"},
                 {'-', "start of a number"}, {'\\', "escape sequence"}, {'\n', "new line"},
                 {'\r', "new line"}};
    int c = scan_peek(scan);

    if (c == '\'' || c == '"') {
        scan->at++;
        return scan_quoted(scan, (char)c, out_name);
    }
    if (c == CONF_END)
        return scan_fail(scan, "Expected include value but found EOF");
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        if (c == wrong[i].first || (wrong[i].first == '-' && c >= '0' && c <= '9'))
            return scan_fail(scan, "Expected include value but found %s", wrong[i].what);

    const char *begin = scan->at;
    while ((c = scan_peek(scan)) != CONF_END && !scan_is_newline(c) && !scan_is_blank(c) &&
           c != ';' && c != '}' && c != '\'')
        scan->at++;
    *out_name = slice_from(begin, (size_t)(scan->at - begin));
    if (c == '\'')
        scan->at++;
    return true;
}

static void append_path(Buf *out, Slice including_file, Slice name) {
    size_t folder = including_file.len;
    if (slice_starts_with(name, LIT("/")))
        folder = 0;
    while (folder > 0 && including_file.ptr[folder - 1] != '/')
        folder--;
    buf_append(out, slice_first(including_file, folder));
    buf_append(out, name);
}

static bool has_pattern(Slice name) {
    for (size_t i = 0; i < name.len; i++)
        if (strchr("*?[", name.ptr[i]) != NULL)
            return true;
    return false;
}

/* The items of the file at path become items of map. */
static bool include_file(Parser *parser, Slice name, Slice path, bool is_optional, ConfValue *map) {
    ConfScan *scan = &parser->scan;
    Buf text = {0}, error = {0};
    Parser inner = *parser;
    ConfValue *items = conf_value_new(scan->conf, CONF_MAP);
    char *file = slice_to_text(path);

    inner.scan.error = &error;
    inner.include_depth++;
    Status status = parser->source->read(parser->source->cookie, file, &text, &error);
    bool is_good = status == OK ? parse_text(&inner, path, buf_slice(&text), items)
                                : status == ERR_NOT_FOUND && is_optional;
    if (!is_good)
        (void)fail_plain(parser, "error parsing include file '%.*s', %.*s, included in %.*s:%u",
                         SLICE_ARG(name), SLICE_ARG(buf_slice(&error)), SLICE_ARG(scan->file),
                         scan->line);
    for (ConfValue *item = items->list.first, *next; item != NULL && is_good; item = next) {
        next = item->next;
        item->next = NULL;
        conf_map_put(scan->conf, map, item);
        is_good = check_size(parser, map);
    }
    mem_free(file);
    buf_done(&text);
    buf_done(&error);
    return is_good;
}

/* A pattern may cover no file at all. */
static bool include_pattern(Parser *parser, Slice name, const char *pattern, bool is_optional,
                            ConfValue *map) {
    const ConfScan *scan = &parser->scan;
    Buf paths = {0}, error = {0};
    Status status = parser->source->find(parser->source->cookie, pattern, &paths, &error);
    bool is_good = status == OK || (status == ERR_NOT_FOUND && is_optional);
    if (!is_good)
        (void)fail_plain(parser, "error parsing include file '%.*s', %.*s, included in %.*s:%u",
                         SLICE_ARG(name), SLICE_ARG(buf_slice(&error)), SLICE_ARG(scan->file),
                         scan->line);
    for (Slice rest = buf_slice(&paths), path; is_good && slice_cut(&rest, '\n', &path);)
        is_good = path.len == 0 || include_file(parser, name, path, false, map);
    buf_done(&paths);
    buf_done(&error);
    return is_good;
}

static bool parse_include(Parser *parser, bool is_optional, ConfValue *map) {
    ConfScan *scan = &parser->scan;
    Slice name;
    Buf path = {0};

    skip_blanks(scan);
    if (!parse_include_name(scan, &name))
        return false;
    if (parser->include_depth >= CONF_INCLUDE_DEPTH_MAX)
        return scan_fail(scan, "More than %d includes in each other", CONF_INCLUDE_DEPTH_MAX);
    if (!spend(parser, CONF_INCLUDE_BYTES))
        return false;
    append_path(&path, scan->file, name);
    bool is_good = has_pattern(name) && parser->source->find
                       ? include_pattern(parser, name, buf_text(&path), is_optional, map)
                       : include_file(parser, name, buf_slice(&path), is_optional, map);
    buf_done(&path);
    return is_good;
}

/* Checks the separator after a value. */
static bool parse_item_end(Parser *parser, Ending ending) {
    ConfScan *scan = &parser->scan;
    char shown[8];

    skip_blanks(scan);
    int c = scan_peek(scan);
    if (scan_is_newline(c) || c == ',' || c == ';' || is_comment(scan))
        return true;
    if (ending == ENDING_FILE && (c == CONF_END || c == '}')) {
        if (c == '}')
            scan->at++;
        return true;
    }
    if (c == '}' || c == CONF_END)
        return true; /* parse_items knows what to do */
    if (ending == ENDING_MAP)
        return scan_fail(scan,
                         "Expected a map value terminator \",\" or a map terminator \"}\", but got "
                         "'%s' instead.",
                         scan_next_shown(scan, shown));
    return scan_fail(
        scan, "Expected a %s value to end with a new line, comment or EOF, but got '%s' instead.",
        ending == ENDING_FILE ? "top-level" : "block-level", scan_next_shown(scan, shown));
}

/* Adds a hint to the error for `10 GB`, `1.5GB` or `my name`, which names only a letter. Returns
 * false. */
static bool explain_rest(ConfScan *scan, const ConfValue *value) {
    bool is_number = value->type == CONF_INT || value->type == CONF_FLOAT;
    Slice units = LIT("kmgtbsh");
    if (scan->error && is_number && slice_find(units, (char)(scan_peek(scan) | 0x20)) < units.len)
        buf_append_lit(scan->error,
                       ": a unit follows a whole number without a blank, as in 1536MB or \"90s\"");
    if (scan->error && value->type == CONF_STRING && value->text.len && scan_is_blank(scan->at[-1]))
        buf_append_lit(scan->error,
                       ": a text with blanks needs quotes, and two options need a comma");
    return false;
}

/* The scan stands behind value. */
static void note_span(const Parser *parser, const ConfValue *value, const char *key_at,
                      const char *value_at) {
    Wanted *wanted = parser->wanted;

    if (wanted && !parser->include_depth && !parser->pending &&
        value->line == wanted->option->line && value->column == wanted->option->column)
        wanted->span =
            (ConfSpan){(size_t)(key_at - wanted->text), (size_t)(value_at - wanted->text),
                       (size_t)(parser->scan.at - wanted->text)};
}

static bool parse_item(Parser *parser, ConfValue *map, Ending ending) {
    ConfScan *scan = &parser->scan;
    const char *key_at = scan->at;
    unsigned line = scan->line, column = scan_column(scan);
    Slice key;
    bool is_include;
    ConfValue *value;

    if (!parse_key(parser, &key, &is_include))
        return false;
    if (is_include)
        return parse_include(parser, slice_ends_with(key, LIT("?")), map) &&
               parse_item_end(parser, ending);

    skip_spaces(scan);
    int c = scan_peek(scan);
    if (c == CONF_END)
        return fail_plain(parser, "config is invalid (%.*s:%u:%u): no value for \"%.*s\"",
                          SLICE_ARG(scan->file), line, column, SLICE_ARG(key));
    if (c == ':' || c == '=') {
        scan->at++;
        skip_blanks(scan);
        if (ending == ENDING_MAP)
            skip_spaces(scan);
    }
    if (ending == ENDING_MAP && scan_peek(scan) == ',')
        return scan_fail(scan, "Unexpected map value terminator ','.");
    const char *value_at = scan->at;
    if (!parse_value(parser, &value))
        return false;
    if (value == NULL)
        return parse_item_end(parser, ending);
    value->key = key;
    value->weight += (uint32_t)(key.len / CONF_TEXT_PER_WEIGHT);
    value->file = scan->file;
    value->line = line;
    value->column = column;
    note_span(parser, value, key_at, value_at);
    conf_map_put(scan->conf, map, value);
    return check_size(parser, map) && (parse_item_end(parser, ending) || explain_rest(scan, value));
}

/* Accepts an unmatched "}" at the very end of the file. */
static bool parse_stray_brace(Parser *parser) {
    ConfScan *scan = &parser->scan;
    ConfScan before = *scan;

    scan->at++;
    skip_to_item(scan);
    if (scan_peek(scan) == CONF_END)
        return true;
    *scan = before;
    return scan_fail(scan, "Unexpected map end '}' at the top level.");
}

static bool parse_items(Parser *parser, ConfValue *map, Ending ending) {
    ConfScan *scan = &parser->scan;
    Scope scope = {map, parser->scope};
    unsigned opened = scan->line;
    bool is_good = true, is_done = false;

    if (!go_deeper(parser))
        return false;
    parser->scope = &scope;
    while (is_good && !is_done) {
        skip_to_item(scan);
        int c = scan_peek(scan);
        if (c == CONF_END) {
            is_done = true;
            if (ending != ENDING_FILE)
                is_good =
                    scan_fail_unclosed(scan, "Unexpected EOF processing map.", "block", opened);
        } else if (c == '}' && ending == ENDING_FILE) {
            is_good = parse_stray_brace(parser);
        } else if (c == '}') {
            scan->at++;
            is_done = true;
        } else if (c == '{' && ending != ENDING_MAP) {
            scan->at++;
            is_good = parse_items(parser, map, ENDING_BLOCK);
        } else if (c == ':' || c == '=') {
            is_good = scan_fail(scan, "Unexpected key separator '%c'", c);
        } else if (c == ']' && ending == ENDING_MAP) {
            is_good = scan_fail(scan, "Unexpected array end ']' processing map.");
        } else {
            is_good = parse_item(parser, map, ending);
        }
    }
    parser->scope = scope.outer;
    parser->depth--;
    return is_good;
}

/* Checks the separator after an element. *out_is_last: it was "]". */
static bool parse_element_end(Parser *parser, bool *out_is_last) {
    ConfScan *scan = &parser->scan;
    char shown[8];

    *out_is_last = false;
    skip_blanks(scan);
    int c = scan_peek(scan);
    if (c == ',' || scan_is_newline(c)) {
        scan_step(scan);
        return true;
    }
    if (is_comment(scan))
        return true;
    if (c == ']') {
        scan->at++;
        *out_is_last = true;
        return true;
    }
    return scan_fail(scan,
                     "Expected an array value terminator \",\" or an array terminator \"]\", but "
                     "got '%s' instead.",
                     scan_next_shown(scan, shown));
}

static void skip_to_element(ConfScan *scan) {
    for (;;) {
        if (scan_is_space(scan_peek(scan)))
            scan_step(scan);
        else if (is_comment(scan))
            skip_comment(scan);
        else
            return;
    }
}

static bool parse_elements(Parser *parser, ConfValue *array) {
    ConfScan *scan = &parser->scan;
    unsigned opened = scan->line;
    bool is_last = false;

    while (!is_last) {
        skip_to_element(scan);
        int c = scan_peek(scan);
        if (c == ']') {
            scan->at++;
            return true;
        }
        if (c == CONF_END)
            return scan_fail_unclosed(scan, "Unexpected EOF processing array.", "array", opened);
        if (c == ',')
            return scan_fail(scan, "Unexpected array value terminator ','.");
        unsigned line = scan->line, column = scan_column(scan);
        ConfValue *value;
        if (!parse_value(parser, &value))
            return false;
        if (value != NULL) {
            value->file = scan->file;
            value->line = line;
            value->column = column;
            conf_list_push(array, value);
        }
        if (!check_size(parser, array) || !parse_element_end(parser, &is_last))
            return false;
    }
    return true;
}

static bool is_quoted(Slice text) {
    return text.len >= 2 && (text.ptr[0] == '"' || text.ptr[0] == '\'') &&
           text.ptr[text.len - 1] == text.ptr[0];
}

/* Parses text, which is in the arena, as a value. False: it is none, and error says why. */
static bool parse_environment_value(Parser *parser, Slice name, Slice text, Buf *error,
                                    ConfValue *items) {
    Pending pending = {name, parser->pending};
    Parser inner = {.scan = {.conf = parser->scan.conf, .error = error},
                    .source = parser->source,
                    .pending = &pending,
                    .depth = parser->depth,
                    .include_depth = parser->include_depth + 1};
    bool is_cycle = parser->include_depth >= CONF_INCLUDE_DEPTH_MAX;

    for (const Pending *p = parser->pending; p != NULL; p = p->outer)
        is_cycle = is_cycle || slice_equal(p->name, name);
    if (is_cycle)
        buf_printf(error, "variable reference cycle for '%.*s'", SLICE_ARG(name));
    return !is_cycle && spend(parser, 3 * (uint64_t)text.len) &&
           parse_kept(&inner, LIT("environment"), text, items);
}

/* Parses an environment variable as a value, and resolves the variables in it. If that fails the
 * value is a string, and a reader that wants another type reports the error. */
static ConfValue *read_environment(Parser *parser, Slice name, const char *environment) {
    static const Slice key = LIT("pk=");
    Conf *conf = parser->scan.conf;
    Slice text = slice_trim(slice_of_text(environment));
    Buf whole = {0}, error = {0};

    buf_reserve(&whole, key.len + text.len); /* so that it need not move: it may be a secret */
    buf_append(&whole, key);
    buf_append(&whole, text);
    Slice kept = arena_copy(conf->arena, buf_slice(&whole));
    ConfValue *items = conf_value_new(conf, CONF_MAP);
    bool is_value = parse_environment_value(parser, name, kept, &error, items);
    ConfValue *value = is_value ? (ConfValue *)(uintptr_t)conf_get(items, LIT("pk"))
                                : conf_value_new(conf, CONF_STRING);

    if (value->variable == NULL) { /* else it refers to another variable, which has the text */
        ConfVariable *variable = arena_zalloc(conf->arena, sizeof *variable);
        variable->name = name;
        variable->is_environment = true;
        variable->text = slice_from_at(kept, key.len);
        if (is_value && is_quoted(text) && items->list.count == 1)
            variable->text = value->text;
        else if (!slice_equal(variable->text, text)) /* escapes were resolved elsewhere */
            variable->text = arena_copy(conf->arena, text);
        variable->problem = arena_copy(conf->arena, buf_slice(&error));
        value->variable = variable;
    }
    if (!is_value)
        value->text = value->variable->text;
    explicit_bzero(whole.ptr, whole.len);
    buf_done(&whole);
    buf_done(&error);
    return value;
}

/* "$2a$11$..." is the hash of a password, not a variable. */
static bool is_hash(Slice text) {
    PasswordKind kind = conf_password_kind(text);
    return kind == PASSWORD_BCRYPT ||
           (kind == PASSWORD_UNKNOWN_HASH && text.len >= CONF_HASH_BYTES_MIN);
}

static ConfValue *find_variable(Parser *parser, Slice name) {
    for (const Scope *scope = parser->scope; scope != NULL; scope = scope->outer) {
        const ConfValue *found = conf_get(scope->map, name);
        if (found != NULL)
            return (ConfValue *)(uintptr_t)found;
    }
    return NULL;
}

static bool is_empty_text(const ConfValue *value) {
    Slice text;
    return conf_text(value, &text) && text.len == 0;
}

/* *in_out becomes NULL for an optional variable that is unset or empty. */
static bool resolve_variable(Parser *parser, ConfValue **in_out) {
    ConfScan *scan = &parser->scan;
    ConfValue *value = *in_out;
    Slice name = value->text;

    Slice whole = slice_from(name.ptr - 1, name.len + 1); /* with the "$" before it */
    if (is_hash(whole)) {
        value->text = whole;
        return true;
    }
    /* A password from the environment may look like "$word?", and must not vanish. */
    const bool is_optional = !parser->pending && name.len > 1 && slice_ends_with(name, LIT("?"));
    name.len -= is_optional;
    ConfValue *found = find_variable(parser, name);
    if (found == NULL) {
        char *key = slice_to_text(name);
        const char *text = parser->source->environment(parser->source->cookie, key);
        if (text != NULL)
            found = read_environment(parser, name, text);
        mem_free(key);
    }
    if (is_optional && (found == NULL || is_empty_text(found))) {
        if (found)
            found->was_used = true;
        *in_out = NULL;
        return true;
    }
    if (found == NULL)
        return fail_plain(
            parser, "variable reference for '%.*s' on line %u can not be found (%.*s:%u:%u)",
            SLICE_ARG(slice_first(name, slice_find(name, '$'))), scan->line, SLICE_ARG(scan->file),
            scan->line, (unsigned)(whole.ptr - scan->line_start) + 1);
    found->was_used = true;
    *value = *found;
    value->next = NULL;
    value->replaced = NULL;
    value->was_used = false;
    if (value->variable == NULL) {
        ConfVariable *variable = arena_zalloc(scan->conf->arena, sizeof *variable);
        variable->name = name;
        value->variable = variable;
    }
    /* The tree shares the value, but each reader makes its own copy. */
    return spend(parser, (uint64_t)value->weight * CONF_TEXT_PER_WEIGHT);
}

/* *out_value is NULL if the value is left out. */
static bool parse_value(Parser *parser, ConfValue **out_value) {
    ConfScan *scan = &parser->scan;
    bool is_variable, is_good;

    skip_blanks(scan);
    int c = scan_peek(scan);
    if (scan_is_newline(c))
        return scan_fail(scan, "Expected value but found new line");
    if (c == '{') {
        scan->at++;
        *out_value = conf_value_new(scan->conf, CONF_MAP);
        return parse_items(parser, *out_value, ENDING_MAP);
    }
    if (c == '[') {
        scan->at++;
        *out_value = conf_value_new(scan->conf, CONF_ARRAY);
        if (!go_deeper(parser))
            return false;
        is_good = parse_elements(parser, *out_value);
        parser->depth--;
        return is_good;
    }
    const char *begin = scan->at;
    if (!scan_scalar(scan, out_value, &is_variable))
        return false;
    if ((*out_value)->type == CONF_STRING)
        (*out_value)->weight += (uint32_t)((*out_value)->text.len / CONF_TEXT_PER_WEIGHT);
    else
        (*out_value)->written = slice_from(begin, (size_t)(scan->at - begin));
    return !is_variable || resolve_variable(parser, out_value);
}
