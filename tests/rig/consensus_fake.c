#include "rig/consensus_fake.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/vec.h"

enum { MEMBERS_MAX = 8, REPLICAS_MAX = 64, TICKS_WITHOUT_LEADER = 5, TICKS_WITHOUT_REPLY = 15 };

typedef struct Peer {
    uint64_t replica, next, matched;
    bool is_learner;
    bool is_filling; /* a state was sent: it gets nothing else until consensus_report_snapshot */
} Peer;

typedef struct Waiting { /* goes when what the sync id covers is durable */
    uint64_t sync_id;
    ConsensusMessage message;
} Waiting;

typedef struct Covered {
    uint64_t sync_id, last;
} Covered;

struct Consensus {
    const ConsensusOps *ops;
    void *cookie;
    uint64_t id, term, vote, leader, last, durable, commit, commit_told;
    ConsensusRole role;
    Peer peers[MEMBERS_MAX]; /* this one among them */
    size_t peer_count;
    unsigned silent_ticks;
    bool has_vote_news, has_role_news, has_news; /* news: something has to be durable */
    VEC(ConsensusEntry) entries;                 /* to be named */
    uint64_t entries_first;
    bool is_received;
    uint64_t sync_id;
    VEC(Covered) covered;
    VEC(ConsensusMessage) messages; /* for the next pump */
    VEC(Waiting) waiting;
    VEC(ConsensusChange) changes; /* not yet committed */
    uint64_t confirm;
    ConsensusState state; /* to be installed; index 0: none */
    ConsensusMember state_members[MEMBERS_MAX];
};

static struct {
    Consensus *open[REPLICAS_MAX];
    uint64_t promised[REPLICAS_MAX]; /* terms, by replica: the fake's own durable votes */
    uint64_t term, cut_off;
} all;

void consensus_fake_reset(void) {
    memset(&all, 0, sizeof all);
}

void consensus_fake_cut_off(uint64_t replica) {
    all.cut_off = replica;
}

bool consensus_is_built(void) {
    return true;
}

static uint64_t term_of(const Consensus *self, uint64_t index) {
    return self->ops->term(self->cookie, index);
}

static Peer *peer_of(Consensus *self, uint64_t replica) {
    for (size_t i = 0; i < self->peer_count; i++)
        if (self->peers[i].replica == replica)
            return &self->peers[i];
    return NULL;
}

static void change(Consensus *self, const ConsensusEntry *entry) {
    Peer *peer = peer_of(self, entry->replica);
    if (entry->kind == ENTRY_REMOVE) {
        if (peer)
            *peer = self->peers[--self->peer_count];
        return;
    }
    if (!peer) {
        peer = &self->peers[self->peer_count++];
        *peer = (Peer){.replica = entry->replica, .next = self->last + 1};
    }
    peer->is_learner = entry->kind == ENTRY_ADD_LEARNER;
}

static void advance(Consensus *self, uint64_t commit) {
    if (commit <= self->commit)
        return;
    self->commit = commit;
    while (self->changes.len && self->changes.at[0].index <= commit) {
        change(self, &self->changes.at[0].entry);
        vec_remove_ordered(&self->changes, 0);
    }
}

Status consensus_open(const ConsensusSetup *setup, const ConsensusOps *ops, void *cookie,
                      Consensus **out_consensus) {
    ASSERT(setup->replica < REPLICAS_MAX && !all.open[setup->replica]);
    ASSERT(setup->commit <= setup->last && setup->state.index <= setup->commit);
    Consensus *self = mem_zalloc(sizeof *self);
    *self = (Consensus){.ops = ops,
                        .cookie = cookie,
                        .id = setup->replica,
                        .term = setup->term,
                        .vote = setup->vote,
                        .last = setup->last,
                        .durable = setup->last,
                        .commit_told = setup->state.index};
    if (self->term < all.promised[self->id])
        self->term = all.promised[self->id];
    for (size_t i = 0; i < setup->state.members.count; i++)
        self->peers[self->peer_count++] =
            (Peer){.replica = setup->state.members.list[i].replica,
                   .is_learner = setup->state.members.list[i].is_learner};
    for (size_t i = 0; i < setup->change_count; i++)
        if (setup->changes[i].index > setup->state.index)
            vec_push(&self->changes, setup->changes[i]);
    advance(self, setup->commit);
    all.open[self->id] = self;
    *out_consensus = self;
    return OK;
}

void consensus_close(Consensus *self) {
    if (!self)
        return;
    all.open[self->id] = NULL;
    vec_done(&self->entries);
    vec_done(&self->covered);
    vec_done(&self->messages);
    vec_done(&self->waiting);
    vec_done(&self->changes);
    mem_free(self);
}

/* --- who leads --- */

static void follow(Consensus *self, uint64_t term, uint64_t leader) {
    self->has_role_news |= self->role != CONSENSUS_FOLLOWER || self->leader != leader;
    if (term > self->term) {
        self->term = term;
        self->vote = 0;
        self->has_vote_news = self->has_news = true;
        all.promised[self->id] = term;
    }
    self->role = CONSENSUS_FOLLOWER;
    self->leader = leader;
}

static void name_entry(Consensus *self, EntryKind kind, uint64_t replica) {
    if (!self->entries.len)
        self->entries_first = self->last + 1;
    self->is_received = false;
    self->last++;
    self->has_news = true;
    const ConsensusEntry entry = {.term = self->term, .replica = replica, .kind = kind};
    vec_push(&self->entries, entry);
    if (kind >= ENTRY_ADD_VOTER)
        vec_push(&self->changes, ((ConsensusChange){self->last, entry}));
}

/* NULL: it is down, or cannot be reached. */
static Consensus *reach(const Consensus *self, uint64_t replica) {
    bool is_cut_off = replica != self->id && (replica == all.cut_off || self->id == all.cut_off);
    return is_cut_off ? NULL : all.open[replica];
}

/* A majority is there, and none of it has more: their promises are theirs at once. */
static void stand(Consensus *self) {
    size_t voters = 0, there = 0;
    uint64_t last_term = term_of(self, self->last);
    for (size_t i = 0; i < self->peer_count; i++) {
        const Consensus *other = reach(self, self->peers[i].replica);
        voters += !self->peers[i].is_learner;
        if (!other || self->peers[i].is_learner || other->entries.len)
            continue;
        uint64_t other_term = term_of(other, other->last);
        there += last_term > other_term || (last_term == other_term && self->last >= other->last);
    }
    const Peer *own = peer_of(self, self->id);
    if (!own || own->is_learner || self->entries.len || there * 2 <= voters)
        return;
    for (size_t i = 0; i < self->peer_count; i++)
        if (all.open[self->peers[i].replica] && all.open[self->peers[i].replica]->term > all.term)
            all.term = all.open[self->peers[i].replica]->term;
    uint64_t term = ++all.term;
    for (size_t i = 0; i < self->peer_count; i++) {
        Consensus *other = reach(self, self->peers[i].replica);
        if (other && !other->entries.len)
            follow(other, term, 0);
        self->peers[i].next = self->last + 1;
        self->peers[i].matched = 0;
    }
    self->role = CONSENSUS_LEADER;
    self->silent_ticks = 0;
    self->leader = self->vote = self->id;
    self->has_role_news = true;
    peer_of(self, self->id)->matched = self->durable;
    name_entry(self, ENTRY_FIRST, 0);
}

static void probe(Consensus *self, Peer *peer) {
    const ConsensusMessage message = {.type = CONSENSUS_APPEND,
                                      .from = self->id,
                                      .to = peer->replica,
                                      .term = self->term,
                                      .index = peer->next - 1,
                                      .index_term = term_of(self, peer->next - 1),
                                      .commit = self->commit};
    vec_push(&self->messages, message);
}

Status consensus_tick(Consensus *self) {
    if (self->role != CONSENSUS_LEADER) {
        if (++self->silent_ticks > TICKS_WITHOUT_LEADER + self->id)
            stand(self);
        return OK;
    }
    if (++self->silent_ticks > TICKS_WITHOUT_REPLY) { /* others may lead by now */
        follow(self, self->term, 0);
        return OK;
    }
    for (size_t i = 0; i < self->peer_count && !self->entries.len; i++)
        if (self->peers[i].replica != self->id &&
            self->peers[i].next >= self->ops->first(self->cookie))
            probe(self, &self->peers[i]);
    return OK;
}

/* --- messages --- */

static void count_votes(Consensus *self) {
    for (uint64_t index = self->last; index > self->commit; index--) {
        size_t voters = 0, have = 0;
        for (size_t i = 0; i < self->peer_count; i++) {
            voters += !self->peers[i].is_learner;
            have += !self->peers[i].is_learner && self->peers[i].matched >= index;
        }
        if (have * 2 <= voters)
            continue;
        if (index <= self->durable && term_of(self, index) == self->term)
            advance(self, index);
        return;
    }
}

static void take_reply(Consensus *self, const ConsensusMessage *message) {
    Peer *peer = peer_of(self, message->from);
    if (self->role != CONSENSUS_LEADER || message->term != self->term || !peer)
        return;
    self->silent_ticks = 0;
    if (message->is_rejected) {
        if (message->hint + 1 < peer->next)
            peer->next = message->hint + 1;
        if (peer->next <= peer->matched)
            peer->next = peer->matched + 1;
        return;
    }
    if (message->index > peer->matched)
        peer->matched = message->index;
    if (peer->next <= peer->matched)
        peer->next = peer->matched + 1;
    count_votes(self);
}

static void reply(Consensus *self, uint64_t to, uint64_t index, bool is_rejected) {
    ConsensusMessage message = {.type = CONSENSUS_APPEND_REPLY,
                                .from = self->id,
                                .to = to,
                                .term = self->term,
                                .index = index,
                                .hint = is_rejected ? index : 0,
                                .is_rejected = is_rejected};
    self->has_news = true;
    vec_push(&self->waiting, ((Waiting){self->sync_id + 1, message}));
}

/* What is written from first on takes the place of others. */
static void cut(Consensus *self, uint64_t first) {
    ASSERT(first > self->commit);
    if (self->durable >= first)
        self->durable = first - 1;
    for (size_t i = 0; i < self->covered.len; i++)
        if (self->covered.at[i].last >= first)
            self->covered.at[i].last = first - 1;
    while (self->changes.len && self->changes.at[self->changes.len - 1].index >= first)
        self->changes.len--;
}

static void take_append(Consensus *self, const ConsensusMessage *message) {
    uint64_t index = message->index, first = self->ops->first(self->cookie);
    size_t known = 0;
    follow(self, message->term, message->from);
    self->silent_ticks = 0;
    if (index > self->last || (index + 1 >= first && term_of(self, index) != message->index_term)) {
        uint64_t hint = index > self->last ? self->last : index - 1;
        reply(self, message->from, hint > self->commit ? hint : self->commit, true);
        return;
    }
    while (known < message->count &&
           (index + known + 1 < first ||
            (index + known + 1 <= self->last &&
             term_of(self, index + known + 1) == message->entries[known].term)))
        known++;
    if (known < message->count) {
        self->entries_first = index + known + 1;
        self->is_received = true;
        cut(self, self->entries_first);
        for (size_t i = known; i < message->count; i++) {
            vec_push(&self->entries, message->entries[i]);
            if (message->entries[i].kind >= ENTRY_ADD_VOTER)
                vec_push(&self->changes, ((ConsensusChange){index + i + 1, message->entries[i]}));
        }
        self->last = index + message->count;
    }
    uint64_t has = index + message->count;
    advance(self, message->commit < has ? message->commit : has);
    reply(self, message->from, has, false);
}

static void take_state(Consensus *self, const ConsensusMessage *message) {
    follow(self, message->term, message->from);
    self->silent_ticks = 0;
    if (message->index <= self->commit) {
        reply(self, message->from, self->commit, false);
        return;
    }
    self->state = (ConsensusState){message->index, message->index_term, {self->state_members, 0}};
    for (size_t i = 0; i < message->members.count; i++)
        self->state_members[self->state.members.count++] = message->members.list[i];
    self->peer_count = 0;
    for (size_t i = 0; i < message->members.count; i++)
        self->peers[self->peer_count++] = (Peer){.replica = message->members.list[i].replica,
                                                 .is_learner = message->members.list[i].is_learner};
    vec_clear(&self->changes);
    vec_clear(&self->covered);
    self->last = self->durable = self->commit = self->commit_told = message->index;
    reply(self, message->from, message->index, false);
}

Status consensus_receive(Consensus *self, const ConsensusMessage *message) {
    if (message->count && self->entries.len)
        return ERR_BUSY;
    if (message->term > self->term)
        follow(self, message->term, 0);
    if (message->type == CONSENSUS_APPEND && message->term == self->term)
        take_append(self, message);
    else if (message->type == CONSENSUS_SNAPSHOT && message->term == self->term)
        take_state(self, message);
    else if (message->type == CONSENSUS_APPEND_REPLY)
        take_reply(self, message);
    else if (message->type == CONSENSUS_TIMEOUT_NOW && self->role != CONSENSUS_LEADER)
        stand(self);
    return OK;
}

/* --- the host's calls --- */

Status consensus_propose(Consensus *self, size_t count) {
    if (self->role != CONSENSUS_LEADER)
        return ERR_CLOSED;
    ASSERT(!self->entries.len);
    while (count--)
        name_entry(self, ENTRY_PLAIN, 0);
    return OK;
}

static void send_state(Consensus *self, Peer *peer, const ConsensusState *state) {
    const ConsensusMessage message = {.type = CONSENSUS_SNAPSHOT,
                                      .from = self->id,
                                      .to = peer->replica,
                                      .term = self->term,
                                      .index = state->index,
                                      .index_term = state->term,
                                      .members = state->members};
    self->ops->send(self->cookie, &message);
    peer->is_filling = true;
    peer->next = state->index + 1;
}

static void send_entries(Consensus *self, uint64_t named) {
    for (size_t i = 0; i < self->peer_count; i++) {
        Peer *peer = &self->peers[i];
        ConsensusState state;
        if (peer->replica == self->id || peer->is_filling || peer->next > self->last)
            continue;
        if (peer->next < self->ops->first(self->cookie)) {
            if (self->ops->snapshot(self->cookie, peer->replica, &state))
                send_state(self, peer, &state);
            continue;
        }
        uint64_t last = named && peer->next >= named
                            ? self->last
                            : self->ops->sendable(self->cookie, peer->next, self->last);
        if (!last)
            continue;
        probe(self, peer);
        self->messages.at[self->messages.len - 1].count = last - peer->next + 1;
        peer->next = last + 1;
    }
}

/* A majority has promised nothing to another one since. */
static bool leads_still(const Consensus *self) {
    size_t voters = 0, there = 0;
    for (size_t i = 0; i < self->peer_count; i++) {
        const Consensus *other = reach(self, self->peers[i].replica);
        voters += !self->peers[i].is_learner;
        there += other && !self->peers[i].is_learner && other->term == self->term;
    }
    return there * 2 > voters;
}

static void say_role(Consensus *self) {
    if (self->has_role_news)
        self->ops->role(self->cookie, self->role, self->leader, self->term);
    self->has_role_news = false;
    if (self->has_vote_news)
        self->ops->vote(self->cookie, self->term, self->vote,
                        self->commit < self->durable ? self->commit : self->durable);
    self->has_vote_news = false;
}

Status consensus_pump(Consensus *self, uint64_t *out_sync_id) {
    uint64_t named = self->entries.len ? self->entries_first : 0;
    say_role(self);
    if (self->state.index)
        self->ops->install(self->cookie, &self->state);
    self->state.index = 0;
    if (self->entries.len)
        self->ops->append(self->cookie, self->entries_first, self->entries.at, self->entries.len,
                          self->is_received);
    vec_clear(&self->entries);
    if (self->role == CONSENSUS_LEADER)
        send_entries(self, named);
    for (size_t i = 0; i < self->messages.len; i++)
        self->ops->send(self->cookie, &self->messages.at[i]);
    vec_clear(&self->messages);
    uint64_t commit = self->commit < self->durable ? self->commit : self->durable;
    if (commit > self->commit_told)
        self->ops->commit(self->cookie, self->commit_told = commit);
    if (self->confirm && self->role == CONSENSUS_LEADER && leads_still(self) &&
        term_of(self, self->commit) == self->term) {
        self->ops->confirmed(self->cookie, self->confirm, self->commit);
        self->confirm = 0;
    }
    *out_sync_id = 0;
    if (self->has_news) {
        *out_sync_id = ++self->sync_id;
        vec_push(&self->covered, ((Covered){self->sync_id, self->last}));
    }
    self->has_news = false;
    return OK;
}

Status consensus_synced(Consensus *self, uint64_t sync_id) {
    while (self->covered.len && self->covered.at[0].sync_id <= sync_id) {
        if (self->covered.at[0].last > self->durable)
            self->durable = self->covered.at[0].last;
        vec_remove_ordered(&self->covered, 0);
    }
    while (self->waiting.len && self->waiting.at[0].sync_id <= sync_id) {
        if (self->waiting.at[0].message.term == self->term)
            vec_push(&self->messages, self->waiting.at[0].message);
        vec_remove_ordered(&self->waiting, 0);
    }
    Peer *own = peer_of(self, self->id);
    if (own && self->role == CONSENSUS_LEADER) {
        own->matched = self->durable;
        count_votes(self);
    }
    return OK;
}

Status consensus_fetched(Consensus *self) {
    (void)self;
    return OK;
}

Status consensus_confirm(Consensus *self, uint64_t request) {
    self->confirm = request;
    return OK;
}

Status consensus_change(Consensus *self, EntryKind kind, uint64_t replica) {
    if (self->role != CONSENSUS_LEADER)
        return ERR_CLOSED;
    if (self->changes.len)
        return ERR_BUSY;
    name_entry(self, kind, replica);
    return OK;
}

Status consensus_transfer(Consensus *self, uint64_t to) {
    (void)self, (void)to;
    return ERR_UNSUPPORTED;
}

Status consensus_report_snapshot(Consensus *self, uint64_t replica, bool is_whole) {
    Peer *peer = peer_of(self, replica);
    (void)is_whole;
    if (peer)
        peer->is_filling = false;
    return OK;
}

Status consensus_unreachable(Consensus *self, uint64_t replica) {
    Peer *peer = peer_of(self, replica);
    if (peer)
        peer->next = peer->matched + 1;
    return OK;
}

/* Its wires have no far server, so no follower is paced. */
Status consensus_set_paced(Consensus *self, uint64_t replica, bool is_paced) {
    return ERR_UNSUPPORTED;
}

Status consensus_send_append(Consensus *self, uint64_t replica, bool may_be_empty,
                             bool *out_has_entries) {
    *out_has_entries = false;
    return ERR_UNSUPPORTED;
}

Status consensus_gone(Consensus *self, uint64_t replica) {
    (void)self, (void)replica;
    return OK;
}

Status consensus_resign(Consensus *self) {
    (void)self;
    return OK;
}

void consensus_view(const Consensus *self, ConsensusView *out_view) {
    *out_view = (ConsensusView){.role = self->role,
                                .takes = self->role == CONSENSUS_LEADER,
                                .leader = self->leader,
                                .term = self->term,
                                .last = self->last,
                                .commit = self->commit};
}

size_t consensus_progress(const Consensus *self, ConsensusProgress *out_list, size_t max) {
    size_t count = self->role == CONSENSUS_LEADER ? self->peer_count : 0;
    for (size_t i = 0; i < count && i < max; i++)
        out_list[i] = (ConsensusProgress){.replica = self->peers[i].replica,
                                          .durable = self->peers[i].matched,
                                          .is_learner = self->peers[i].is_learner};
    return count;
}

const char *consensus_why(const Consensus *self) {
    (void)self;
    return "";
}
