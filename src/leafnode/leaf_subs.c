/* Enters the other side's interest into the bus, as subscriptions of the connection's port. */
#include "io/chore.h"
#include "leafnode/leaf_private.h"
#include "proto/bucket.h"
#include "proto/subject.h"

static Slice key_of(Slice subject, Slice queue, Buf *room) {
    if (queue.len == 0)
        return subject;
    buf_clear(room);
    buf_append(room, subject);
    buf_append_char(room, ' ');
    buf_append(room, queue);
    return buf_slice(room);
}

LeafSub *leaf_find_sub(const LeafConn *leaf, Slice subject, Slice queue) {
    Buf room = {0};
    LeafSub *sub = map_get(&leaf->subs, key_of(subject, queue, &room));
    buf_done(&room);
    return sub;
}

static bool is_free_of_rules(Slice subject) {
    return slice_starts_with(subject, LEAF_LOOP_PREFIX) ||
           slice_starts_with(subject, LIT("$GR.")) || slice_starts_with(subject, LIT("_GR_."));
}

/* False: a hub is asked for what it must not send, and closes. */
static bool is_permitted(LeafConn *leaf, Slice subject, bool *out_may_match) {
    *out_may_match = true;
    if (is_free_of_rules(subject))
        return true;
    if (!subject_has_wildcard(subject)) {
        *out_may_match = permissions_may_publish(leaf->rules.send, subject);
        return *out_may_match || leaf->is_spoke;
    }
    *out_may_match = permissions_may_subscribe(leaf->rules.cover, subject, (Slice){0});
    return true;
}

/* What domains of JetStream keep apart is no violation: the other side tells of it all the same. */
static bool is_of_jetstream(Slice subject) {
    return slice_starts_with(subject, LIT("$JS.")) || bucket_is_domain_subject(subject);
}

static bool has_room_for(const LeafConn *leaf, Slice key) {
    if (leaf->subs.len - leaf->implied_subs < leaf_max_subs(leaf))
        return true;
    const LeafSub *sub = map_get(&leaf->subs, key);
    return sub && !sub->is_implied;
}

static void refuse(LeafConn *leaf, Slice subject) {
    leaf->reconnect_delay_ns = LEAF_LONG_DELAY_NS;
    LEAF_LOG(leaf, LOG_ERROR, "Subscription Violation on \"%.*s\" - Check other side configuration",
             SLICE_ARG(subject));
    leaf_send_violation(leaf, "Subscription", subject);
    leaf_close(leaf, "Protocol Violation", NULL);
}

static LeafSub *add(LeafConn *leaf, const LeafOp *op, Slice key, bool may_match) {
    LeafSub *sub = mem_zalloc(sizeof *sub + key.len);
    sub->subject_len = (uint16_t)op->subject.len;
    sub->key_len = (uint16_t)key.len;
    memcpy(sub->key, key.ptr, key.len);
    (void)map_put(&leaf->subs, slice_from(sub->key, sub->key_len), sub);
    leaf->loop_subjects += slice_starts_with(op->subject, LEAF_LOOP_PREFIX) &&
                           !slice_starts_with(op->subject, LEAF_MARKER_PREFIX);
    Account *account = leaf->account->account;
    if (may_match && op->queue.len)
        sub->sub =
            sub_add_group(account, &leaf->port, op->subject, op->queue, (Slice){0}, op->members);
    else if (may_match)
        sub->sub = sub_add(account, &leaf->port, op->subject, (Slice){0}, (Slice){0}, false);
    else
        (void)map_put(&leaf->barred, slice_from(sub->key, sub->key_len), sub);
    return sub;
}

void leaf_on_sub(LeafConn *leaf, const LeafOp *op) {
    bool may_match;
    Buf room = {0};
    Slice key = key_of(op->subject, op->queue, &room);
    if (key.len > LEAF_SUB_BYTES_MAX || !subject_is_valid(op->subject)) {
        LEAF_LOG(leaf, LOG_ERROR, "Could not insert subscription: invalid subject");
        leaf_send_error(leaf, "Invalid Subscription");
    } else if (slice_equal(op->subject, leaf_loop_subject(leaf->account))) {
        leaf_handle_loop(leaf, true);
    } else if (!has_room_for(leaf, key)) {
        LEAF_LOG(leaf, LOG_ERROR, "maximum subscriptions exceeded");
        leaf_send_error(leaf, "maximum subscriptions exceeded");
    } else if (!is_permitted(leaf, op->subject, &may_match) && !is_of_jetstream(op->subject)) {
        refuse(leaf, op->subject);
    } else if (!leaf_follow_marker(leaf, op->subject)) {
        uint32_t members = op->queue.len ? op->members : 1;
        LeafSub *sub = map_get(&leaf->subs, key);
        uint32_t before = sub ? sub->members : 0;
        if (!sub)
            sub = add(leaf, op, key, may_match);
        else if (sub->sub && op->queue.len)
            sub_set_members(sub->sub, members);
        leaf->implied_subs -= sub->is_implied;
        sub->is_implied = false;
        sub->members = members;
        if (sub->sub && before != members)
            leaf_tell_change(leaf, op->subject, op->queue, before, members);
    }
    buf_done(&room);
}

/* A server with further links also unsubscribes when it loses one of them. Each server behind it
 * shows by its subject for loop detection. */
static bool may_have_lost_link(const LeafConn *leaf) {
    return leaf->loop_subjects > 1 || (leaf->is_spoke && leaf->cluster.len);
}

/* Others hear of it when it is gone. */
static void drop(LeafConn *leaf, Map *subs, LeafSub *sub, bool is_lost) {
    (void)map_remove(subs, slice_from(sub->key, sub->key_len));
    leaf->implied_subs -= sub->is_implied;
    if (sub->sub) {
        (is_lost ? sub_remove_lost : sub_remove)(sub->sub);
        leaf_tell_change(leaf, leaf_sub_subject(sub), leaf_sub_queue(sub), sub->members, 0);
    } else {
        (void)map_remove(&leaf->barred, slice_from(sub->key, sub->key_len));
        worker_spend(leaf->port.home, WORKER_BUDGET / LEAF_SUBS_PER_TURN); /* as the bus would */
    }
    mem_free(sub);
}

void leaf_on_unsub(LeafConn *leaf, const LeafOp *op) {
    LeafSub *sub = leaf_find_sub(leaf, op->subject, op->queue);
    if (sub)
        drop(leaf, &leaf->subs, sub, may_have_lost_link(leaf));
}

void leaf_imply_sub(LeafConn *leaf, Slice subject) {
    if (map_get(&leaf->subs, subject))
        return;
    LeafSub *sub = add(leaf, &(LeafOp){.subject = subject}, subject, true);
    sub->members = 1;
    sub->is_implied = true;
    leaf->implied_subs++;
    leaf_tell_change(leaf, subject, (Slice){0}, 0, 1);
}

void leaf_drop_implied_sub(LeafConn *leaf, Slice subject) {
    LeafSub *sub = map_get(&leaf->subs, subject);
    if (sub && sub->is_implied)
        drop(leaf, &leaf->subs, sub, false);
}

typedef struct LeafLeave {
    Chore chore; /* first */
    LeafConn *leaf;
    Map subs;
    size_t at;
    bool owns_leaf;
} LeafLeave;

/* Drops up to a turn's worth from *at on. True: none is left. */
static bool drop_some(LeafConn *leaf, Map *subs, size_t *at) {
    Slice key;
    void *sub;
    for (unsigned i = 0; i < LEAF_SUBS_PER_TURN && map_next(subs, at, &key, &sub); i++)
        drop(leaf, subs, sub, true);
    return subs->len == 0;
}

void leaf_remove_some_subs(LeafConn *leaf) {
    (void)drop_some(leaf, &leaf->subs, &(size_t){0});
}

/* Every worker learns of each removal, and would take all that has piled up in one turn. */
static bool leave_step(Chore *chore) {
    LeafLeave *leave = (LeafLeave *)chore;
    return !bus_has_worker_behind(leave->leaf->port.home->bus) &&
           drop_some(leave->leaf, &leave->subs, &leave->at);
}

static void leave_end(Chore *chore) {
    LeafLeave *leave = (LeafLeave *)chore;
    Slice key;
    void *sub;
    while (map_next(&leave->subs, &leave->at, &key, &sub))
        mem_free(sub); /* the bus frees its own */
    map_done(&leave->subs);
    leave->leaf->leave = NULL;
    if (leave->owns_leaf)
        leaf_free(leave->leaf);
    mem_free(leave);
}

void leaf_remove_subs(LeafConn *leaf) {
    map_done(&leaf->barred);
    /* However much the turn has done: messages for queue members that are left are lost. */
    if (leaf->subs.len <= LEAF_SUBS_PER_TURN) {
        leaf_remove_some_subs(leaf);
        map_done(&leaf->subs);
        return;
    }
    leaf->leave = mem_alloc(sizeof *leaf->leave);
    *leaf->leave = (LeafLeave){.chore = {.owner = leaf->leafnodes,
                                         .step = leave_step,
                                         .end = leave_end,
                                         .spends_budget = true},
                               .leaf = leaf,
                               .subs = leaf->subs};
    leaf->subs = (Map){0};
    chore_begin(leaf->port.home, &leaf->leave->chore);
}

void leaf_free_when_left(LeafConn *leaf) {
    if (leaf->leave)
        leaf->leave->owns_leaf = true;
    else
        leaf_free(leaf);
}
