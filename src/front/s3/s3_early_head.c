/* Decides when a slow request gets its early 200 (s3_keep_waiting). That head cannot have the id of
 * a new version, so a versioned bucket waits longer. This server's catalog tells which it is: the
 * request may be slow because the bucket has no leader. */
#include "base/mem.h"
#include "catalog/catalog.h"
#include "front/s3/s3_connection_private.h"
#include "proto/bucket.h"
#include "stream/call/jetstream_root.h"
#include "stream/config/versioning.h"

/* SDKs and proxies wait 30 s or more for a head. */
#define VERSIONED_WAIT_NS ((uint64_t)24 * NS_PER_S)

/* Travels to the catalog's worker, and back. */
typedef struct VersioningQuery {
    Mail mail;
    Worker *origin;
    Exchange *exchange; /* only origin touches it. NULL: the request has ended */
    Buf account, stream;
    Versioning versioning;
} VersioningQuery;

static void on_returned(Worker *here, Mail *mail) {
    VersioningQuery *query = CONTAINER_OF(mail, VersioningQuery, mail);
    Exchange *exchange = query->exchange;

    if (exchange)
        exchange->versioning_query = NULL;
    if (exchange && exchange->response == RESPONSE_NONE &&
        query->versioning != VERSIONING_ENABLED) {
        exchange->space_ns = here->now_ns;
        connection_wake(connection_of(&exchange->request));
    }
    buf_done(&query->account);
    buf_done(&query->stream);
    mem_free(query);
}

static void on_catalog(Worker *here, Mail *mail) {
    VersioningQuery *query = CONTAINER_OF(mail, VersioningQuery, mail);
    const Catalog *catalog = here->jetstream->catalog;
    const uint32_t group =
        catalog_group_of(catalog, buf_slice(&query->account), buf_slice(&query->stream));
    const StreamConfig *config = group ? catalog_config_of(catalog, group) : NULL;

    query->versioning = config ? versioning_of(config) : VERSIONING_OFF;
    mail->arrive = on_returned;
    worker_post(here, query->origin, mail);
}

void exchange_schedule_early_head(Exchange *exchange) {
    const ObjectAccess *access = &exchange->request.access;
    Worker *home = exchange->request.home;
    VersioningQuery *query = exchange->versioning_query = mem_alloc(sizeof *query);

    *query = (VersioningQuery){.mail.arrive = on_catalog, .origin = home, .exchange = exchange};
    buf_append(&query->account, account_name(access->account));
    buf_append(&query->stream, bucket_object_stream(home->turn, access->bucket));
    exchange->early_head = EARLY_HEAD_SCHEDULED;
    exchange->space_ns = home->now_ns + VERSIONED_WAIT_NS;
    worker_post(home, home->all[0], &query->mail);
}

void exchange_cancel_early_head(Exchange *exchange) {
    if (exchange->versioning_query)
        exchange->versioning_query->exchange = NULL;
    exchange->versioning_query = NULL;
}
