/* SUB and UNSUB. */
#include "base/log.h"
#include "bus/denials.h"
#include "front/client/client_private.h"
#include "front/client/key/key_login.h"
#include "io/memory_use.h"
#include "journal/memory_budget.h"
#include "proto/grants/key_grants.h"
#include "proto/subject.h"

/* The queue group in which servers answer. */
static const Slice servers_queue = LIT("_sys_");

static bool is_own_inbox(const Client *client, Slice subject) {
    return client->user->key && !client->dialect &&
           key_rights_own_inbox(client->user->key->rights, subject);
}

bool client_is_permitted(const Client *client, Slice subject, Slice queue) {
    const Permissions *permissions = client->user->permissions;
    return !slice_equal(queue, servers_queue) &&
           (!permissions || is_own_inbox(client, subject) ||
            permissions_may_subscribe(permissions, subject, queue));
}

Shared *client_denials(const Client *client) {
    const Permissions *permissions = client->user->permissions;
    return permissions ? permissions_denials(permissions) : NULL;
}

void client_take_denials(Client *client) {
    Shared *denials = client_denials(client);
    if (denials_equal(denials, client->port.denials))
        return;
    shared_unref(client->port.denials);
    client->port.denials = denials ? shared_ref(denials) : NULL;
}

static void refuse(Client *client, const NatsOp *op) {
    const char *lack = key_login_lack(client, KEY_GRANT_SUB, op->subject);
    key_login_note_refused_sub(client);
    if (op->queue.len) {
        CLIENT_LOG(client, LOG_ERROR,
                   "Subscription Violation - Subject \"%.*s\", Queue: \"%.*s\", SID %.*s%s",
                   SLICE_ARG(op->subject), SLICE_ARG(op->queue), SLICE_ARG(op->sid), lack);
        client_send_error(client, "Permissions Violation for Subscription to %s using queue %s",
                          client_quote(client, op->subject), client_quote(client, op->queue));
        return;
    }
    CLIENT_LOG(client, LOG_ERROR, "Subscription Violation - Subject \"%.*s\", SID %.*s%s",
               SLICE_ARG(op->subject), SLICE_ARG(op->sid), lack);
    client_send_error(client, "Permissions Violation for Subscription to %s",
                      client_quote(client, op->subject));
}

static bool has_too_many_tokens(const Client *client, Slice subject) {
    unsigned max = client->clients->options->max_sub_tokens;
    return max && subject_token_count(subject) > max;
}

static bool fits(const NatsOp *op, Slice subject) {
    return subject.len <= UINT16_MAX && op->queue.len <= UINT16_MAX && op->sid.len <= UINT16_MAX &&
           subject_is_valid(op->subject);
}

bool client_may_subscribe(const Client *client, Slice subject) {
    return !has_too_many_tokens(client, subject) &&
           client_is_permitted(client, subject, (Slice){0});
}

Sub *client_add_sub(Client *client, Slice subject, Slice queue, Slice sid) {
    if (client->subs.len == 0)
        client_take_denials(client);
    Sub *sub = sub_add(client->account, &client->port, subject, queue, sid, false);
    if (client->recheck && !denials_equal(client_denials(client), client->port.denials))
        sub_lift_denials(sub); /* the recheck may have passed its place */
    sub_table_add(&client->subs, sub);
    client->had_queue |= queue.len > 0;
    client->clients->stats.subscriptions++;
    return sub;
}

/* Libraries bind to a push consumer by reading its info and subscribing to its deliver subject. */
static void warn_of_foreign_inbox(Client *client, Slice subject) {
    const ForeignInbox *foreign = &client->user->key->foreign;
    if (!slice_equal(subject, buf_slice(&foreign->inbox)))
        return;
    const char *stream = client_quote(client, buf_slice(&foreign->stream)),
               *consumer = client_quote(client, buf_slice(&foreign->consumer));
    CLIENT_LOG(client, LOG_WARN,
               "The push consumer %s of stream %s delivers to %s, an inbox of another login, so "
               "this key gets nothing from it. Stop its clients, and run with this key: "
               "nats consumer edit %s %s --target _INBOX.%s",
               consumer, stream, client_quote(client, subject), stream, consumer, consumer);
}

/* It asks once for each step. So even a server without memory lets an operator's tools subscribe.
 */
bool client_lacks_memory_for_sub(const Client *client) {
    enum { SUBSCRIPTIONS_PER_STEP = 64 };
    if (client->subs.len == 0 || client->subs.len % SUBSCRIPTIONS_PER_STEP != 0)
        return false;
    const MemoryUse use = memory_use();
    return use.size > memory_budget(use.limit).last + use.cache_bytes;
}

void client_subscribe(Client *client, const NatsOp *op) {
    if (has_too_many_tokens(client, op->subject)) {
        client_send_error(client, "Permissions Violation for Subscription to %s, too many tokens",
                          client_quote(client, op->subject));
        return;
    }
    const KeyLogin *key = client->user->key;
    const Slice subject =
        key ? key_rights_move_inbox(key->rights, op->subject, client->port.home->turn)
            : op->subject;
    if (!client_is_permitted(client, subject, op->queue)) {
        refuse(client, op);
        return;
    }
    const bool is_at_max = client->subs.len >= client->subs_max;
    if (is_at_max || client_lacks_memory_for_sub(client)) {
        CLIENT_LOG(client, LOG_ERROR, "maximum subscriptions exceeded%s",
                   is_at_max ? "" : ": the server's memory is full");
        client_send_error(client, "maximum subscriptions exceeded");
        return;
    }
    if (!sub_table_get(&client->subs, op->sid)) {
        if (!fits(op, subject)) {
            client_send_error(client, "Invalid Subject");
            return;
        }
        Sub *sub = client_add_sub(client, subject, op->queue, op->sid);
        if (key) {
            sub->cookie = subject.ptr == op->subject.ptr ? SUB_OF_KEY : SUB_OF_MOVED_INBOX;
            warn_of_foreign_inbox(client, op->subject);
        }
    }
    if (client->is_verbose)
        client_send_ok(client);
}

void client_remove_sub(Client *client, Sub *sub) {
    if (log_wants(LOG_TRACE_LEVEL))
        client_trace_delsub(client, sub);
    sub_table_remove(&client->subs, sub);
    client->clients->stats.subscriptions--;
    sub_remove(sub);
}

void client_remove_subs(Client *client) {
    Sub *sub;
    uint32_t at = 0;

    if (client->subs.len == 0)
        return;
    while ((sub = sub_table_next(&client->subs, &at))) {
        if (log_wants(LOG_TRACE_LEVEL))
            client_trace_delsub(client, sub);
        sub_remove(sub);
    }
    client->clients->stats.subscriptions -= client->subs.len;
    sub_table_done(&client->subs);
}

typedef VEC(Sub *) Members;

static void note_if_member(void *cookie, const Sub *sub) {
    if (sub->queue_len)
        vec_push((Members *)cookie, (Sub *)sub);
}

void client_remove_queue_members(Client *client) {
    Members members = {0};
    SubSweep sweep = {0};

    while (client->had_queue && members.len < CLIENT_SUBS_PER_TURN)
        if (sub_table_sweep_part(&client->subs, &sweep, note_if_member, &members))
            client->had_queue = false;
    for (size_t i = 0; i < members.len; i++)
        client_remove_sub(client, members.at[i]);
    vec_done(&members);
}

void client_unsubscribe(Client *client, const NatsOp *op) {
    Sub *sub = sub_table_get(&client->subs, op->sid);
    if (sub) {
        if (op->max > sub->delivered)
            sub->max = op->max;
        else
            client_remove_sub(client, sub);
    }
    if (client->is_verbose)
        client_send_ok(client);
}
