#include "server/system/redisz.h"

#include "base/mem.h"
#include "catalog/keys/key_cache.h"
#include "monitor/gather.h"
#include "proto/json_members.h"

typedef struct Redisz {
    Gather gather;
    Page *page;
    Buf bucket;
    bool is_database;
} Redisz;

static bool is_configured(const RedisOptions *redis, Slice bucket) {
    for (size_t i = 0; redis->port && i < redis->databases.count; i++)
        if (slice_equal(redis->databases.at[i], bucket))
            return true;
    return false;
}

/* Each worker has all access keys, so that of the catalog looks for all. */
static void visit(Gather *gather, Worker *here) {
    Redisz *redisz = CONTAINER_OF(gather, Redisz, gather);
    const JetStream *js = here->jetstream;

    if (js && js->catalog && key_cache_has_database(js->keys, buf_slice(&redisz->bucket)))
        redisz->is_database = true;
}

static void finish(Gather *gather) {
    Redisz *redisz = CONTAINER_OF(gather, Redisz, gather);

    json_add_true_if(&redisz->page->body, "is_database", redisz->is_database);
    buf_append_char(&redisz->page->body, '}');
    page_finish(redisz->page);
    buf_done(&redisz->bucket);
    mem_free(redisz);
}

static void redisz_page(Page *page, void *cookie) {
    const VarzFacts *facts = cookie;
    Slice bucket;

    if (!page_text(page, LIT("bucket"), &bucket))
        return page_fail(page, 400, "Name a bucket, as in /redisz?bucket=redis0");
    if (monitor_is_recovering(facts->monitor))
        return page_fail(page, 503, "The store is still being read");
    Redisz *redisz = mem_alloc(sizeof *redisz);
    *redisz = (Redisz){.gather = {.visit = visit, .finish = finish},
                       .page = page,
                       .is_database = is_configured(&facts->options->redis, bucket)};
    buf_append(&redisz->bucket, bucket);
    buf_append_char(&page->body, '{');
    monitor_write_head(&page->body, facts->monitor);
    gather_start(&redisz->gather, page->home);
}

void redisz_add_page(Pages *pages, const VarzFacts *facts) {
    pages_add(pages, LIT("/redisz"), redisz_page, (void *)facts);
}
