#include "front/mqtt/durables.h"

#include "base/log.h"
#include "base/nuid.h"
#include "proto/json_members.h"

static const char *stream_of(const Durable *durable) {
    return durable->sid.len ? MESSAGES_STREAM : RELEASES_STREAM;
}

static void write_config(const MqttSettings *settings, Slice name, Slice filter, Slice inbox,
                         Buf *out) {
    buf_append_char(out, '{');
    json_add_text(out, "durable_name", name);
    json_add_text(out, "deliver_policy", LIT("new"));
    json_add_text(out, "ack_policy", LIT("explicit"));
    json_add_u64(out, "ack_wait", settings->ack_wait_ns);
    json_add_text(out, "filter_subject", filter);
    json_add_text(out, "replay_policy", LIT("instant"));
    json_add_u64(out, "max_ack_pending", settings->max_ack_pending);
    json_add_text(out, "deliver_subject", inbox);
    if (settings->inactive_threshold_ns)
        json_add_u64(out, "inactive_threshold", settings->inactive_threshold_ns);
    json_add_u64(out, "num_replicas", 0);
    json_add_true_if(out, "mem_storage", settings->has_memory_consumers);
    buf_append_char(out, '}');
}

void durables_plan(Session *session, Slice sid, Slice subject) {
    Worker *home = session_worker(session);
    const char *hash = session->hash;
    char unique[NUID_LEN];
    Buf config = {0};

    if (durable_of(session, sid))
        return;
    nuid_write(&home->rand, unique, sizeof unique);
    if (sid.len)
        write_config(session_settings(session),
                     turn_printf(home, "%.*s_%.*s", NAME_HASH_LEN, hash, NUID_LEN, unique),
                     turn_printf(home, MESSAGES_PREFIX "%.*s", SLICE_ARG(subject)),
                     turn_printf(home, MESSAGES_INBOX "%.*s", NUID_LEN, unique), &config);
    else
        write_config(session_settings(session),
                     turn_printf(home, RELEASES_CONSUMER "%.*s", NAME_HASH_LEN, hash),
                     turn_printf(home, RELEASES_PREFIX "%.*s", NAME_HASH_LEN, hash),
                     turn_printf(home, RELEASES_INBOX "%.*s", NAME_HASH_LEN, hash), &config);
    Durable *durable =
        session_record_add_durable(&session->record, sid, buf_slice(&config), home->turn);
    if (durable)
        durable->is_planned = true;
    buf_done(&config);
}

static void on_created(void *cookie, const Answer *answer) {
    Durable *durable = cookie;
    durable->is_planned = false;
    durable->exists = answer->error.len == 0;
    if (answer->code == CODE_NO_STREAM)
        durable->session->broker->has_streams = false;
    if (!durable->exists)
        LOG_ERR("Unable to add JetStream consumer", "for \"%.*s\" of MQTT client \"%.*s\": %.*s",
                SLICE_ARG(durable->sid.len ? durable->sid : LIT("PUBREL")),
                SLICE_ARG(durable->session->id), SLICE_ARG(answer->error));
}

static void create(Session *session, Durable *durable) {
    if (durable->exists)
        return;
    Slice body = turn_printf(session_worker(session), "{\"stream_name\":\"%s\",\"config\":%.*s}",
                             stream_of(durable), SLICE_ARG(durable->config));
    durable->session = session;
    job_call(&session->job, on_created, durable, body, "CONSUMER.DURABLE.CREATE.%s.%.*s",
             stream_of(durable), SLICE_ARG(durable->name));
}

static void on_checked(void *cookie, const Answer *answer) {
    Durable *durable = cookie;
    if (answer->code == CODE_NO_CONSUMER)
        create(durable->session, durable);
    else
        on_created(durable, answer);
}

static void check(Session *session, Durable *durable) {
    durable->session = session;
    job_call(&session->job, on_checked, durable, (Slice){0}, "CONSUMER.INFO.%s.%.*s",
             stream_of(durable), SLICE_ARG(durable->name));
}

static void on_deleted(void *cookie, const Answer *answer) {
    if (answer->error.len && answer->code != CODE_NO_CONSUMER && answer->code != CODE_NO_STREAM)
        session_fail(cookie, "unable to delete consumer", answer->error);
}

void durables_delete(Session *session, Durable *durable) {
    if (!durable->is_planned)
        job_call(&session->job, on_deleted, session, (Slice){0}, "CONSUMER.DELETE.%s.%.*s",
                 stream_of(durable), SLICE_ARG(durable->name));
    session_record_remove_durable(&session->record, durable);
}

static void for_each(Session *session, void (*act)(Session *session, Durable *durable)) {
    Slice sid;
    void *durable;
    for (size_t i = 0; map_next(&session->record.durables, &i, &sid, &durable);)
        act(session, durable);
}

void durables_create(Session *session) {
    for_each(session, create);
}

void durables_check(Session *session) {
    for_each(session, check);
}

void durables_delete_all(Session *session) {
    for_each(session, durables_delete);
}

bool durables_exist(const Session *session) {
    Slice sid;
    void *durable;
    for (size_t i = 0; map_next(&session->record.durables, &i, &sid, &durable);)
        if (!((Durable *)durable)->exists)
            return false;
    return true;
}
