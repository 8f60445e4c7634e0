#include "monitor/metrics_disk.h"

#include "base/mem.h"
#include "io/disk.h"
#include "io/offload.h"
#include "monitor/metrics_text.h"
#include "monitor/monitor_pages.h"

typedef struct DiskSpace {
    uint64_t free_bytes, total_bytes; /* both 0: unknown */
} DiskSpace;

typedef struct DiskJob {
    OffloadJob job; /* first */
    Page *page;
    const MonitorFacts *facts;
    char *dir;
    DiskSpace space;
} DiskJob;

/* A file system that hangs holds up one scrape. The others get the last answer. */
static bool is_asking;
static DiskSpace last;

static void finish_page(Page *page, const MonitorFacts *facts) {
    Buf labels = {0};

    metric_label(&labels, "server_id", facts->server_id);
    if (last.total_bytes) {
        metric_one(&page->body, "holdwater_disk_free_bytes", METRIC_GAUGE,
                   "Bytes that are available on the store's file system", buf_slice(&labels),
                   last.free_bytes);
        metric_one(&page->body, "holdwater_disk_size_bytes", METRIC_GAUGE,
                   "Size of the store's file system", buf_slice(&labels), last.total_bytes);
    }
    buf_done(&labels);
    page_finish(page);
}

static void ask_disk(OffloadJob *job) {
    DiskJob *disk = (DiskJob *)job;
    if (disk_free_bytes(disk->dir, &disk->space.free_bytes, &disk->space.total_bytes) != OK)
        disk->space = (DiskSpace){0};
}

static void on_answer(Worker *here, OffloadJob *job) {
    DiskJob *disk = (DiskJob *)job;

    is_asking = false;
    last = disk->space;
    finish_page(disk->page, disk->facts);
    mem_free(disk->dir);
    mem_free(disk);
}

void disk_metrics_finish_page(Page *page, const MonitorFacts *facts) {
    const bool is_open = facts->jetstream && !monitor_is_recovering(facts);
    const JetStream *js = is_open ? page->home->all[0]->jetstream : NULL;

    if (!js) {
        page_finish(page);
    } else if (is_asking) {
        finish_page(page, facts);
    } else {
        DiskJob *disk = mem_alloc(sizeof *disk);
        *disk = (DiskJob){.job = {.run = ask_disk, .done = on_answer, .home = page->home},
                          .page = page,
                          .facts = facts,
                          .dir = slice_to_text(slice_of_text(log_dir(journal_log(js->journal))))};
        is_asking = true;
        offload_submit(journal_offload(js->journal), &disk->job);
    }
}
