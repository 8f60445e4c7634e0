#include "journal/index_read.h"

#include "base/log.h"
#include "base/mem.h"
#include "journal/journal_private.h"

struct IndexRead {
    OffloadJob job;   /* first */
    Link link;        /* in Journal.index_reads */
    IndexBlock block; /* with a reference to its file, until the job has run */
    void (*done)(void *cookie);
    void *cookie;
};

static void run(OffloadJob *job) {
    const IndexRead *read = (IndexRead *)job;

    if (index_block_load(read->block) == ERR_FULL)
        LOG_ERR("index file cannot be opened: its stream waits", "next=\"%s\"",
                "no data is lost; raise the limit on open files");
    index_file_unref(read->block.file);
}

static void on_done(Worker *here, OffloadJob *job) {
    (void)here;
    IndexRead *read = (IndexRead *)job;

    list_remove(&read->link);
    if (read->done)
        read->done(read->cookie);
    mem_free(read);
}

IndexRead *index_read_begin(Journal *journal, IndexBlock block, void (*done)(void *cookie),
                            void *cookie) {
    IndexRead *read = mem_alloc(sizeof *read);

    *read = (IndexRead){.job = {.run = run, .done = on_done, .home = journal->home},
                        .block = {index_file_ref(block.file), block.number},
                        .done = done,
                        .cookie = cookie};
    list_push_back(&journal->index_reads, &read->link);
    offload_submit(journal->store->readers, &read->job);
    return read;
}

void index_read_cancel(IndexRead *read) {
    read->done = NULL;
}

/* They have run, but their worker had stopped. */
void journal_free_index_reads(Journal *journal) {
    for (Link *link; (link = list_pop_front(&journal->index_reads));)
        mem_free(CONTAINER_OF(link, IndexRead, link));
}
