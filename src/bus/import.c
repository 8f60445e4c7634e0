#include "bus/import.h"

#include "base/mem.h"
#include "bus/bus_private.h"
#include "bus/response.h"
#include "bus/service.h"
#include "bus/shadow.h"

/* Its texts, each with a newline, and then its numbers. */
static Slice write_import_key(Buf *out, const ImportSpec *spec) {
    const Slice texts[] = {spec->remote, spec->local, spec->export, spec->terms.latency_subject};
    const uint64_t numbers[] = {spec->exporter, (uint64_t)spec->terms.threshold_ns,
                                spec->terms.latency_percent, spec->terms.response_type,
                                spec->is_service + 2u * spec->is_shared + 4u * spec->allows_trace};
    buf_clear(out);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        buf_append(out, texts[i]);
        buf_append_char(out, '\n');
    }
    buf_append_bytes(out, numbers, sizeof numbers);
    return buf_slice(out);
}

static Import *import_new(const ImportSpec *spec) {
    Import *import = mem_zalloc(sizeof *import);
    import->spec = *spec;
    import->refs = 1;
    import->is_renamed = !slice_equal(spec->remote, spec->local);
    Slice *const texts[] = {&import->spec.remote, &import->spec.local, &import->spec.export,
                            &import->spec.terms.latency_subject};
    (void)write_import_key(&import->key, spec);
    for (size_t i = 0, at = 0; i < sizeof texts / sizeof texts[0]; at += texts[i++]->len + 1)
        texts[i]->ptr = import->key.ptr + at;
    Status status = renaming_new(spec->remote, spec->local, NULL, &import->renaming);
    ASSERT(status == OK);
    return import;
}

void import_unref(Import *import) {
    if (--import->refs > 0)
        return;
    renaming_free(import->renaming);
    buf_done(&import->key);
    buf_done(&import->info);
    mem_free(import);
}

static void start(Account *account, Import *import) {
    import->importer = account;
    import->exporter = bus_account(account->bus, import->spec.exporter);
    import->is_active = true;
    account->bus->imports.count++;
    if (import->spec.is_service)
        service_start(import);
}

static void stop(Import *import) {
    import->is_active = false;
    import->importer->bus->imports.count--;
    if (import->spec.is_service)
        service_stop(import);
    import_unref(import);
}

static void put_all(Map *map, Import *const *imports, size_t count) {
    for (size_t i = 0; i < count; i++)
        (void)map_put(map, buf_slice(&imports[i]->key), imports[i]);
}

static void add_stream(AccountImports *own, Import *import) {
    subject_tree_add(&own->stream_patterns, renaming_local_pattern(import->renaming),
                     own->streams.len);
    vec_push(&own->streams, import);
}

/* Every account is told again when any one changes, so this is the usual case. */
static bool are_in_effect(const AccountImports *own, const ImportSpec *specs, size_t count,
                          Buf *key) {
    size_t streams = 0, services = 0;
    if (count != own->streams.len + own->services.len)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (specs[i].is_service ? services == own->services.len : streams == own->streams.len)
            return false;
        const Import *import =
            specs[i].is_service ? own->services.at[services++] : own->streams.at[streams++];
        if (!slice_equal(buf_slice(&import->key), write_import_key(key, &specs[i])))
            return false;
    }
    return true;
}

/* New ones start before old ones stop, so that interest which both have is never gone. */
static void replace_imports(Account *account, const ImportSpec *specs, size_t count, Buf *key) {
    AccountImports *own = &account->imports;
    size_t streams_before = own->streams.len, streams_kept = 0;
    Map old = {0};

    put_all(&old, own->streams.at, own->streams.len);
    put_all(&old, own->services.at, own->services.len);
    vec_clear(&own->streams);
    subject_tree_done(&own->stream_patterns);
    vec_clear(&own->services);
    for (size_t i = 0; i < count; i++) {
        Import *import = map_remove(&old, write_import_key(key, &specs[i]));
        if (import) {
            streams_kept += !import->spec.is_service;
        } else {
            import = import_new(&specs[i]);
            start(account, import);
        }
        if (import->spec.is_service)
            vec_push(&own->services, import);
        else
            add_stream(own, import);
    }
    if (streams_kept != streams_before || streams_kept != own->streams.len)
        shadows_renew_all(account);
    Slice old_key;
    void *gone;
    for (size_t i = 0; map_next(&old, &i, &old_key, &gone);)
        stop(gone);
    map_done(&old);
}

void account_set_imports(Account *account, const ImportSpec *specs, size_t count) {
    ASSERT_HOME(account->bus);
    ASSERT(account->bus->busy.depth == 0);
    Buf key = {0};
    if (!are_in_effect(&account->imports, specs, count, &key))
        replace_imports(account, specs, count, &key);
    buf_done(&key);
}

/* ---- interest that the cluster is not told ---- */

typedef struct Unrouted {
    int64_t count;
    Buf key;
} Unrouted;

static Slice write_key(Buf *out, Slice subject, Slice queue) {
    buf_append(out, subject);
    buf_append_char(out, ' ');
    buf_append(out, queue);
    return buf_slice(out);
}

static Unrouted *find_unrouted(const Account *account, Slice subject, Slice queue) {
    if (account->imports.unrouted.len == 0)
        return NULL;
    Buf key = scratch_take(&account->bus->imports);
    Unrouted *found = map_get(&account->imports.unrouted, write_key(&key, subject, queue));
    scratch_return(&account->bus->imports, key);
    return found;
}

static void unrouted_free(Unrouted *unrouted) {
    buf_done(&unrouted->key);
    mem_free(unrouted);
}

void account_count_unrouted(Account *account, Slice subject, Slice queue, int64_t delta) {
    Map *all = &account->imports.unrouted;
    if (account_home(account) != account->bus->home) /* only the home talks to other servers */
        return;
    Unrouted *unrouted = find_unrouted(account, subject, queue);
    if (unrouted == NULL) {
        unrouted = mem_zalloc(sizeof *unrouted);
        (void)map_put(all, write_key(&unrouted->key, subject, queue), unrouted);
    }
    unrouted->count += delta;
    if (unrouted->count <= 0)
        unrouted_free(map_remove(all, buf_slice(&unrouted->key)));
}

uint64_t account_unrouted(const Account *account, Slice subject, Slice queue) {
    const Unrouted *unrouted = find_unrouted(account, subject, queue);
    return (unrouted ? (uint64_t)unrouted->count : 0) +
           (queue.len ? 0 : account_mapping_at(account, subject));
}

uint64_t account_local_interest(Account *account, Slice subject) {
    Receivers receivers;
    uint64_t count = 0;

    if (!interest_receivers(&account->interest, subject, (Slice){0}, &receivers))
        return 0;
    for (uint32_t i = receivers.own_servers; i < receivers.own_len; i++) {
        const Sub *sub = receivers.own[i];
        count += sub && (sub->flags & (SUB_LOCAL | SUB_LINKED)) == SUB_LOCAL;
    }
    return count;
}

/* ---- with the bus ---- */

void imports_init(Bus *bus) {
    bus_limit_responses(bus, RESPONSES_BYTES_DEFAULT);
    service_port_init(bus);
    shadows_init(bus);
}

static void account_imports_done(AccountImports *own) {
    Slice key;
    void *unrouted;
    while (own->streams.len)
        import_unref(vec_pop(&own->streams));
    while (own->services.len)
        import_unref(vec_pop(&own->services));
    for (size_t i = 0; map_next(&own->unrouted, &i, &key, &unrouted);)
        unrouted_free(unrouted);
    vec_done(&own->streams);
    subject_tree_done(&own->stream_patterns);
    vec_done(&own->services);
    map_done(&own->unrouted);
}

void imports_done(Bus *bus) {
    responses_done(bus);
    shadows_done(bus);
    for (size_t i = 0; i < bus->account_count; i++)
        account_imports_done(&bus->accounts[i]->imports);
    while (bus->imports.scratch.len)
        buf_done(&vec_pop(&bus->imports.scratch));
    vec_done(&bus->imports.scratch);
}
