#include "jetstream/catalog/meta/unfit.h"

#include <string.h>

#include "base/mem.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/meta/step_down.h"
#include "jetstream/lifecycle/stream.h"
#include "jetstream/stream/usage.h"
#include "journal/raft/replica.h"

enum { HANGING_TICKS = 3 };

static void step_down_from_all(Worker *here, Mail *mail) {
    (void)step_down_all(here->jetstream);
    mem_free(mail);
}

static void step_down_where_reluctant(Worker *here, Mail *mail) {
    step_down_reluctant(here->jetstream);
    mem_free(mail);
}

static void tell_workers(Worker *home, void (*arrive)(Worker *here, Mail *mail)) {
    for (unsigned i = 0; i < home->count; i++) {
        Mail *mail = mem_zalloc(sizeof *mail);
        mail->arrive = arrive;
        worker_post(home, home->all[i], mail);
    }
}

typedef struct RoomNews {
    Mail mail; /* first */
    bool lacks_room[2];
} RoomNews;

void unfit_note_reluctance(JetStream *js) {
    uint64_t group;
    void *stream;

    for (size_t at = 0; map64_next(&js->streams, &at, &group, &stream);)
        stream_note_reluctance(stream);
}

static void take_room_news(Worker *here, Mail *mail) {
    JetStream *js = here->jetstream;

    memcpy(js->lacks_room, ((RoomNews *)mail)->lacks_room, sizeof js->lacks_room);
    unfit_note_reluctance(js);
    mem_free(mail);
}

/* JetStream.lacks_room changes after this tick. So the step-downs begin a tick later, when the
 * replicas that crossed their limits with the same message have said so too. */
static void note_room(const JetStream *js) {
    RoomNews news = {.mail.arrive = take_room_news};

    for (Storage storage = 0; storage < sizeof news.lacks_room; storage++)
        news.lacks_room[storage] = usage_lacks_room(js, storage, js->lacks_room[storage]);
    if (memcmp(news.lacks_room, js->lacks_room, sizeof news.lacks_room) == 0)
        return;
    for (unsigned i = 0; i < js->home->count; i++) {
        RoomNews *copy = mem_alloc(sizeof *copy);
        *copy = news;
        worker_post(js->home, js->home->all[i], &copy->mail);
    }
}

static bool lacks_an_account(const Catalog *catalog) {
    Slice name;
    void *assets;

    for (size_t at = 0; map_next(&catalog->accounts, &at, &name, &assets);)
        if (((const AccountAssets *)assets)->order.len > 0 &&
            !jetstream_enabled_account(catalog->js, name))
            return true;
    return false;
}

static bool is_hanging(DiskWatch *disk, const Log *log) {
    uint64_t block = log_last_block(log);
    bool is_stalled = block == disk->last_block && log_submitted_bytes(log) > 0;

    disk->last_block = block;
    disk->stalled_ticks = is_stalled ? disk->stalled_ticks + 1 : 0;
    return disk->stalled_ticks >= HANGING_TICKS;
}

void unfit_tick(Catalog *catalog, DiskWatch *disk) {
    const JetStream *js = catalog->js;

    if (!catalog->members)
        return;
    journal_set_reluctant(&catalog->group, lacks_an_account(catalog));
    note_room(js);
    bool refuses_writes = journal_health(js->journal) != OK;
    if (is_hanging(disk, journal_log(js->journal)) || refuses_writes)
        js->remote_ops->tell(js->remote_ops->cookie, (Slice){0}, CATALOG_UNFIT, (Slice){0});
    if (refuses_writes) {
        tell_workers(js->home, step_down_from_all);
    } else if (catalog->group.is_reluctant || js->lacks_room[STORAGE_FILE] ||
               js->lacks_room[STORAGE_MEMORY] || (js->cut_off && js->cut_off->len)) {
        tell_workers(js->home, step_down_where_reluctant);
    }
}
