#include "stream/call/jetstream_root.h"

#include <string.h>

#include "base/limits.h"
#include "base/mem.h"
#include "stream/call/remote_pulls.h"

enum { KEY_PREFIX_BYTES = sizeof(uint32_t), KEY_BYTES_MAX = KEY_PREFIX_BYTES + LIMIT_NAME_BYTES };

static Slice make_key(const Account *account, Slice name, char *to) {
    uint32_t index = (uint32_t)account_index(account);

    memcpy(to, &index, sizeof index);
    memcpy(to + sizeof index, name.ptr, name.len);
    return slice_from(to, sizeof index + name.len);
}

StreamRef *jetstream_find(JetStream *js, const Account *account, Slice name) {
    char key[KEY_BYTES_MAX];

    ASSERT_HOME(js);
    if (name.len == 0 || name.len > LIMIT_NAME_BYTES)
        return NULL;
    return map_get(&js->directory, make_key(account, name, key));
}

uint8_t jetstream_min_replicas(const JetStream *js, Slice cluster) {
    uint64_t highest =
        slice_equal(cluster, js->options->cluster_name) ? js->options->min_replicas : 0;
    bool has_members = false, is_heard = false;
    uint64_t number;
    void *value;

    for (size_t at = 0; map64_next(&js->servers, &at, &number, &value);) {
        const RemoteServer *server = value;
        const uint64_t reported = atomic_count_get(&server->min_replicas);
        if (atomic_count_get(&server->has_left) ||
            !slice_equal(jetstream_cluster_of(js, (uint32_t)number), cluster))
            continue;
        has_members = true;
        is_heard |= atomic_count_get(&server->reported_ns) != 0;
        highest = reported > highest ? reported : highest;
    }
    /* After a start in a cut, this server's option stands in for that of the other cluster. */
    return has_members && !is_heard ? js->options->min_replicas : (uint8_t)highest;
}

uint8_t jetstream_allowed_level(const JetStreamOptions *options) {
    const uint8_t max = options->max_cluster_level;
    return max && max < OWN_LEVEL ? max : OWN_LEVEL;
}

bool jetstream_has_level(const JetStream *js, unsigned level) {
    uint64_t number;
    void *value;

    for (size_t at = 0; map64_next(&js->servers, &at, &number, &value);) {
        const RemoteServer *server = value;
        if (atomic_count_get(&server->required_level) >= level)
            return true;
        if (level >= COMMITTED_LEVEL_MIN || atomic_count_get(&server->level) < level)
            return false;
    }
    return jetstream_allowed_level(js->options) >= level;
}

void jetstream_write_missing_level(const JetStream *js, unsigned level, Buf *out) {
    Buf names = {0};
    uint64_t number;
    void *value;

    if (jetstream_allowed_level(js->options) < level)
        buf_printf(&names, " %.*s", SLICE_ARG(js->options->server_name));
    for (size_t at = 0; map64_next(&js->servers, &at, &number, &value);) {
        const RemoteServer *server = value;
        if (atomic_count_get(&server->level) < level)
            buf_printf(&names, " %.*s", SLICE_ARG(remote_server_name(server)));
    }
    buf_printf(out, "cluster level %u", level);
    if (names.len)
        buf_printf(out, "; upgrade, or remove max_cluster_level, on:%s", buf_text(&names));
    else
        buf_append_lit(out, ", which the meta leader has yet to commit");
    buf_done(&names);
}

typedef struct PingMail {
    Mail mail;
    uint64_t since_ns;
} PingMail;

static void ping_arrived(Worker *here, Mail *mail) {
    PingMail *ping = CONTAINER_OF(mail, PingMail, mail);
    JetStream *js = here->jetstream;

    if (js && js->ping_hubs && js->hubs_pinged_ns < ping->since_ns) {
        js->hubs_pinged_ns = clock_mono_ns();
        js->ping_hubs(js);
    }
    mem_free(ping);
}

void jetstream_ping_hubs(JetStream *js, uint64_t since_ns) {
    for (unsigned i = 0; js->ping_hubs && i < js->home->count; i++) {
        PingMail *ping = mem_alloc(sizeof *ping);
        *ping = (PingMail){{.arrive = ping_arrived}, since_ns};
        worker_post(js->home, js->home->all[i], &ping->mail);
    }
}

Account *jetstream_enabled_account(const JetStream *js, Slice name) {
    Account *account = bus_account_by_name(js->home->bus, name);
    return account && js->options->account_is_enabled[account_index(account)] ? account : NULL;
}

void jetstream_add_ref(JetStream *js, Account *account, Slice name, uint32_t group,
                       const RemoteServer *remote) {
    ASSERT_HOME(js);
    ASSERT(name.len > 0 && name.len <= LIMIT_NAME_BYTES && !jetstream_find(js, account, name));
    StreamRef *ref = mem_alloc(sizeof *ref + KEY_PREFIX_BYTES + name.len);

    *ref = (StreamRef){
        .account = account,
        .group = group,
        .home = remote ? account_home(account) : jetstream_home_of(js->home, group),
        .remote = remote,
        .name_len = (uint16_t)name.len,
    };
    list_init(&ref->lead_waits);
    map_put(&js->directory, make_key(account, name, ref->key), ref);
    if (js->on_ref)
        js->on_ref(js, ref, true);
}

void jetstream_lead_ref(JetStream *js, StreamRef *ref, const RemoteServer *remote, bool is_led) {
    ASSERT_HOME(js);
    const RemoteServer *before = ref->remote;

    ref->remote = remote;
    ref->home = remote ? account_home(ref->account) : jetstream_home_of(js->home, ref->group);
    ref->is_unled = !is_led;
    if (before && before != remote)
        remote_pulls_end(js, ref, before);
    if (is_led)
        waits_end(&ref->lead_waits, WAIT_READY);
}

void jetstream_remove_ref(JetStream *js, Account *account, Slice name) {
    char key[KEY_BYTES_MAX];

    ASSERT_HOME(js);
    StreamRef *ref = map_remove(&js->directory, make_key(account, name, key));
    if (ref && js->on_ref)
        js->on_ref(js, ref, false);
    if (ref) {
        waits_end(&ref->lead_waits, WAIT_GONE);
        remote_pulls_forget(ref);
        mem_free(map64_remove(&js->passed_commits, ref->group));
    }
    mem_free(ref);
}
