/* Stands in for the consensus engine in a build without Rust, where no group is replicated. */
#include "journal/raft/consensus.h"

#include <string.h>

bool consensus_is_built(void) {
    return false;
}

Status consensus_open(const ConsensusSetup *setup, const ConsensusOps *ops, void *cookie,
                      Consensus **out_consensus) {
    (void)setup, (void)ops, (void)cookie, (void)out_consensus;
    return ERR_UNSUPPORTED;
}

void consensus_close(Consensus *consensus) {
    (void)consensus;
}

Status consensus_tick(Consensus *consensus) {
    (void)consensus;
    return ERR_UNSUPPORTED;
}

Status consensus_receive(Consensus *consensus, const ConsensusMessage *message) {
    (void)consensus, (void)message;
    return ERR_UNSUPPORTED;
}

Status consensus_propose(Consensus *consensus, size_t count) {
    (void)consensus, (void)count;
    return ERR_UNSUPPORTED;
}

Status consensus_pump(Consensus *consensus, uint64_t *out_sync_id) {
    (void)consensus, (void)out_sync_id;
    return ERR_UNSUPPORTED;
}

Status consensus_synced(Consensus *consensus, uint64_t sync_id) {
    (void)consensus, (void)sync_id;
    return ERR_UNSUPPORTED;
}

Status consensus_fetched(Consensus *consensus) {
    (void)consensus;
    return ERR_UNSUPPORTED;
}

Status consensus_confirm(Consensus *consensus, uint64_t request) {
    (void)consensus, (void)request;
    return ERR_UNSUPPORTED;
}

Status consensus_change(Consensus *consensus, EntryKind kind, uint64_t replica) {
    (void)consensus, (void)kind, (void)replica;
    return ERR_UNSUPPORTED;
}

Status consensus_transfer(Consensus *consensus, uint64_t to) {
    (void)consensus, (void)to;
    return ERR_UNSUPPORTED;
}

Status consensus_report_snapshot(Consensus *consensus, uint64_t replica, bool is_whole) {
    (void)consensus, (void)replica, (void)is_whole;
    return ERR_UNSUPPORTED;
}

Status consensus_unreachable(Consensus *consensus, uint64_t replica) {
    (void)consensus, (void)replica;
    return ERR_UNSUPPORTED;
}

Status consensus_set_paced(Consensus *consensus, uint64_t replica, bool is_paced) {
    (void)consensus, (void)replica, (void)is_paced;
    return ERR_UNSUPPORTED;
}

Status consensus_send_append(Consensus *consensus, uint64_t replica, bool may_be_empty,
                             bool *out_has_entries) {
    (void)consensus, (void)replica, (void)may_be_empty;
    *out_has_entries = false;
    return ERR_UNSUPPORTED;
}

Status consensus_gone(Consensus *consensus, uint64_t replica) {
    (void)consensus, (void)replica;
    return ERR_UNSUPPORTED;
}

Status consensus_resign(Consensus *consensus) {
    (void)consensus;
    return ERR_UNSUPPORTED;
}

void consensus_view(const Consensus *consensus, ConsensusView *out_view) {
    (void)consensus;
    memset(out_view, 0, sizeof *out_view);
}

size_t consensus_progress(const Consensus *consensus, ConsensusProgress *out_list, size_t max) {
    (void)consensus, (void)out_list, (void)max;
    return 0;
}

const char *consensus_why(const Consensus *consensus) {
    (void)consensus;
    return "";
}
