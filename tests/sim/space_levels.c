#include "space_levels.h"

#include "io/clock.h"
#include "journal/journal_private.h"
#include "journal/raft/replica_private.h"
#include "machine_sim.h"
#include "rig/wrap.h"
#include "space_world.h"
#include "store/format/delete_flag.h"
#include "store/log/log_space.h"

typedef enum Writer { PUBLISHER, SCHEDULE, DELETER, FOLLOWER, CLEANER, ANYBODY } Writer;

static const char *const names[] = {"a publish", "a scheduled message", "a delete marker",
                                    "a follower", "the cleaner"};

/* By server and worker: the most room above each writer's level. */
static int64_t margins[SERVERS_MAX][3][ANYBODY + 1];

static uint64_t level_of(Writer writer, const SpaceBudget *budget) {
    /* A publish that has waited for a full store's cleaner needs less than `publish`. */
    const uint64_t levels[] = {[PUBLISHER] = budget->follow, [SCHEDULE] = budget->reserve,
                               [DELETER] = budget->deletion, [FOLLOWER] = budget->last,
                               [CLEANER] = budget->last,     [ANYBODY] = 0};
    return levels[writer];
}

void levels_before_input(const Worker *worker) {
    const JournalStore *store = world.servers[machine_entered()].store;
    const SpaceBudget budget = store_space_budget(store->space);
    const uint64_t room = log_room(store->log);

    for (Writer writer = 0; writer <= ANYBODY; writer++) {
        int64_t *most = &margins[machine_entered()][worker->index][writer];
        const int64_t margin = (int64_t)(room - level_of(writer, &budget));
        *most = margin > *most ? margin : *most;
    }
}

void levels_after_turn(const Worker *worker) {
    for (Writer writer = 0; writer <= ANYBODY; writer++)
        margins[machine_entered()][worker->index][writer] = -1;
}

/* A round of cleaning is measured out when it begins, and another program may take its room. */
static Writer writer_of(const Worker *home, const Record *record) {
    const Stream *stream = map64_get(&home->jetstream->streams, record->group);
    const Replica *replica = stream ? stream->group.replica : NULL;

    if (stream && (record->type == RECORD_MOVED ||
                   (record->type == RECORD_BLOB && record->flags & RECORD_BLOB_INSTEAD)))
        return world.servers[machine_entered()].foreign_bytes ? ANYBODY : CLEANER;
    if (record->type != RECORD_PUBLISH)
        return ANYBODY;
    if (replica && !replica->is_leading)
        return FOLLOWER;
    if (replica && record->time_ns < clock_wall_ns()) /* it is appended again, to free the log */
        return ANYBODY;
    if (record_is_delete(record))
        return DELETER;
    return record->flags & RECORD_FIRED ? SCHEDULE : PUBLISHER;
}

WRAP(void, log_submit, Log *log, WriteBatch *batch) {
    const unsigned n = machine_entered();
    Slice rest = slice_from(shared_bytes(batch->bytes), batch->len);
    Record record;
    size_t bytes;

    if (!world.servers[n].is_up)
        rest.len = 0;
    else
        levels_before_input(batch->home);
    for (; rest.len && record_parse_trusted(rest, &record, &bytes) == OK;
         rest = slice_from_at(rest, bytes)) {
        const Writer writer = writer_of(batch->home, &record);
        /* The others begin above their level; a follower also ends there. */
        if (margins[n][batch->home->index][writer] < (writer == FOLLOWER ? (int64_t)bytes : 0))
            seed_fail("%s takes room below its level; %s", names[writer], server_describe(n));
    }
    __real_log_submit(log, batch);
}
