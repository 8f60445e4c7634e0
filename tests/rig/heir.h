/* For tests of a leader that steps down: with has_heir each group shows a peer, which never takes
 * the lead. */
#pragma once

#include "catalog/meta/step_down.h"
#include "rig/wrap.h"
#include "stream/call/group_view.h"

static bool has_heir;

WRAP(bool, group_view_take, const JetStream *js, const JournalGroup *group, GroupView *out_view) {
    if (!has_heir)
        return __real_group_view_take(js, group, out_view);
    *out_view = (GroupView){.count = 1, .peers = {{.replica = replica_of(2, 1)}}};
    return true;
}

WRAP(Status, journal_transfer, Journal *journal, JournalGroup *group, uint64_t to) {
    return OK;
}
