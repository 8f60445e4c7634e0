#include "catalog/keys/key_users.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "catalog/route/remote_ask.h"
#include "proto/json_members.h"

typedef struct Count {
    uint64_t connections, with_old_secret;
    char name[];
} Count;

struct KeyCounts {
    Map by_name; /* -> Count, owned */
};

bool key_users_have(const JetStream *js, Slice name) {
    const KeyUsers *users = js->options->key_users;
    return users && users->has_login(js->home, name);
}

void key_counts_add(KeyCounts *counts, Slice name, uint64_t connections, uint64_t with_old_secret) {
    Count *count = map_get(&counts->by_name, name);

    if (!count) {
        count = mem_zalloc(sizeof *count + name.len + 1);
        (void)bytes_put(count->name, name);
        (void)map_put(&counts->by_name, slice_from(count->name, name.len), count);
    }
    count->connections += connections;
    count->with_old_secret += with_old_secret;
}

/* ---- on each server ---- */

/* Visits the workers from the last one down to the catalog's. */
typedef struct Visit {
    Mail mail;
    KeyCounts counts;
    Buf asker; /* empty: this server */
    uint64_t ask_id;
} Visit;

static void send_counts(const JetStream *js, const Visit *visit) {
    Buf answer = {0};
    Slice name;
    void *value;

    bytes_append_u64(&answer, visit->ask_id);
    for (size_t at = 0; map_next(&visit->counts.by_name, &at, &name, &value);) {
        const Count *count = value;
        if (count->connections == 0 || !map_get(&js->catalog->keys.by_name, name))
            continue;
        bytes_append_u32(&answer, (uint32_t)count->connections);
        bytes_append_u32(&answer, (uint32_t)count->with_old_secret);
        bytes_append_u32(&answer, (uint32_t)name.len);
        buf_append(&answer, name);
    }
    if (visit->asker.len)
        js->remote_ops->tell(js->remote_ops->cookie, buf_slice(&visit->asker), CATALOG_ANSWER,
                             buf_slice(&answer));
    else
        remote_ask_on_answer(js->catalog, (Slice){0}, visit->ask_id,
                             slice_from_at(buf_slice(&answer), sizeof visit->ask_id));
    buf_done(&answer);
}

static void on_visit(Worker *here, Mail *mail) {
    Visit *visit = CONTAINER_OF(mail, Visit, mail);
    const JetStream *js = here->jetstream;

    if (js && js->options->key_users)
        js->options->key_users->count(here, &visit->counts);
    if (js && here->index > 0) {
        worker_post(here, here->all[here->index - 1], mail);
        return;
    }
    if (js)
        send_counts(js, visit);
    map_done_with_values(&visit->counts.by_name);
    buf_done(&visit->asker);
    mem_free(visit);
}

void key_users_on_question(Catalog *catalog, Slice server, Slice body) {
    Worker *home = catalog->js->home;

    if (body.len != sizeof(uint64_t))
        return;
    Visit *visit = mem_alloc(sizeof *visit);
    *visit = (Visit){.mail.arrive = on_visit, .ask_id = bytes_get_u64(body.ptr)};
    buf_append(&visit->asker, server);
    worker_post(home, home->all[home->count - 1], &visit->mail);
}

/* ---- on the server that is asked ---- */

typedef struct Sum {
    RemoteAsk ask;
    ApiCall *call;
    KeyCounts counts;
} Sum;

static bool on_answer(RemoteAsk *ask, const RemoteServer *from, Slice answer) {
    Sum *sum = CONTAINER_OF(ask, Sum, ask);
    uint32_t connections, with_old_secret, len;

    while (answer.len) {
        if (!bytes_cut_u32(&answer, &connections) || !bytes_cut_u32(&answer, &with_old_secret) ||
            !bytes_cut_u32(&answer, &len) || len > answer.len)
            return false;
        key_counts_add(&sum->counts, slice_first(answer, len), connections, with_old_secret);
        answer = slice_from_at(answer, len);
    }
    return true;
}

static void on_end(RemoteAsk *ask) {
    Sum *sum = CONTAINER_OF(ask, Sum, ask);
    Slice *silent = arena_alloc(api_arena(sum->call), (ask->waiting + 1) * sizeof *silent), name;
    void *value;
    Buf out;

    for (size_t i = 0; i < ask->waiting; i++)
        silent[i] = ask->servers.at[i] ? remote_server_name(ask->servers.at[i])
                                       : sum->call->js->options->server_name;
    api_begin(sum->call, &out);
    json_add_list(&out, "unreached", silent, ask->waiting);
    buf_append_lit(&out, ",\"keys\":{");
    for (size_t at = 0; map_next(&sum->counts.by_name, &at, &name, &value);) {
        const Count *count = value;
        json_add_name(&out, count->name);
        buf_append_char(&out, '{');
        json_add_u64(&out, "connections", count->connections);
        json_add_u64(&out, "old_secret_connections", count->with_old_secret);
        buf_append_char(&out, '}');
    }
    buf_append_char(&out, '}');
    api_finish(sum->call, &out);
    map_done_with_values(&sum->counts.by_name);
    mem_free(sum);
}

void key_users_answer(ApiCall *call) {
    const JetStream *js = call->js;
    const Members *members = js->catalog->members;
    const Member *member;
    Sum *sum = mem_alloc(sizeof *sum);

    *sum = (Sum){.ask = {.answer = on_answer, .end = on_end}, .call = call};
    remote_ask_add(&sum->ask, NULL);
    for (size_t i = 0; members && (member = members_at(members, i)) != NULL; i++)
        if (member->server->number != members_own_number(members) && !member_is_gone(member))
            remote_ask_add(&sum->ask, member->server);
    const uint64_t id = remote_ask_await(&sum->ask, js->catalog, REMOTE_ASK_WAIT_NS);
    const Slice question = slice_from(&id, sizeof id);
    if (sum->ask.servers.len > 1)
        js->remote_ops->tell(js->remote_ops->cookie, (Slice){0}, CATALOG_ASK_KEY_USERS, question);
    key_users_on_question(js->catalog, (Slice){0}, question);
}
