/* Exports and imports of accounts. */
#include "config/directive.h"
#include "config/import_grants.h"
#include "proto/subject.h"
#include "proto/timefmt.h"

/* An entry is judged as a whole: at first its rows only note where their values stand. */
static void note_value(OptionsReader *reader, const ConfValue *value, void *target) {
    const ConfValue **field = target;
    if (*field)
        reader_fail(reader, value, "\"%.*s\" repeats \"%.*s\"", SLICE_ARG(value->key),
                    SLICE_ARG((*field)->key));
    *field = value;
}

#define ROW(T, name, kind, member) {name, DIRECTIVE_##kind, offsetof(T, member), 0, 0, NULL, NULL}
#define NOTE(T, name, member)                                                                      \
    {name, DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(T, member), 0, 0, note_value, NULL}

typedef struct ExportEntry {
    const ConfValue *stream, *service, *response, *threshold, *latency, *trace;
    TextList accounts;
    int64_t position;
} ExportEntry;

static const Directive export_rows[] = {
    NOTE(ExportEntry, "stream", stream),
    NOTE(ExportEntry, "service", service),
    NOTE(ExportEntry, "response_type|response", response),
    NOTE(ExportEntry, "response_threshold|threshold|response_max_time|response_time", threshold),
    NOTE(ExportEntry, "latency", latency),
    NOTE(ExportEntry, "allow_trace", trace),
    ROW(ExportEntry, "accounts", TEXTS, accounts),
    ROW(ExportEntry, "account_token_position", INT, position),
};

typedef struct ImportEntry {
    const ConfValue *stream, *service, *trace;
    Slice prefix, to;
    bool is_shared;
} ImportEntry;

static const Directive import_rows[] = {
    NOTE(ImportEntry, "stream", stream),     NOTE(ImportEntry, "service", service),
    NOTE(ImportEntry, "allow_trace", trace), ROW(ImportEntry, "prefix", TEXT, prefix),
    ROW(ImportEntry, "to", TEXT, to),        ROW(ImportEntry, "share", BOOL, is_shared),
};

static const Directive source_rows[] = {
    ROW(ImportOptions, "account", TEXT, account),
    ROW(ImportOptions, "subject", TEXT, remote),
};

static const char *kind_name(bool is_service) {
    return is_service ? "service" : "stream";
}

/* Where an export or import stands in the file, for what is found when all accounts are read. */
static void note_origin(OptionsReader *reader, const void *entry, const ConfValue *at) {
    (void)map64_put(&reader->origins, (uintptr_t)entry, (void *)(uintptr_t)at);
}

static const ConfValue *origin_of(const OptionsReader *reader, const void *entry) {
    return map64_get(&reader->origins, (uintptr_t)entry);
}

/* ---- exports ---- */

static void read_response_type(OptionsReader *reader, const ConfValue *value, ServiceTerms *out) {
    static const struct {
        Slice name;
        ResponseType type;
    } types[] = {{LIT("single"), RESPONSE_SINGLETON},
                 {LIT("singleton"), RESPONSE_SINGLETON},
                 {LIT("stream"), RESPONSE_STREAM},
                 {LIT("chunk"), RESPONSE_CHUNKED},
                 {LIT("chunked"), RESPONSE_CHUNKED}};
    if (value->type != CONF_STRING) {
        reader_fail(reader, value, "Expected response type to be string, got %s",
                    conf_type_name(value->type));
        return;
    }
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        if (slice_equal_ignoring_case(value->text, types[i].name)) {
            out->response_type = types[i].type;
            return;
        }
    }
    reader_fail(reader, value, "Unknown response type: \"%.*s\"", SLICE_ARG(value->text));
}

static void read_threshold(OptionsReader *reader, const ConfValue *value, ServiceTerms *out) {
    static const char expected[] = "Expected response threshold to be a parseable time duration";
    if (value->type == CONF_INT && value->factored.len)
        (void)reader_duration(reader, value, false, &out->threshold_ns);
    else if (value->type != CONF_STRING)
        reader_fail(reader, value, "%s, got %s", expected, conf_type_name(value->type));
    else if (duration_parse(value->text, &out->threshold_ns) != OK || out->threshold_ns < 0)
        reader_fail(reader, value, "%s, got \"%.*s\"", expected, SLICE_ARG(value->text));
}

static void read_sampling(OptionsReader *reader, const ConfValue *value, ServiceTerms *out) {
    int64_t percent = value->type == CONF_INT ? value->integer : 0;
    Slice text = value->type == CONF_STRING ? slice_trim(value->text) : LIT("");
    text.len -= slice_ends_with(text, LIT("%"));
    if (slice_equal_ignoring_case(text, LIT("headers")))
        out->latency_percent = 0;
    else if (value->type != CONF_INT && value->type != CONF_STRING)
        reader_fail(reader, value, "Expected latency sample to be a string or map/struct, got %s",
                    conf_type_name(value->type));
    else if (value->type == CONF_STRING && slice_parse_i64(text, &percent) != OK)
        reader_fail(
            reader, value,
            "Failed to parse latency sample: strconv.Atoi: parsing \"%.*s\": invalid syntax",
            SLICE_ARG(text));
    else if (percent < 1 || percent > 100)
        reader_fail(reader, value, "bad sampling percentage, should be 1-100");
    else
        out->latency_percent = (unsigned)percent;
}

static void read_latency(OptionsReader *reader, const ConfValue *value, ServiceTerms *out) {
    const ConfValue *subject = value->type == CONF_MAP ? NULL : value;
    out->latency_percent = 100;
    if (value->type != CONF_MAP && value->type != CONF_STRING) {
        reader_fail(reader, value, "Expected latency entry to be a map/struct or string, got %s",
                    conf_type_name(value->type));
        return;
    }
    for (const ConfValue *one = subject ? NULL : value->list.first; one; one = one->next) {
        if (key_is(one, "sampling"))
            read_sampling(reader, one, out);
        else if (key_is(one, "subject"))
            subject = one;
        else if (!one->was_used)
            reader_warn(reader, one, "unknown field \"%.*s\" has no effect", SLICE_ARG(one->key));
    }
    if (subject && subject->type != CONF_STRING)
        reader_fail(reader, subject, "Expected latency subject to be a string, got %s",
                    conf_type_name(subject->type));
    else if (subject == NULL || subject->text.len == 0)
        reader_fail(reader, value, "Latency subject required, but missing");
    else
        out->latency_subject = subject->text;
}

static void read_terms(OptionsReader *reader, const ExportEntry *entry, ExportOptions *out) {
    if (entry->response)
        read_response_type(reader, entry->response, &out->terms);
    if (entry->threshold)
        read_threshold(reader, entry->threshold, &out->terms);
    if (entry->latency)
        read_latency(reader, entry->latency, &out->terms);
    if (entry->trace)
        (void)reader_flag(reader, entry->trace, &out->allows_trace);
}

static void refuse_terms(OptionsReader *reader, const ExportEntry *entry) {
    const ConfValue *const values[] = {entry->response, entry->threshold, entry->latency,
                                       entry->trace};
    static const char *const names[] = {"response", "response", "latency", "allow_trace"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (values[i])
            reader_fail(reader, values[i], "Detected %s directive on non-service", names[i]);
}

/* Entries with the same subject are one export, for the accounts of them all. */
typedef struct ExportsRead {
    ExportList *list;
    Map streams, services; /* subject -> ExportOptions */
} ExportsRead;

static ExportOptions *export_of(ExportsRead *read, bool is_service, Slice subject) {
    Map *known = is_service ? &read->services : &read->streams;
    ExportOptions *export = map_get(known, subject);
    if (export == NULL) {
        export = &read->list->at[read->list->count++];
        *export = (ExportOptions){.subject = subject, .is_service = is_service};
        (void)map_put(known, subject, export);
    }
    return export;
}

static void add_importers(ExportOptions *export, const TextList *names, Arena *arena) {
    size_t before = export->account_count;
    Slice *all = arena_alloc(arena, (before + names->count + 1) * sizeof *all);
    export->account_count += names->count;
    for (size_t i = 0; i < export->account_count; i++)
        all[i] = i < before ? export->accounts[i] : names->at[i - before];
    export->accounts = all;
}

static void read_export(OptionsReader *reader, const ConfValue *value, ExportsRead *read) {
    ExportEntry entry = {0};
    directives_read(reader, DIRECTIVE_TABLE(export_rows), value, &entry);
    const ConfValue *name = entry.service ? entry.service : entry.stream;
    Slice subject;
    if (name == NULL) {
        reader_warn(reader, value, "export without a stream or a service has no effect");
    } else if (!conf_text(name, &subject)) {
        reader_fail(reader, name, "Expected %s name to be string, got %s", kind_name(entry.service),
                    conf_type_name(name->type));
    } else if (entry.service && entry.stream) {
        reader_fail(reader, name, "Detected service \"%.*s\" but already saw a stream",
                    SLICE_ARG(subject));
    } else {
        ExportOptions *export = export_of(read, entry.service, subject);
        note_origin(reader, export, name);
        add_importers(export, &entry.accounts, reader->options->arena);
        if (entry.position)
            export->account_position = entry.position;
        if (entry.service)
            read_terms(reader, &entry, export);
        else
            refuse_terms(reader, &entry);
    }
}

/* what: "Export" or "Import". */
static bool is_list_of_maps(OptionsReader *reader, const ConfValue *value, const char *what) {
    if (value->type != CONF_ARRAY) {
        if (!value_asks_nothing(value))
            reader_fail(reader, value, "%ss should be an array, got %s", what,
                        conf_type_name(value->type));
        return false;
    }
    for (const ConfValue *one = value->list.first; one; one = one->next) {
        if (one->type != CONF_MAP) {
            reader_fail(reader, one, "%s Items should be a map with type entry, got %s", what,
                        conf_type_name(one->type));
            return false;
        }
    }
    return value->list.count > 0;
}

void read_exports(OptionsReader *reader, const ConfValue *value, void *target) {
    ExportList *list = target;
    if (!is_list_of_maps(reader, value, "Export"))
        return;
    *list =
        (ExportList){arena_alloc(reader->options->arena, value->list.count * sizeof *list->at), 0};
    ExportsRead read = {list};
    for (const ConfValue *one = value->list.first; one; one = one->next)
        read_export(reader, one, &read);
    map_done(&read.streams);
    map_done(&read.services);
}

/* ---- imports ---- */

static void read_local_name(OptionsReader *reader, const ImportEntry *entry, ImportOptions *out) {
    out->local = entry->to.len ? entry->to : out->remote;
    if (entry->prefix.len == 0)
        return;
    if (entry->service)
        reader_warn(reader, entry->service, "'prefix' has no effect on a service import: use 'to'");
    else if (entry->to.len)
        reader_fail(reader, entry->stream,
                    "Stream import can not have a 'prefix' and a 'to' property");
    else if (subject_has_wildcard(entry->prefix))
        reader_fail(reader, entry->stream,
                    "Error adding stream import \"%.*s\": stream import prefix can not contain "
                    "wildcard tokens",
                    SLICE_ARG(out->remote));
    else
        out->local = import_prefixed(entry->prefix, out->remote, reader->options->arena);
}

static void read_import(OptionsReader *reader, const ConfValue *value, ImportList *list) {
    ImportEntry entry = {0};
    directives_read(reader, DIRECTIVE_TABLE(import_rows), value, &entry);
    const ConfValue *source = entry.service ? entry.service : entry.stream;
    if (source == NULL) {
        reader_warn(reader, value, "import without a stream or a service has no effect");
    } else if (entry.service && entry.stream) {
        reader_fail(reader, source, "Detected service but already saw a stream");
    } else if (source->type != CONF_MAP) {
        reader_fail(reader, source, "%s entry should be an account map, got %s",
                    entry.service ? "Service" : "Stream", conf_type_name(source->type));
    } else if (entry.service && entry.trace) {
        reader_fail(reader, entry.trace, "Detected allow_trace directive on a non-stream");
    } else {
        ImportOptions *import = &list->at[list->count++];
        *import = (ImportOptions){.is_service = entry.service != NULL,
                                  .is_shared = entry.service && entry.is_shared};
        note_origin(reader, import, source);
        directives_read(reader, DIRECTIVE_TABLE(source_rows), source, import);
        if (import->account.len == 0 || import->remote.len == 0)
            reader_fail(reader, source, "Expect an account name and a subject");
        if (entry.trace)
            (void)reader_flag(reader, entry.trace, &import->allows_trace);
        read_local_name(reader, &entry, import);
    }
}

void read_imports(OptionsReader *reader, const ConfValue *value, void *target) {
    ImportList *list = target;
    if (!is_list_of_maps(reader, value, "Import"))
        return;
    *list =
        (ImportList){arena_alloc(reader->options->arena, value->list.count * sizeof *list->at), 0};
    for (const ConfValue *one = value->list.first; one; one = one->next)
        read_import(reader, one, list);
}

/* ---- when all accounts are read ---- */

static void check_latency(OptionsReader *reader, ExportList all, ExportIndex *index,
                          const ExportOptions *export) {
    static const char failed[] = "Error adding service latency sampling for";
    const ConfValue *at = origin_of(reader, export);
    Slice results = export->terms.latency_subject;
    const char *reason = NULL;
    if (reader->options->no_system_account)
        reader_fail(reader, at, "%s \"%.*s\": system account not setup", failed,
                    SLICE_ARG(export->subject));
    else if (!subject_is_literal(results) || exports_find_indexed(all, index, true, results))
        reason = "invalid publish subject";
    else if (export->terms.response_type != RESPONSE_SINGLETON)
        reason = "bad service response type";
    if (reason)
        reader_fail(reader, at, "%s \"%.*s\" on subject \"%.*s\": %s", failed,
                    SLICE_ARG(export->subject), SLICE_ARG(results), reason);
}

/* so_far: its account's exports up to this one. */
static void check_export(OptionsReader *reader, ExportList so_far, ExportIndex *index,
                         const ExportOptions *export) {
    const ConfValue *at = origin_of(reader, export);
    for (size_t i = 0; i < export->account_count; i++) {
        size_t known = (size_t)(uintptr_t)map_get(&reader->accounts, export->accounts[i]);
        if (known == 0 || !reader->options->accounts.at[known - 1].is_configured)
            reader_fail(reader, at, "\"%.*s\" account not defined for %s export",
                        SLICE_ARG(export->accounts[i]), kind_name(export->is_service));
    }
    if (!subject_is_valid(export->subject) || !export_has_valid_position(export))
        reader_fail(reader, at, "Error adding %s export \"%.*s\": sublist: invalid subject",
                    kind_name(export->is_service), SLICE_ARG(export->subject));
    else if (export->terms.latency_subject.len)
        check_latency(reader, so_far, index, export);
}

static void on_refused(void *cookie, const ImportRefusal *refusal) {
    OptionsReader *reader = cookie;
    const ImportOptions *import = refusal->import;
    const ConfValue *at = origin_of(reader, import);
    if (refusal->reason.len == 0)
        reader_fail(reader, at, "\"%.*s\" account not defined for %s import",
                    SLICE_ARG(import->account), kind_name(import->is_service));
    else if (slice_starts_with(refusal->reason, LIT("Duplicate"))) /* names the import itself */
        reader_fail(reader, at, "%.*s", SLICE_ARG(refusal->reason));
    else
        reader_fail(reader, at, "Error adding %s import \"%.*s\": %.*s",
                    kind_name(import->is_service), SLICE_ARG(import->remote),
                    SLICE_ARG(refusal->reason));
}

void check_exports(OptionsReader *reader) {
    for (size_t i = 0; i < reader->options->accounts.len; i++) {
        ExportList all = reader->options->accounts.at[i].exports;
        ExportIndex index = {0};
        for (size_t k = 0; k < all.count; k++)
            check_export(reader, (ExportList){all.at, k + 1}, &index, &all.at[k]);
        export_index_done(&index);
    }
    (void)options_grant_imports(reader->options, 0, on_refused, reader);
}
