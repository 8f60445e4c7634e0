#include "catalog/keys/revocation.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "catalog/keys/catalog_keys.h"
#include "catalog/keys/key_cache.h"
#include "catalog/route/remote_ask.h"
#include "io/round.h"
#include "proto/json_members.h"

/* The margin allows for clocks that run at different rates. */
#define LEASE_WAIT_NS (KEY_LEASE_NS + KEY_LEASE_NS / 10)

typedef struct Revocation {
    Round round;
    RemoteAsk ask;
    ApiCall *call;
    Buf answer;
    int64_t created_ns; /* of the key */
} Revocation;

typedef struct Question {
    Wait wait;
    Round round;
    Worker *home;
    Buf server, answer;
} Question;

/* A store that has replaced another under its name cannot answer for that one. */
static bool on_answer(RemoteAsk *ask, const RemoteServer *from, Slice answer) {
    uint32_t number;
    return bytes_cut_u32(&answer, &number) && number == from->number;
}

static void on_end(RemoteAsk *ask) {
    Revocation *revocation = CONTAINER_OF(ask, Revocation, ask);
    const size_t count = ask->waiting;
    Slice *names = arena_alloc(api_arena(revocation->call), (count + 1) * sizeof *names);
    const KeyCache *keys = revocation->call->js->keys;
    Slice *removed = arena_alloc(api_arena(revocation->call), (count + 1) * sizeof *removed);
    size_t removed_count = 0;
    bool is_enforced = true;

    for (size_t i = 0; i < count; i++) {
        names[i] = remote_server_name(ask->servers.at[i]);
        const Member *member =
            members_find(revocation->call->js->catalog->members, ask->servers.at[i]->number);
        const bool lease_holds = key_cache_lease_holds(keys, ask->servers.at[i]->number);
        is_enforced &= lease_holds;
        if (!lease_holds && member && member->removed_unaware_ns)
            removed[removed_count++] = names[i];
    }
    if (removed_count)
        json_add_list(&revocation->answer, "removed", removed, removed_count);
    json_add_list(&revocation->answer, "unconfirmed", names, count);
    json_add_bool(&revocation->answer, "enforced", is_enforced);
    api_finish(revocation->call, &revocation->answer);
    mem_free(revocation);
}

/* A server that was removed a moment ago may still have a lease. One that a forced failover has
 * given up, or that was removed while it was silent, may only be cut off, and with
 * keys_without_quorum it needs no lease. */
static bool may_accept_key(const JetStream *js, const Member *member, int64_t created_ns) {
    const uint64_t reported_ns = atomic_count_get(&member->server->reported_ns);

    if (!member_is_gone(member) ||
        (reported_ns && js->home->now_ns < reported_ns + 2 * KEY_LEASE_NS))
        return true;
    if (members_may_be_unaware(js->catalog->members, member))
        return created_ns < member->removed_unaware_ns;
    return member->state == MEMBER_LOST &&
           !key_cache_lease_holds(js->keys, member->server->number) &&
           !key_cache_has_missed(js->keys, member_replica(member), created_ns);
}

static void ask_members(Round *round) {
    Revocation *revocation = CONTAINER_OF(round, Revocation, round);
    const JetStream *js = revocation->call->js;
    const Members *members = js->catalog->members;
    const Member *member;

    for (size_t i = 0; members && (member = members_at(members, i)) != NULL; i++)
        if (member->server->number != members_own_number(members) &&
            may_accept_key(js, member, revocation->created_ns))
            remote_ask_add(&revocation->ask, member->server);
    const size_t count = revocation->ask.servers.len;
    const uint64_t id = remote_ask_await(&revocation->ask, js->catalog, LEASE_WAIT_NS);
    if (count > 0)
        js->remote_ops->tell(js->remote_ops->cookie, (Slice){0}, CATALOG_ASK_KEYS,
                             slice_from(&id, sizeof id));
}

bool revocation_would_miss(const Catalog *catalog, uint32_t server) {
    const Member *member = members_find(catalog->members, server);

    return member && !member_is_gone(member) && catalog_key_count(catalog) > 0 &&
           !catalog_is_online(catalog, server) && !key_cache_lease_holds(catalog->js->keys, server);
}

void revocation_note_creation(const Catalog *catalog, int64_t created_ns) {
    const Member *member;

    for (size_t i = 0; catalog->members && (member = members_at(catalog->members, i)); i++)
        if (member->state == MEMBER_LOST)
            key_cache_note_missed(catalog->js->keys, member_replica(member), created_ns);
}

void revocation_finish(ApiCall *call, Buf answer, int64_t created_ns) {
    Revocation *revocation = mem_alloc(sizeof *revocation);

    *revocation = (Revocation){.ask = {.answer = on_answer, .end = on_end},
                               .call = call,
                               .answer = answer,
                               .created_ns = created_ns};
    round_begin(&revocation->round, call->home, ask_members);
}

/* ---- on the other servers ---- */

static void question_free(Question *question) {
    buf_done(&question->server);
    buf_done(&question->answer);
    mem_free(question);
}

static void send_answer(Round *round) {
    Question *question = CONTAINER_OF(round, Question, round);
    const JetStream *js = question->home->jetstream;

    if (js)
        js->remote_ops->tell(js->remote_ops->cookie, buf_slice(&question->server), CATALOG_ANSWER,
                             buf_slice(&question->answer));
    question_free(question);
}

static void on_confirmed(Wait *wait, WaitEnd end) {
    Question *question = CONTAINER_OF(wait, Question, wait);

    if (end == WAIT_READY)
        round_begin(&question->round, question->home, send_answer);
    else
        question_free(question);
}

void revocation_on_question(Catalog *catalog, Slice server, Slice body) {
    if (!catalog->members || body.len != sizeof(uint64_t))
        return;
    Question *question = mem_alloc(sizeof *question);
    *question = (Question){.wait.done = on_confirmed, .home = catalog->js->home};
    buf_append(&question->server, server);
    buf_append(&question->answer, body);
    bytes_append_u32(&question->answer, members_own_number(catalog->members));
    key_cache_confirm(catalog->js->keys, &question->wait);
}
