#include "cluster_redis_keys.h"

#include <stdio.h>

#include "cluster_world.h"

enum {
    USES_MAX = DATABASE_KEYS * HISTORY_OPS_MAX,
    REQUEST_OPS_MAX = 12,
    AUDIT_OPS = 4 * SERVERS_MAX,
    TOKEN_BYTES = 5,
    PADDING_BYTES = 3000,
    CLOCK_ERROR_MS = 400, /* The servers' clocks differ, and run at different rates. */
};

static History histories[DATABASE_KEYS];
static KeyUse uses[USES_MAX]; /* by token, from 1 on */
static unsigned use_count = NO_OBJECT + 1, losses;

const char *key_name(Key key) {
    static const char *const names[DATABASE_KEYS] = {"first", "second", "expiring", "counter",
                                                     "list",  "left",   "right"};
    static char texts[DATABASE_KEYS][32];

    (void)snprintf(texts[key], sizeof texts[key], "%s%u", names[key], losses);
    return texts[key];
}

bool keys_have_room(void) {
    for (Key key = 0; key < DATABASE_KEYS; key++)
        if (histories[key].len + REQUEST_OPS_MAX + AUDIT_OPS > HISTORY_OPS_MAX)
            return false;
    return true;
}

static bool has_tokens(Key key) {
    return key <= KEY_EXPIRING;
}

/* ---- requests ---- */

static HistoryOp *add_op(Key key, HistoryOp op) {
    History *history = &histories[key];

    ASSERT(history->len < HISTORY_OPS_MAX);
    history->ops[history->len] = op;
    return &history->ops[history->len++];
}

KeyUse *use_begin(Key key, Action action) {
    ASSERT(use_count < USES_MAX);
    const unsigned token = use_count++;
    const bool sets = action == ACTION_SET || action == ACTION_SWAP || action == ACTION_CREATE;
    const bool keeps = action == ACTION_GET || action == ACTION_REWRITE;
    HistoryOp *op = add_op(key, (HistoryOp){history_now(), NEVER_ANSWERED,
                                            action == ACTION_CREATE ? NEEDS_VALUE : NEEDS_NOTHING,
                                            .effect = keeps ? WRITES_NOTHING : MAY_WRITE_IN_TIME,
                                            .written = sets ? token : NO_OBJECT,
                                            .adds = action == ACTION_ADD, .request = token});

    seed_tell("u%u: action %d on %s\n", token, action, key_name(key));
    uses[token] = (KeyUse){key, action, token, .op = op, .begin_ms = world.now_ms};
    return &uses[token];
}

void use_expect(KeyUse *use, unsigned value) {
    use->op->need = NEEDS_VALUE;
    use->op->needed = value;
    if (!has_tokens(use->key))
        use->op->written = value + 1;
}

/* The expiry is a delete of that value, which begins when it may be due. */
void use_expire_after(KeyUse *use, uint64_t ttl_ms) {
    use->ttl_ms = ttl_ms;
    use->expiry = add_op(use->key, (HistoryOp){NEVER_ANSWERED, NEVER_ANSWERED, NEEDS_VALUE,
                                               use->token, MAY_WRITE_IN_TIME});
}

/* Some values are large enough for a blob, and to fill a bucket. */
void use_write_value(const KeyUse *use, Buf *out) {
    if (!has_tokens(use->key) && use->key != KEY_LIST) {
        buf_append_u64(out, use->op->written);
        return;
    }
    buf_printf(out, "%0*u,", TOKEN_BYTES - 1, use->token);
    if (has_tokens(use->key) && use->token % 5 == 0)
        buf_printf(out, "%0*u", PADDING_BYTES, use->token);
}

/* ---- values ---- */

static unsigned parse_number(const KeyUse *use, Slice text) {
    uint64_t number;

    if (slice_parse_u64(text, &number) != OK || number >= TOKEN_BYTES * USES_MAX)
        seed_fail("u%u gets \"%.*s\"", use->token, SLICE_ARG(slice_first(text, 60)));
    return (unsigned)number;
}

/* The value begins with a token. */
static KeyUse *writer_of(const KeyUse *reader, Slice value) {
    const unsigned token = parse_number(reader, slice_first(value, TOKEN_BYTES - 1));

    if (token == NO_OBJECT || token >= use_count || uses[token].key != reader->key)
        seed_fail("u%u finds a value that nobody has written there", reader->token);
    if (uses[token].is_refused)
        seed_fail("u%u finds the value of u%u, which was refused", reader->token, token);
    return &uses[token];
}

/* head is 0 if it is not known. A token that was appended twice has two places, or two heads. */
static void note_place(KeyUse *append, unsigned place, unsigned head) {
    if ((append->place && append->place != place) || (head && append->head && append->head != head))
        seed_fail("the token of u%u is in two places of the list", append->token);
    append->place = place;
    append->head = head ? head : append->head;
}

static unsigned parse_list(const KeyUse *reader, Slice list) {
    const unsigned head = writer_of(reader, list)->token;
    unsigned count = 0;

    for (; list.len; list = slice_from_at(list, TOKEN_BYTES))
        note_place(writer_of(reader, list), ++count, head);
    return count;
}

static unsigned parse_token(const KeyUse *reader, Slice value) {
    const KeyUse *writer = writer_of(reader, value);
    Buf written = {0};

    use_write_value(writer, &written);
    if (!slice_equal(value, buf_slice(&written)))
        seed_fail("u%u reads wrong bytes", reader->token);
    buf_done(&written);
    if (writer->expiry && writer->answer_ms && !world.has_clock_steps &&
        reader->begin_ms > writer->answer_ms + writer->ttl_ms + CLOCK_ERROR_MS)
        seed_fail("u%u finds the value of u%u after its expiry", reader->token, writer->token);
    return writer->token;
}

static unsigned parse_value(const KeyUse *reader, Slice value) {
    if (slice_equal(value, LIT("nil")))
        return NO_OBJECT;
    if (reader->key == KEY_LIST)
        return parse_list(reader, value);
    return has_tokens(reader->key) ? parse_token(reader, value) : parse_number(reader, value);
}

/* ---- answers ---- */

static void end(KeyUse *use) {
    for (KeyUse *other = uses; other < uses + use_count; other++)
        if (other->expiry && other->expiry->begin == NEVER_ANSWERED &&
            world.now_ms + CLOCK_ERROR_MS >= other->begin_ms + other->ttl_ms)
            other->expiry->begin = history_now();
    use->op->end = history_now();
}

static void note_found(KeyUse *use, unsigned value) {
    use->op->need = NEEDS_VALUE;
    use->op->needed = use->found = value;
}

static void note_presence(KeyUse *use, bool is_present) {
    use->op->need = is_present ? NEEDS_OTHER : NEEDS_VALUE;
    if (is_present == (use->action == ACTION_CREATE))
        use->op->effect = WRITES_NOTHING;
}

static void note_sum(KeyUse *use, unsigned sum) {
    const unsigned step = use->key == KEY_LIST ? TOKEN_BYTES : 1;

    if (sum == 0 || sum % step)
        seed_fail("u%u gets the sum %u", use->token, sum);
    note_found(use, sum / step - 1);
    if (use->key == KEY_LIST)
        note_place(use, sum / step, 0);
}

/* The clock of the next leader may be behind, so a value that has just expired may return if the
 * log has refused its delete. */
static bool may_meet_expiry(const KeyUse *use) {
    for (const KeyUse *set = uses; use->key == KEY_EXPIRING && set < uses + use_count; set++)
        if (set != use && set->expiry && set->expiry->begin != NEVER_ANSWERED &&
            set->op->effect != WRITES_NOTHING &&
            (!set->answer_ms || use->begin_ms <= set->answer_ms + set->ttl_ms + CLOCK_ERROR_MS))
            return true;
    return false;
}

static void doubt_absence(const KeyUse *use) {
    HistoryOp *op = use->op;

    if (op->need == NEEDS_VALUE && op->needed == NO_OBJECT && op->written == NO_OBJECT &&
        may_meet_expiry(use)) {
        op->need = NEEDS_NOTHING;
        op->effect = WRITES_NOTHING;
    }
}

void use_note_reply(KeyUse *use, Slice reply, const KeyUse *earlier) {
    const Action action = use->action;

    end(use);
    use->answer_ms = world.now_ms;
    use->op->follows = earlier ? earlier->op : NULL;
    if (use->op->effect == MAY_WRITE_IN_TIME)
        use->op->effect = WRITES;
    if (action == ACTION_GET || action == ACTION_SWAP || action == ACTION_TAKE)
        note_found(use, parse_value(use, reply));
    else if (action == ACTION_ADD)
        note_sum(use, parse_number(use, reply));
    else if (action == ACTION_REWRITE || action == ACTION_DELETE)
        note_presence(use, parse_number(use, reply) > 0);
    else if (action == ACTION_CREATE)
        note_presence(use, slice_equal(reply, LIT("nil")));
    else if (!slice_equal(reply, LIT("OK")))
        seed_fail("u%u gets \"%.*s\"", use->token, SLICE_ARG(reply));
    doubt_absence(use);
}

void use_note_refusal(KeyUse *use) {
    end(use);
    use->is_refused = true;
    use->op->need = NEEDS_NOTHING;
    use->op->effect = WRITES_NOTHING;
    if (use->place)
        seed_fail("u%u is refused, and its token is in the list", use->token);
}

void use_note_abort(KeyUse *use, const KeyUse *watch) {
    use_note_refusal(use);
    use->watch = watch;
}

void use_note_loss(KeyUse *use) {
    end(use);
    use->answer_ms = world.now_ms;
}

void use_begin_again(KeyUse *use) {
    use->op->begin = history_now();
}

/* ---- the audit ---- */

static bool may_have_changed(const KeyUse *watch, uint64_t until) {
    for (const KeyUse *use = uses + 1; use < uses + use_count; use++)
        if (use->key == watch->key && use->op->begin < until &&
            (use->op->effect != WRITES_NOTHING || use->action == ACTION_REWRITE) &&
            use->op->end > watch->op->begin)
            return true;
    return watch->found == NO_OBJECT; /* Its marker may have expired. */
}

/* A value that has expired by one clock is there again if that clock is set back. */
void keys_audit(void) {
    for (Key key = 0; key < DATABASE_KEYS; key++) {
        const HistoryOp *op = key == KEY_EXPIRING && world.has_clock_steps
                                  ? NULL
                                  : history_find_violation(&histories[key]);
        if (op)
            seed_fail("%s is not linearizable: nothing explains the answer to u%u", key_name(key),
                      op->request);
    }
    for (const KeyUse *use = uses; use < uses + use_count; use++)
        if (use->watch && !may_have_changed(use->watch, use->op->end))
            seed_fail("the EXEC of u%u is aborted, though nobody has written", use->token);
}

/* A purge of the whole bucket that is still on its way meets the new keys too. */
void keys_forget(void) {
    unsigned purges = 0;

    for (const KeyUse *use = uses; use < uses + use_count; use++)
        purges += use->key == KEY_LEFT && use->action == ACTION_PURGE;
    losses++;
    use_count = NO_OBJECT + 1;
    memset(histories, 0, sizeof histories);
    for (unsigned i = 0; i < purges * DATABASE_KEYS; i++)
        (void)use_begin(i % DATABASE_KEYS, ACTION_PURGE);
}
