/* /diskz: what the store takes of the disk, what is free there, and how long syncs take. */
#include "base/mem.h"
#include "io/disk.h"
#include "io/offload.h"
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"
#include "proto/json_members.h"
#include "store/log/log_stats.h"

typedef struct Diskz {
    OffloadJob job;
    Page *page;
    char *dir;
    Status status;
    uint64_t free_bytes, total_bytes;
} Diskz;

/* A file system may take long to answer, so no worker asks it. */
static void ask_disk(OffloadJob *job) {
    Diskz *diskz = CONTAINER_OF(job, Diskz, job);
    diskz->status = disk_free_bytes(diskz->dir, &diskz->free_bytes, &diskz->total_bytes);
}

static void finish(Worker *here, OffloadJob *job) {
    Diskz *diskz = CONTAINER_OF(job, Diskz, job);
    Buf *out = &diskz->page->body;
    if (diskz->status == OK) {
        json_add_u64(out, "free_bytes", diskz->free_bytes);
        json_add_u64(out, "total_bytes", diskz->total_bytes);
    }
    buf_append_lit(out, "}}");
    page_finish(diskz->page);
    mem_free(diskz->dir);
    mem_free(diskz);
}

static void write_use(Buf *out, const JetStream *js) {
    JournalSpace space;
    LogStats log;
    uint64_t syncs = 0;
    journal_store_space(js->store, &space);
    log_stats(journal_log(js->journal), &log);
    for (size_t i = 0; i <= LOG_SYNC_BUCKETS; i++)
        syncs += log.sync_buckets[i];
    json_add_u64(out, "used_bytes", space.log_bytes + space.spare_bytes + space.index_bytes);
    json_add_u64(out, "live_bytes", space.live_bytes);
    json_add_u64(out, "syncs", syncs);
    json_add_u64(out, "sync_ns", log.sync_ns);
}

void diskz_page(Page *page, void *cookie) {
    const MonitorFacts *facts = cookie;
    bool is_open = facts->jetstream && !monitor_is_recovering(facts);
    const JetStream *js = is_open ? page->home->all[0]->jetstream : NULL;
    buf_append_char(&page->body, '{');
    monitor_write_head(&page->body, facts);
    if (js == NULL) {
        buf_append_char(&page->body, '}');
        page_finish(page);
        return;
    }
    buf_append_lit(&page->body, ",\"store\":{");
    write_use(&page->body, js);
    Diskz *diskz = mem_zalloc(sizeof *diskz);
    *diskz = (Diskz){.job = {.run = ask_disk, .done = finish, .home = page->home},
                     .page = page,
                     .dir = slice_to_text(slice_of_text(log_dir(journal_log(js->journal))))};
    offload_submit(journal_offload(js->journal), &diskz->job);
}
