/* A replica's lines in the server's log. */
#include <stdio.h>

#include "journal/raft/replica_private.h"
#include "journal/raft/replica_renew.h"

enum { FACTS_BYTES_MAX = 1024 }; /* longer ones are cut */

void replica_log(const Replica *replica, LogLevel level, const char *event, const char *format,
                 ...) {
    const JournalGroup *group = replica->group;
    char facts[FACTS_BYTES_MAX];
    Buf name = {0};
    va_list args;

    if (!log_wants(level))
        return;
    va_start(args, format);
    (void)vsnprintf(facts, sizeof facts, format, args);
    va_end(args);
    if (group->id == 0)
        buf_append_lit(&name, "group=meta");
    else if (group->ops->describe)
        group->ops->describe(group, &name);
    log_event(level, event, "%s %s", buf_text(&name), facts);
    buf_done(&name);
}

Slice replica_peer_name(const Replica *replica, uint64_t member) {
    const ReplicaWire *wire = replica->journal->wire;
    Slice name =
        wire && wire->name ? wire->name(wire->cookie, (uint32_t)(member >> 32)) : (Slice){0};
    return name.len ? name : LIT("unknown");
}

LogLevel replica_damage_level(const Replica *replica, LogLevel level) {
    return journal_is_restoring(replica->journal) ? LOG_DEBUG_LEVEL : level;
}
