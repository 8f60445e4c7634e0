#include "config/import_grants.h"

#include "base/limits.h"
#include "base/mem.h"
#include "proto/subject.h"

typedef struct Visit {
    uint64_t search; /* the last one that came to the account */
    bool is_on_path;
} Visit;

/* Each account has these, and each is filled when it is first asked. */
typedef struct Indexes {
    ExportIndex exports;
    SubjectTree grants; /* by the subject that the search for cycles compares */
    size_t grant_count;
} Indexes;

typedef struct Granting {
    Options *options;
    int64_t now_s;
    Map by_name;   /* -> AccountOptions */
    Visit *visits; /* by account */
    uint64_t search;
    Indexes *indexes; /* by account */
    Map granted;      /* grant_key -> ImportOptions */
    Arena *keys;      /* of granted */
} Granting;

ExportList options_system_exports(void) {
    static ExportOptions all[] = {
        {LIT("$SYS.REQ.ACCOUNT.*.CONNZ"), true, 4, .terms.response_type = RESPONSE_STREAM},
        {LIT("$SYS.REQ.ACCOUNT.*.STATZ"), true, 4, .terms.response_type = RESPONSE_STREAM},
    };
    return (ExportList){all, sizeof all / sizeof all[0]};
}

void account_options_forget_grants(AccountOptions *account) {
    for (size_t i = 0; i < account->grants.len; i++)
        renaming_free(account->grants.at[i].renaming);
    vec_done(&account->grants);
}

static const ExportOptions *export_of(Granting *granting, size_t account, bool is_service,
                                      Slice subject) {
    return exports_find_indexed(granting->options->accounts.at[account].exports,
                                &granting->indexes[account].exports, is_service, subject);
}

/* ---- cycles ---- */

static Positions grants_touching(Granting *granting, size_t at, Slice subject) {
    const AccountOptions *account = &granting->options->accounts.at[at];
    Indexes *indexes = &granting->indexes[at];
    for (; indexes->grant_count < account->grants.len; indexes->grant_count++) {
        const ImportGrant *grant = &account->grants.at[indexes->grant_count];
        subject_tree_add(&indexes->grants,
                         grant->spec.is_service ? grant->spec.remote
                                                : renaming_local_pattern(grant->renaming),
                         indexes->grant_count);
    }
    return subject_tree_overlapping(&indexes->grants, subject);
}

/* Follows the imports of that account that touch the subject, as nats-server does, so that the
 * same configurations are refused. NULL, or why this one is. A request that goes round all the same
 * ends in bus/crossing.c. */
static const char *follow(Granting *granting, size_t at, bool is_service, Slice subject,
                          unsigned depth) {
    const AccountOptions *account = &granting->options->accounts.at[at];
    const char *reason = NULL;
    if (depth > IMPORT_CHAIN_MAX)
        return "search cycle depth exhausted";
    if (!is_service && !export_of(granting, at, false, subject))
        return NULL;
    granting->visits[at] = (Visit){granting->search, true};
    Positions touching = grants_touching(granting, at, subject);
    for (size_t i = 0; i < touching.len && !reason; i++) {
        const ImportGrant *grant = &account->grants.at[touching.at[i]];
        const ImportSpec *spec = &grant->spec;
        const Visit *next = &granting->visits[spec->exporter];
        Slice local = renaming_local_pattern(grant->renaming);
        if (spec->is_service != is_service || spec->exporter == at)
            continue;
        if (next->search != granting->search)
            reason = follow(granting, spec->exporter, is_service,
                            subject_is_subset(local, subject) ? local : subject, depth + 1);
        else if (next->is_on_path)
            reason = "import forms a cycle";
    }
    vec_done(&touching);
    granting->visits[at].is_on_path = false;
    return reason;
}

static const char *find_cycle(Granting *granting, size_t importer, const ImportSpec *spec,
                              Slice subject) {
    granting->visits[importer] = (Visit){++granting->search, true};
    return follow(granting, spec->exporter, spec->is_service, subject, 1);
}

/* ---- one import ---- */

static bool is_key_of(const Options *options, Slice account, Slice key) {
    size_t index;
    const AccountJwt *token =
        options->trust ? trust_find_account(options->trust, account, &index) : NULL;
    for (size_t i = 0; token && i < token->claims.key_count; i++)
        if (slice_equal(token->claims.keys[i].key, key))
            return true;
    return slice_equal(account, key);
}

/* NULL: none admits it. */
static const ExportOptions *find_export(Granting *granting, size_t exporter, Slice importer,
                                        const ImportOptions *import) {
    const Options *options = granting->options;
    const ExportOptions *export = export_of(granting, exporter, import->is_service, import->remote);
    if (export == NULL && exporter == ACCOUNT_SYSTEM)
        export = exports_find(options_system_exports(), import->is_service, import->remote);
    ImportOptions shown = *import;
    if (!is_key_of(options, import->account, import->activation.issuer))
        shown.activation = (Activation){0};
    return export && export_admits(export, importer, &shown, granting->now_s) ? export : NULL;
}

/* An import repeats another if both have the same key. */
static Slice grant_key(Granting *granting, size_t importer, const ImportSpec *spec) {
    const size_t head[] = {importer, spec->exporter, spec->is_service};
    const Slice subject = spec->is_service ? spec->local : spec->remote;
    char *key = arena_alloc(granting->keys, sizeof head + subject.len);
    memcpy(key, head, sizeof head);
    memcpy(key + sizeof head, subject.ptr, subject.len);
    return slice_from(key, sizeof head + subject.len);
}

/* The last check: it notes an import that passes. */
static void check_duplicate(Granting *granting, size_t importer, const ImportGrant *grant,
                            Buf *why) {
    const ImportSpec *spec = &grant->spec;
    const Slice key = grant_key(granting, importer, spec);
    const ImportOptions *other = map_get(&granting->granted, key);
    if (other == NULL)
        (void)map_put(&granting->granted, key, (void *)(uintptr_t)grant->import);
    else if (!spec->is_service)
        buf_append_lit(why, "stream import already exists");
    else
        buf_printf(why,
                   "Duplicate service import subject \"%.*s\", previously used in import for "
                   "account \"%.*s\", subject \"%.*s\"",
                   SLICE_ARG(spec->local), SLICE_ARG(grant->import->account),
                   SLICE_ARG(other->remote));
}

static void name_subjects(ImportGrant *grant, Buf *why) {
    const ImportSpec *spec = &grant->spec;
    Buf error = {0};
    if (renaming_new(spec->remote, spec->local, &error, &grant->renaming) != OK) {
        Slice from = spec->is_service ? spec->local : spec->remote;
        Slice to = spec->is_service ? spec->remote : spec->local;
        buf_printf(why,
                   "failed to create mapping transform for %s import subject from \"%.*s\" to "
                   "\"%.*s\": %s",
                   spec->is_service ? "service" : "stream", SLICE_ARG(from), SLICE_ARG(to),
                   buf_text(&error));
    } else if (!subject_is_valid(renaming_local_pattern(grant->renaming)) ||
               spec->local.len > LIMIT_CONTROL_LINE_BYTES) {
        buf_append_lit(why, "sublist: invalid subject");
    }
    buf_done(&error);
}

static void check_cycle(Granting *granting, size_t importer, const ImportGrant *grant, Buf *why) {
    const ImportSpec *spec = &grant->spec;
    const char *reason =
        find_cycle(granting, importer, spec, renaming_local_pattern(grant->renaming));
    if (reason == NULL && !spec->is_service)
        reason = find_cycle(granting, importer, spec, spec->remote);
    buf_append(why, slice_of_text(reason));
}

/* Adds the grant, or says why not. */
static void grant_import(Granting *granting, size_t importer, size_t exporter,
                         const ImportOptions *import, Buf *why) {
    AccountOptions *account = &granting->options->accounts.at[importer];
    if (!subject_is_valid(import->remote) || import->remote.len > LIMIT_CONTROL_LINE_BYTES) {
        buf_append_lit(why, "sublist: invalid subject");
        return;
    }
    const ExportOptions *export = find_export(granting, exporter, account->name, import);
    if (export == NULL) {
        buf_printf(why, "%s import not authorized", import->is_service ? "service" : "stream");
        return;
    }
    ImportGrant grant = {
        .import = import,
        .spec = {.exporter = exporter,
                 .remote = import->remote,
                 .local = import->local,
                 .is_service = import->is_service,
                 .is_shared = import->is_shared,
                 .allows_trace = import->is_service ? export->allows_trace : import->allows_trace,
                 .export = export->subject,
                 .terms = export->terms}};
    name_subjects(&grant, why);
    if (why->len == 0)
        check_cycle(granting, importer, &grant, why);
    if (why->len == 0)
        check_duplicate(granting, importer, &grant, why);
    if (why->len == 0)
        vec_push(&account->grants, grant);
    else
        renaming_free(grant.renaming);
}

/* ---- all of them ---- */

static int64_t sooner(int64_t due_s, int64_t time_s, int64_t now_s) {
    return time_s > now_s && (due_s == 0 || time_s < due_s) ? time_s : due_s;
}

static void granting_done(Granting *granting) {
    for (size_t i = 0; i < granting->options->accounts.len; i++) {
        export_index_done(&granting->indexes[i].exports);
        subject_tree_done(&granting->indexes[i].grants);
    }
    mem_free(granting->indexes);
    mem_free(granting->visits);
    map_done(&granting->by_name);
    map_done(&granting->granted);
    arena_free(granting->keys);
}

int64_t options_grant_imports(Options *options, int64_t now_s,
                              void (*refused)(void *cookie, const ImportRefusal *refusal),
                              void *cookie) {
    AccountOptions *accounts = options->accounts.at;
    Granting granting = {
        options, now_s, .visits = mem_zalloc(options->accounts.len * sizeof(Visit)),
        .indexes = mem_zalloc(options->accounts.len * sizeof(Indexes)), .keys = arena_new_small()};
    int64_t due_s = 0;
    Buf why = {0};
    for (size_t i = 0; i < options->accounts.len; i++) {
        account_options_forget_grants(&accounts[i]);
        if (accounts[i].is_configured)
            (void)map_put(&granting.by_name, accounts[i].name, &accounts[i]);
    }
    for (size_t i = 0; i < options->accounts.len; i++) {
        for (size_t k = 0; k < accounts[i].imports.count; k++) {
            const ImportOptions *import = &accounts[i].imports.at[k];
            const AccountOptions *exporter = map_get(&granting.by_name, import->account);
            buf_clear(&why);
            if (exporter)
                grant_import(&granting, i, (size_t)(exporter - accounts), import, &why);
            if (exporter == NULL || why.len > 0)
                refused(cookie, &(ImportRefusal){i, import, buf_slice(&why)});
            due_s = sooner(due_s, import->activation.not_before_s, now_s);
            due_s = sooner(due_s, import->activation.expires_s, now_s);
        }
    }
    buf_done(&why);
    granting_done(&granting);
    return due_s;
}
