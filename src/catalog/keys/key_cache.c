#include "catalog/keys/key_cache.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "journal/raft/replica.h"
#include "proto/grants/key_grants.h"

/* The rest of a lease outlasts the election of a meta leader. */
#define RENEW_AFTER_NS  ((uint64_t)1 * NS_PER_S)
#define CONFIRM_WAIT_NS ((uint64_t)4 * NS_PER_S)
/* With keys_without_quorum. Clients give a login two seconds. */
#define SHORT_WAIT_NS ((uint64_t)500 * NS_PER_MS)
/* A key's refusals are forgotten after so long without one. */
#define REFUSALS_KEPT_NS ((uint64_t)120 * NS_PER_S)

struct KeyCache {
    JetStream *js;
    KeyTable table;
    uint64_t confirmed_ns; /* when its last finished read began; 0: there was none */
    uint64_t reading_ns;   /* when the read in flight began; 0: there is none */
    bool knows_server_without_lease;
    Map64 heard_servers; /* a set of numbers */
    Map64 first_missed;  /* of a lost member's replica: when the first key was created without it */
    List short_waits;    /* Wait; for the read in flight, or SHORT_WAIT_NS */
    Timer short_timer;
    Map uses;           /* id -> NotedUse, owned */
    List confirmations; /* Wait; the mark is when it began */
    Timer timer;        /* for the first of them */
    List watchers;      /* Wait */
    List reads;         /* on the catalog's worker: the CatalogRead of each worker that has one */
};

/* Goes to the catalog's worker, and returns behind the changes that the read covers. */
typedef struct CatalogRead {
    Mail mail;
    Worker *asker;
    uint64_t began_ns;
    Link link;
    JournalRead read;
    uint64_t repeat_ns;
} CatalogRead;

typedef struct NotedUse {
    KeyUse use;
    uint64_t old_secret_until_ns, refusals_until_ns; /* mono: then those parts of use are over */
    char id[STORED_KEY_ID_LEN];
} NotedUse;

typedef struct RefusalMail {
    Mail mail;
    char id[STORED_KEY_ID_LEN];
} RefusalMail;

typedef struct ChangeMail {
    Mail mail;
    const StoredKey *key;
    char id[STORED_KEY_ID_LEN];
} ChangeMail;

static void begin_read(KeyCache *cache);

/* Ends the confirmations that are overdue, and serves the others. */
static void pump_confirmations(KeyCache *cache) {
    while (!list_is_empty(&cache->confirmations)) {
        Wait *first = CONTAINER_OF(cache->confirmations.next, Wait, link);
        if (clock_mono_ns() < first->mark + CONFIRM_WAIT_NS) {
            timer_set(cache->js->home, &cache->timer, first->mark + CONFIRM_WAIT_NS);
            begin_read(cache);
            return;
        }
        wait_cancel(first);
        first->done(first, WAIT_TIMED_OUT);
    }
}

static void on_timer(Timer *timer) {
    pump_confirmations(CONTAINER_OF(timer, KeyCache, timer));
}

static void on_short_timer(Timer *timer) {
    waits_end(&CONTAINER_OF(timer, KeyCache, short_timer)->short_waits, WAIT_READY);
}

KeyCache *key_cache_new(JetStream *js) {
    KeyCache *cache = mem_zalloc(sizeof *cache);

    cache->js = js;
    list_init(&cache->confirmations);
    list_init(&cache->watchers);
    list_init(&cache->reads);
    timer_init(&cache->timer, on_timer);
    list_init(&cache->short_waits);
    timer_init(&cache->short_timer, on_short_timer);
    return cache;
}

void key_cache_free(KeyCache *cache) {
    waits_end(&cache->confirmations, WAIT_ABANDONED);
    waits_end(&cache->watchers, WAIT_ABANDONED);
    waits_end(&cache->short_waits, WAIT_ABANDONED);
    timer_cancel(cache->js->home, &cache->short_timer);
    LIST_FOR_EACH(link, &cache->reads) {
        CatalogRead *read = CONTAINER_OF(link, CatalogRead, link);
        list_remove(&read->read.link);
        mem_free(read);
    }
    timer_cancel(cache->js->home, &cache->timer);
    key_table_done(&cache->table);
    map_done_with_values(&cache->uses);
    map64_done(&cache->heard_servers);
    map64_done(&cache->first_missed);
    mem_free(cache);
}

const StoredKey *key_cache_find(const KeyCache *cache, Slice id) {
    return map_get(&cache->table.by_id, id);
}

bool key_cache_has_database(const KeyCache *cache, Slice bucket) {
    const StoredKey *key;
    KeyGrant grant;

    for (size_t at = 0; (key = key_table_next(&cache->table, &at));)
        for (Slice rest = key->grants; key_grants_cut(&rest, &grant);)
            if (grant.kind == KEY_GRANT_REDIS && slice_equal(grant.name, bucket))
                return true;
    return false;
}

/* id has STORED_KEY_ID_LEN bytes. */
static NotedUse *need_use(KeyCache *cache, Slice id) {
    NotedUse *noted = map_get(&cache->uses, id);

    if (!noted) {
        noted = mem_zalloc(sizeof *noted);
        (void)bytes_put(noted->id, id);
        (void)map_put(&cache->uses, slice_from(noted->id, sizeof noted->id), noted);
    }
    return noted;
}

void key_cache_note_use(KeyCache *cache, const StoredKey *key) {
    if (key->expires_ns && key->id.len == STORED_KEY_ID_LEN)
        need_use(cache, key->id)->use.last_ns = jetstream_now_ns(cache->js);
}

/* If several old secrets are in use, the cache keeps the one that ends first. */
void key_cache_note_old_secret(KeyCache *cache, const StoredKey *key, const OldSecret *secret,
                               uint64_t lasts_ns) {
    const uint64_t now_ns = cache->js->home->now_ns;

    if (key->id.len != STORED_KEY_ID_LEN || !key_cache_find(cache, key->id))
        return;
    NotedUse *noted = need_use(cache, key->id);
    if (now_ns < noted->old_secret_until_ns && noted->use.old_secret_ends_ns < secret->expires_ns)
        return;
    if (noted->use.old_secret_ends_ns != secret->expires_ns ||
        noted->old_secret_until_ns < now_ns + lasts_ns)
        noted->old_secret_until_ns = now_ns + lasts_ns;
    noted->use.old_secret_ends_ns = secret->expires_ns;
}

static void on_refusal(Worker *here, Mail *mail) {
    RefusalMail *refusal = CONTAINER_OF(mail, RefusalMail, mail);
    const Slice id = slice_from(refusal->id, sizeof refusal->id);

    if (here->jetstream && key_cache_find(here->jetstream->keys, id)) {
        NotedUse *noted = need_use(here->jetstream->keys, id);
        noted->use.refusals = here->now_ns < noted->refusals_until_ns ? noted->use.refusals + 1 : 1;
        noted->refusals_until_ns = here->now_ns + REFUSALS_KEPT_NS;
    }
    mem_free(refusal);
}

void key_cache_note_refusal(KeyCache *cache, const StoredKey *key) {
    Worker *home = cache->js->home;

    if (key->id.len != STORED_KEY_ID_LEN)
        return;
    RefusalMail *refusal = mem_alloc(sizeof *refusal);
    *refusal = (RefusalMail){.mail.arrive = on_refusal};
    (void)bytes_put(refusal->id, key->id);
    worker_post(home, home->all[0], &refusal->mail);
}

void key_cache_each_used(const KeyCache *cache,
                         void (*each)(void *cookie, const StoredKey *key, const KeyUse *use,
                                      int64_t now_ns),
                         void *cookie) {
    const uint64_t mono_ns = cache->js->home->now_ns;
    Slice id;
    void *value;

    for (size_t at = 0; map_next(&cache->uses, &at, &id, &value);) {
        const StoredKey *key = key_cache_find(cache, id);
        const NotedUse *noted = value;
        KeyUse use = noted->use;
        if (mono_ns >= noted->old_secret_until_ns)
            use.old_secret_ends_ns = 0;
        if (mono_ns >= noted->refusals_until_ns)
            use.refusals = 0;
        if (key)
            each(cookie, key, &use, jetstream_now_ns(cache->js));
    }
}

static bool renew_lease(KeyCache *cache) {
    const uint64_t age_ns =
        cache->confirmed_ns ? clock_mono_ns() - cache->confirmed_ns : UINT64_MAX;

    if (age_ns >= RENEW_AFTER_NS)
        begin_read(cache);
    return age_ns < KEY_LEASE_NS;
}

bool key_cache_keeps_connections(KeyCache *cache) {
    return cache->js->options->keys_without_quorum || !jetstream_is_clustered(cache->js) ||
           renew_lease(cache);
}

KeyState key_cache_check(KeyCache *cache, Slice id, uint64_t since_ns) {
    const StoredKey *key = key_cache_find(cache, id);

    if (!key)
        return cache->confirmed_ns >= since_ns ? KEY_STATE_ABSENT : KEY_STATE_UNCONFIRMED;
    if (!renew_lease(cache) && !(cache->js->options->keys_without_quorum &&
                                 clock_mono_ns() >= cache->reading_ns + SHORT_WAIT_NS))
        return KEY_STATE_UNCONFIRMED;
    key_cache_note_use(cache, key);
    return stored_key_is_expired(key, jetstream_now_ns(cache->js)) ? KEY_STATE_EXPIRED
                                                                   : KEY_STATE_VALID;
}

void key_cache_confirm(KeyCache *cache, Wait *wait) {
    wait_add_until(&cache->confirmations, wait, clock_mono_ns());
    if (!timer_is_set(&cache->timer))
        timer_set(cache->js->home, &cache->timer, wait->mark + CONFIRM_WAIT_NS);
    begin_read(cache);
}

void key_cache_await(KeyCache *cache, Slice id, Wait *wait) {
    if (!cache->js->options->keys_without_quorum || !key_cache_find(cache, id)) {
        key_cache_confirm(cache, wait);
        return;
    }
    begin_read(cache);
    wait_add(&cache->short_waits, wait);
    timer_set(cache->js->home, &cache->short_timer, cache->reading_ns + SHORT_WAIT_NS);
}

void key_cache_note_server(KeyCache *first, uint32_t server, bool keys_without_quorum) {
    first->knows_server_without_lease |= keys_without_quorum;
    map64_put(&first->heard_servers, server, first);
}

bool key_cache_lease_holds(const KeyCache *first, uint32_t server) {
    return !first->js->options->keys_without_quorum && !first->knows_server_without_lease &&
           map64_get(&first->heard_servers, server);
}

void key_cache_note_missed(KeyCache *first, uint64_t replica, int64_t created_ns) {
    if (!map64_get(&first->first_missed, replica))
        map64_put(&first->first_missed, replica, (void *)(intptr_t)created_ns);
}

bool key_cache_has_missed(const KeyCache *first, uint64_t replica, int64_t created_ns) {
    const int64_t first_ns = (intptr_t)map64_get(&first->first_missed, replica);
    return first_ns && created_ns >= first_ns;
}

void key_cache_watch(KeyCache *cache, Wait *wait) {
    wait_add(&cache->watchers, wait);
}

/* ---- reads ---- */

static void on_read_back(Worker *here, Mail *mail) {
    CatalogRead *read = CONTAINER_OF(mail, CatalogRead, mail);

    if (here->jetstream) {
        KeyCache *cache = here->jetstream->keys;
        cache->reading_ns = 0;
        cache->confirmed_ns = read->began_ns;
        waits_end(&cache->short_waits, WAIT_READY);
        waits_reach(&cache->confirmations, read->began_ns);
        pump_confirmations(cache);
    }
    mem_free(read);
}

static void on_read_ready(JournalRead *ready) {
    CatalogRead *read = CONTAINER_OF(ready, CatalogRead, read);

    list_remove(&read->link);
    read->mail.arrive = on_read_back;
    worker_post(read->asker->all[0], read->asker, &read->mail);
}

static void ask_meta_group(Catalog *catalog, CatalogRead *read) {
    list_remove(&read->read.link);
    /* The journal would take a server that has yet to get its replica for a single one. */
    if (!catalog->group.replica && (catalog->members || catalog_is_bootstrapping(catalog)))
        return;
    read->repeat_ns = catalog->js->home->now_ns + KEY_LEASE_NS;
    journal_confirm(catalog->js->journal, &catalog->group, &read->read);
}

static void on_read_arrived(Worker *here, Mail *mail) {
    CatalogRead *read = CONTAINER_OF(mail, CatalogRead, mail);

    if (!here->jetstream) {
        mem_free(read);
        return;
    }
    list_push_back(&here->jetstream->keys->reads, &read->link);
    ask_meta_group(here->jetstream->catalog, read);
}

static void begin_read(KeyCache *cache) {
    Worker *home = cache->js->home;

    if (cache->reading_ns)
        return;
    CatalogRead *read = mem_alloc(sizeof *read);
    *read = (CatalogRead){.mail.arrive = on_read_arrived,
                          .asker = home,
                          .began_ns = clock_mono_ns(),
                          .read.ready = on_read_ready};
    link_init(&read->read.link);
    cache->reading_ns = read->began_ns;
    worker_post(home, home->all[0], &read->mail);
}

/* A replica that is replaced drops its reads, and a rescue may lose the index that one awaits. */
void key_cache_tick(KeyCache *first) {
    LIST_FOR_EACH(link, &first->reads) {
        CatalogRead *read = CONTAINER_OF(link, CatalogRead, link);
        if (!link_is_listed(&read->read.link) || first->js->home->now_ns >= read->repeat_ns)
            ask_meta_group(first->js->catalog, read);
    }
}

/* ---- changes ---- */

static void on_change(Worker *here, Mail *mail) {
    ChangeMail *change = CONTAINER_OF(mail, ChangeMail, mail);
    KeyCache *cache = here->jetstream ? here->jetstream->keys : NULL;

    if (cache) {
        const Slice id = slice_from(change->id, sizeof change->id);
        if (change->key) {
            key_table_put(&cache->table, change->key);
        } else {
            key_table_remove(&cache->table, id);
            mem_free(map_remove(&cache->uses, id));
        }
        waits_end(&cache->watchers, WAIT_READY);
    }
    stored_key_unref(change->key);
    mem_free(change);
}

void key_cache_broadcast(KeyCache *first, Slice id, const StoredKey *key) {
    Worker *home = first->js->home;

    ASSERT(id.len == STORED_KEY_ID_LEN);
    for (unsigned i = 0; i < home->count; i++) {
        ChangeMail *change = mem_alloc(sizeof *change);
        *change = (ChangeMail){.mail.arrive = on_change, .key = stored_key_ref(key)};
        (void)bytes_put(change->id, id);
        if (first->js->catalog->is_started)
            worker_post(home, home->all[i], &change->mail);
        else /* recovery: no worker runs */
            on_change(home->all[i], &change->mail);
    }
}
