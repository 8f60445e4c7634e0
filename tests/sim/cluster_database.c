#include "cluster_database.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster_clients.h"
#include "cluster_redis_calls.h"
#include "cluster_redis_clients.h"
#include "cluster_redis_keys.h"
#include "cluster_redis_rivals.h"
#include "cluster_watch.h"

enum { SETTLE_MS = 60 * 1000, SMALL_VALUES_BYTES = 300, LARGE_VALUE_BYTES = 3000 };

static Book *database, *side;
static const char *history; /* It has the members of the config for old values and markers. */
static int64_t limit_bytes = -1;
static bool may_flush;

static Request *configure(unsigned via, Book *book, const char *verb, unsigned replicas,
                          int64_t max_bytes) {
    char subject[64], config[640];

    if (book == database && replicas == 1)
        redis_clients_note_single_replica();
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.%s.%s", verb, book->name);
    (void)snprintf(config, sizeof config,
                   "{\"num_replicas\":%u,\"max_bytes\":%" PRId64 ",%s,%s,\"name\":\"%s\","
                   "\"description\":\"%u\",\"subjects\":[\"$KV.%s.>\"],\"discard\":\"new\","
                   "\"allow_rollup_hdrs\":true,\"allow_direct\":true,\"allow_msg_ttl\":true}",
                   replicas, max_bytes, history, client_settings_of(book), book->name, book->number,
                   book->name + strlen("KV_"));
    return client_ask(via, book, subject, config);
}

/* Both may be scaled to one replica, so neither is kept in memory. */
static void create(Book **out_book, const char *name, unsigned replicas, int64_t max_bytes) {
    Book *book = *out_book = client_new_book(BOOK_LOG, 1);

    (void)snprintf(book->name, sizeof book->name, "%s", name);
    book->replicas = replicas;
    book->created = MAYBE;
    book->jumps = true;
    if (!client_wait(configure(pick(world.count), book, "CREATE", replicas, max_bytes)))
        seed_fail("a healthy cluster does not create %s", name);
}

/* The limit is about what the keys need, with or without one large value. */
void database_choose_limit(void) {
    if (pick(3) == 0)
        limit_bytes =
            SMALL_VALUES_BYTES + pick(2 * SMALL_VALUES_BYTES) + pick(2) * LARGE_VALUE_BYTES;
}

Book *database_create(unsigned replicas, unsigned side_replicas) {
    static const char *const histories[] = {
        "\"max_msgs_per_subject\":1", "\"max_msgs_per_subject\":1", "\"max_msgs_per_subject\":3",
        "\"max_msgs_per_subject\":1,\"subject_delete_marker_ttl\":1000000000"};

    history = histories[pick(sizeof histories / sizeof histories[0])];
    may_flush = pick(2); /* A lost purge explains much, so other seeds are judged more strictly. */
    create(&database, DATABASE_STREAM, replicas, limit_bytes);
    create(&side, SIDE_STREAM, side_replicas, -1);
    return database;
}

bool database_exists(void) {
    return database && !database->is_written_off && !side->is_written_off;
}

void database_set_limit(int64_t max_bytes) {
    const unsigned leader = watch_leader_of(database);

    if (leader == NOBODY)
        seed_fail("the database has no leader");
    limit_bytes = max_bytes;
    if (!client_wait(configure(
            leader, database, "UPDATE",
            (unsigned)server_stream(leader, database->name)->config->num_replicas, max_bytes)))
        seed_fail("the database takes no update");
}

void database_scale(unsigned via, unsigned replicas) {
    (void)configure(via, database, "UPDATE", replicas, limit_bytes);
}

void database_use(unsigned via) {
    if (!database_exists() || !server_is_running(via) || world.servers[via].has_no_clients)
        return;
    if (pick(5) < 3)
        redis_clients_use(via, may_flush);
    else
        rivals_use(via, may_flush);
}

void database_go_back(const Book *book) {
    if (book != database && book != side)
        return;
    redis_clients_forget();
    rivals_forget();
    keys_audit();
    keys_forget();
}

void database_audit(void) {
    if (!database_exists())
        return;
    if (limit_bytes > 0)
        database_set_limit(-1);
    redis_clients_audit();
    if (!world.is_alone)
        watch_until_settled(SETTLE_MS);
    rivals_audit_replicas();
    rivals_audit_transactions();
    keys_audit();
}
