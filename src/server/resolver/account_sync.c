#include "server/resolver/account_sync.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "server/resolver/account_folder.h"
#include "server/resolver/account_load.h"

/* Connections to other servers are made in the first seconds. */
#define FIRST_SYNC_NS ((uint64_t)3 * NS_PER_S)
#define SYNC_NS       ((uint64_t)60 * NS_PER_S)

/* A new peer's subscriptions come a moment after its route, and one with another kind of resolver
 * never answers. So the question is repeated, with a pause that doubles, for about 6 s. */
#define CATCH_UP_PAUSE_NS ((uint64_t)25 * NS_PER_MS)
enum { CATCH_UP_TRIES = 7 };

static void on_synced(void *cookie, Slice account, Slice error) {
    (void)cookie;
    if (error.len)
        LOG_WARNING("Account of another server is left out:", "%.*s: %.*s", SLICE_ARG(account),
                    SLICE_ARG(error));
}

static void on_first_synced(void *cookie, Slice account, Slice error) {
    AccountSync *sync = cookie;
    sync->storing--;
    on_synced(sync, account, error);
}

static void take(AccountSync *sync, Slice key, Slice text) {
    const bool is_awaited = account_sync_is_behind(sync);
    sync->storing += is_awaited;
    account_directory_take_over(sync->directory, text, key,
                                is_awaited ? on_first_synced : on_synced, sync);
}

/* Nothing tells which of two JWTs of one second is the later, and a guess could undo a push. */
static void take_if_later(AccountSync *sync, Slice key, Slice text, const Jwt *jwt) {
    const AccountJwt *known = account_book_find(sync->book, key);
    if (!known || known->claims.jwt.issued_s < jwt->issued_s)
        take(sync, key, text);
    else if (known->claims.jwt.issued_s == jwt->issued_s &&
             !slice_equal(known->text, slice_trim(text)))
        LOG_WARNING("Another server has another JWT of account",
                    "%.*s: the two were issued in the same second, so push the right one again",
                    SLICE_ARG(key));
}

static void pause_catch_up(AccountSync *sync) {
    timer_set(sync->facts->main, &sync->catch_up,
              clock_mono_ns() + (CATCH_UP_PAUSE_NS << sync->tries));
}

static bool has_same(const AccountSync *sync, Slice key, Slice text) {
    const AccountJwt *known = account_book_find(sync->book, key);
    return known && slice_equal(known->text, text);
}

/* Lines "account|token": of each the one that was issued last stays. */
static void on_pack(void *cookie, Slice text) {
    AccountSync *sync = cookie;
    Slice line, key;
    if (text.len > 0 && timer_is_set(&sync->catch_up))
        pause_catch_up(sync);
    while (slice_cut(&text, '\n', &line)) {
        Arena *arena = arena_new_small();
        Jwt jwt;
        if (slice_cut(&line, '|', &key) && !has_same(sync, key, line) &&
            jwt_read(line, arena, NULL, &jwt) == OK)
            take_if_later(sync, key, line, &jwt);
        arena_free(arena);
    }
}

static void on_pack_complete(void *cookie, size_t servers) {
    AccountSync *sync = cookie;
    if (sync->peers == 0 || servers <= sync->peers)
        return;
    sync->has_caught_up = true;
    timer_cancel(sync->facts->main, &sync->catch_up);
}

static void ask_for_packs(AccountSync *sync) {
    uint8_t sum[ACCOUNT_BOOK_SUM_BYTES];
    account_book_sum(sync->book, sum);
    const AccountQuestion question = {.subject = LIT("$SYS.REQ.CLAIMS.PACK"),
                                      .payload = slice_from(sum, sizeof sum),
                                      .wants_all = true,
                                      .timeout_ns = ACCOUNT_FETCH_TIMEOUT_NS,
                                      .heard = on_pack,
                                      .on_complete = on_pack_complete,
                                      .cookie = sync};
    account_ask_send(sync->facts->ask, &question);
}

static void catch_up(Timer *timer) {
    AccountSync *sync = CONTAINER_OF(timer, AccountSync, catch_up);
    if (sync->tries == CATCH_UP_TRIES) {
        sync->has_caught_up |= sync->peers > 0;
        return;
    }
    sync->tries++;
    if (sync->peers > 0)
        ask_for_packs(sync);
    pause_catch_up(sync);
}

void account_sync_on_peers(AccountSync *sync, size_t peers) {
    const Options *options = sync->facts ? *sync->facts->options : NULL;
    if (!options || options->operators.resolver.kind != RESOLVER_FULL)
        return;
    const bool awaits_first_route = sync->tries == 0 && (options->cluster.route_count > 0 ||
                                                         gateway_names_others(&options->gateway));
    sync->peers = peers;
    if (peers > 0 || awaits_first_route) {
        sync->tries = 0;
        pause_catch_up(sync);
    }
}

bool account_sync_is_behind(const AccountSync *sync) {
    return sync->facts &&
           (sync->storing > 0 || (!sync->has_caught_up && timer_is_set(&sync->catch_up)));
}

/* A cache learns here that another server may have a later JWT of the account. */
static void on_fresh(void *cookie, Slice text) {
    AccountSync *sync = cookie;
    Arena *arena = arena_new_small();
    Jwt jwt;
    if (text.len > 0 && jwt_read(text, arena, NULL, &jwt) == OK &&
        account_book_find(sync->book, jwt.subject))
        take_if_later(sync, jwt.subject, text, &jwt);
    arena_free(arena);
}

static void refresh(void *cookie, const AccountJwt *token) {
    AccountSync *sync = cookie;
    Buf subject = {0};
    buf_printf(&subject, "$SYS.REQ.ACCOUNT.%.*s.CLAIMS.LOOKUP",
               SLICE_ARG(token->claims.jwt.subject));
    const AccountQuestion question = {.subject = buf_slice(&subject),
                                      .wants_all = true,
                                      .timeout_ns = ACCOUNT_FETCH_TIMEOUT_NS,
                                      .heard = on_fresh,
                                      .cookie = sync};
    account_ask_send(sync->facts->ask, &question);
    buf_done(&subject);
}

/* Files of a cache whose ttl is over, or that exceed its limit. The accounts stay known until the
 * server ends. */
typedef struct Eviction {
    OffloadJob job;       /* first */
    Slice system_account; /* only while the keys are collected */
    char *dir;
    Buf keys;
} Eviction;

/* A start needs the system account, and opens streams only for accounts that it knows. */
static bool add_unless_needed(void *cookie, const AccountJwt *token) {
    Eviction *eviction = cookie;
    const Slice key = token->claims.jwt.subject;
    if (account_jwt_has_jetstream(token) || slice_equal(key, eviction->system_account))
        return false;
    buf_append(&eviction->keys, key);
    return true;
}

static void run_eviction(OffloadJob *job) {
    const Eviction *eviction = CONTAINER_OF(job, Eviction, job);
    for (size_t at = 0; at < eviction->keys.len; at += NKEY_TEXT_LEN) {
        const Slice key = slice_from(eviction->keys.ptr + at, NKEY_TEXT_LEN);
        if (account_folder_delete(eviction->dir, key, true) != OK)
            LOG_WARNING("Account can not be removed from the cache:", "%.*s", SLICE_ARG(key));
    }
}

static void eviction_done(Worker *here, OffloadJob *job) {
    Eviction *eviction = CONTAINER_OF(job, Eviction, job);
    buf_done(&eviction->keys);
    mem_free(eviction->dir);
    mem_free(eviction);
}

/* A server that is alone may have the only copies, and keeps them. */
static void evict(AccountSync *sync, bool has_ttl_passed) {
    const AccountDirectoryFacts *facts = sync->facts;
    const Options *options = *facts->options;
    const int64_t limit = options->operators.resolver.limit;
    if (facts->is_alone || facts->is_stopping(facts->cookie) || (!has_ttl_passed && limit == 0))
        return;
    Eviction *eviction = mem_alloc(sizeof *eviction);
    *eviction = (Eviction){.job = {.run = run_eviction, .done = eviction_done, .home = facts->main},
                           .system_account = options->system_account,
                           .dir = slice_to_text(options->operators.resolver.dir)};
    if (has_ttl_passed)
        account_book_age(sync->book, add_unless_needed, eviction);
    if (limit > 0)
        account_book_trim(sync->book, (size_t)limit, add_unless_needed, eviction);
    offload_submit(facts->offload, &eviction->job);
}

static void synchronise(Timer *timer) {
    AccountSync *sync = CONTAINER_OF(timer, AccountSync, timer);
    const AccountDirectoryFacts *facts = sync->facts;
    const ResolverOptions *resolver = &(*facts->options)->operators.resolver;
    int64_t interval_ns = resolver->interval_ns;
    if (resolver->kind == RESOLVER_FULL && !facts->is_alone) {
        ask_for_packs(sync);
    } else if (resolver->kind == RESOLVER_CACHE) {
        account_book_each(sync->book, refresh, sync);
        interval_ns = resolver->ttl_ns;
        evict(sync, interval_ns > 0);
    } else {
        return;
    }
    uint64_t interval = interval_ns > 0 ? (uint64_t)interval_ns : SYNC_NS;
    timer_set(facts->main, timer, facts->main->now_ns + interval);
}

void account_sync_on_stored(AccountSync *sync) {
    if (sync->facts && (*sync->facts->options)->operators.resolver.kind == RESOLVER_CACHE)
        evict(sync, false);
}

void account_sync_start(AccountSync *sync, AccountDirectory *directory,
                        const AccountDirectoryFacts *facts, AccountBook *book) {
    uint64_t interval_ns = (uint64_t)(*facts->options)->operators.resolver.interval_ns;
    uint64_t first_ns =
        interval_ns > 0 && interval_ns < FIRST_SYNC_NS ? interval_ns : FIRST_SYNC_NS;
    *sync = (AccountSync){.directory = directory, .facts = facts, .book = book};
    timer_init(&sync->catch_up, catch_up);
    timer_init(&sync->timer, synchronise);
    timer_set(facts->main, &sync->timer, facts->main->now_ns + first_ns);
}
