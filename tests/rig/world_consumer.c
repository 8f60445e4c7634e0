#include "rig/world_consumer.h"

#include <stdio.h>
#include <stdlib.h>

#include "io/clock.h"
#include "io/loop.h"
#include "proto/subject.h"
#include "stream/consumer/push.h"

Rig *rig;

static const char *text_of(Slice slice) {
    return arena_copy(world.arena, slice).ptr;
}

/* ---- the trace ---- */

static void trace_headers(Slice headers) {
    Slice text = headers;
    while (slice_ends_with(text, LIT("\r\n")))
        text = slice_first(text, text.len - 2);
    if (slice_starts_with(text, LIT("NATS/1.0")))
        text = slice_from_at(text, 8);
    while (text.len && (text.ptr[0] == ' ' || text.ptr[0] == '\r' || text.ptr[0] == '\n'))
        text = slice_from_at(text, 1);
    for (size_t i = 0; i < text.len; i++)
        if (text.ptr[i] == '\r')
            buf_append_char(&rig->trace, '|');
        else if (text.ptr[i] != '\n')
            buf_append_char(&rig->trace, text.ptr[i]);
}

/* "$JS.ACK.S.C.1.2.3.<time>.4": subject and 1.2.3.4 */
static void trace_delivery(const Message *message) {
    Buf *out = &rig->trace;
    buf_append(out, message->subject);
    buf_append_char(out, ' ');
    for (size_t i = 4; i < 9; i++) {
        if (i == 7)
            continue;
        if (i > 4)
            buf_append_char(out, '.');
        buf_append(out, subject_token(message->reply, i));
    }
    if (message->payload.len) {
        buf_append_char(out, ' ');
        buf_append(out, slice_first(message->payload, 20));
    }
    if (message->headers.len) {
        buf_append_lit(out, " {");
        trace_headers(message->headers);
        buf_append_char(out, '}');
    }
}

/* "! <type> <the members behind the timestamp>" */
static void trace_advisory(const char *json) {
    const char *type = strstr(json, ".v1.") + strlen(".v1.");
    const char *members = strchr(strstr(json, "\"timestamp\""), ',') + 1;
    buf_printf(&rig->trace, "! %.*s %.*s\n", (int)strcspn(type, "\""), type,
               (int)strlen(members) - 1, members);
}

static void trace_sent(const ScriptSent *sent) {
    if (strstr(sent->to, "$JS.EVENT.")) {
        if (!rig->hides_advisories)
            trace_advisory(sent->payload);
        return;
    }
    buf_printf(&rig->trace, "%s ", sent->to);
    if (strstr(sent->reply, "$JS.ACK.")) {
        trace_delivery(&(Message){.subject = slice_of_text(sent->subject),
                                  .reply = slice_of_text(sent->reply),
                                  .headers = slice_of_text(sent->headers),
                                  .payload = slice_of_text(sent->payload)});
    } else if (*sent->headers) {
        trace_headers(slice_of_text(sent->headers));
        if (*sent->reply)
            buf_printf(&rig->trace, " -> %s", sent->reply);
    } else {
        buf_append_char(&rig->trace, '-');
    }
    buf_append_char(&rig->trace, '\n');
}

static void trace_news(void) {
    while (rig->traced < script.sent_count)
        trace_sent(&script.sent[rig->traced++]);
}

/* ---- the stream and its subscribers ---- */

static void ignore(Port *port, Sub *sub, const Message *message) {
}

static bool is_slow(Port *port) {
    return rig->is_congested;
}

static const char *config_of(Storage storage, Retention retention) {
    static char json[128];
    (void)snprintf(
        json, sizeof json,
        "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"storage\":\"%s\",\"retention\":\"%s\"}",
        storage == STORAGE_FILE ? "file" : "memory",
        retention == RETENTION_LIMITS     ? "limits"
        : retention == RETENTION_INTEREST ? "interest"
                                          : "workqueue");
    return json;
}

Rig *rig_new(Storage storage, Retention retention) {
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = ignore, .is_congested = is_slow};
    script_begin();
    script.has_consumers = true;
    script.worker->now_ns = clock_mono_ns();
    world.options.is_deduplicated = false; /* a message is one entry */
    rig = mem_zalloc(sizeof *rig);
    rig->slow = (Port){.ops = &ops, .home = script.worker};
    rig->stream = world_stream(config_of(storage, retention));
    rig->set = rig->stream->serving;
    return rig;
}

void rig_replicate(Rig *r) {
    const char *config = config_of(r->stream->config->storage, r->stream->config->retention);
    stream_delete(r->stream);
    world.options.are_streams_replicated = true;
    r->stream = world_stream(config);
    r->set = r->stream->serving;
}

void rig_free(Rig *r) {
    world_refuse(r->stream, ERR_LEAD_LOST);
    stream_delete(r->stream);
    ASSERT(!world_timer());
    script_end();
    vec_done(&r->subs);
    buf_done(&r->trace);
    mem_free(r);
    rig = NULL;
}

static void replay(Stream *stream, size_t from, size_t to) {
    for (size_t i = from; i < to; i++) {
        const ScriptEntry *entry = &script.entries[i];
        if (!entry->is_gone)
            stream_group_ops.apply(&stream->group, &entry->record, entry->place, entry->bytes,
                                   NULL);
    }
}

ConsumerSet *rig_other_set(Rig *r, size_t entries) {
    const StreamConfig *config = r->stream->config;
    Stream *other = stream_new(script.js, script.account, 8,
                               world_config(config_of(config->storage, config->retention)),
                               r->stream->created_ns);
    replay(other, 0, entries);
    consumer_set_free(other->consumers);
    return other->consumers = other->serving = consumer_set_new(other);
}

void rig_other_free(ConsumerSet *set) {
    stream_free(set->stream);
}

void rig_replay(Rig *r, ConsumerSet *set, size_t from) {
    replay(set->stream, from, script.applied_count);
}

void rig_sub(Rig *r, const char *subject) {
    const char *blank = strchr(subject, ' ');
    vec_push(&r->subs, world_listen(slice_from(subject, strcspn(subject, " ")),
                                    slice_of_text(blank ? blank + 1 : "")));
    rig_run(r);
}

void rig_unsub(Rig *r, const char *subject) {
    for (size_t i = r->subs.len; i-- > 0;)
        if (slice_equal(sub_subject(r->subs.at[i]), slice_from(subject, strcspn(subject, " ")))) {
            sub_remove(r->subs.at[i]);
            vec_remove_ordered(&r->subs, i);
            break;
        }
    rig_run(r);
}

void rig_congest(Rig *r, const char *subject, bool is_congested) {
    r->is_congested = is_congested;
    if (is_congested)
        (void)sub_add(script.account, &r->slow, slice_of_text(subject), (Slice){0}, (Slice){0},
                      false);
    else
        bus_port_drained(&r->slow);
    rig_run(r);
}

size_t rig_proposals(void) {
    return script.entry_count - script.applied_count;
}

bool rig_is_live(uint64_t seq) {
    return msg_index_get(rig->stream->index, seq) != NULL;
}

ScriptEntry *rig_entry_of(uint64_t seq) {
    return &script.entries[log_position_segment(msg_index_get(rig->stream->index, seq)->place) - 1];
}

/* The stream's own entry was on its way before those that the consumers have made. */
static void apply_newest(Rig *r) {
    world_overtake();
    world_apply_one(r->stream);
    rig_run(r);
}

uint64_t rig_store_with(Rig *r, const char *subject, const char *headers, const char *payload) {
    const Message message = {.subject = slice_of_text(subject),
                             .headers = slice_of_text(headers),
                             .payload = slice_of_text(payload)};
    stream_on_publish(r->stream, &message);
    apply_newest(r);
    return r->stream->state.last_seq;
}

uint64_t rig_store(Rig *r, const char *subject, const char *payload) {
    return rig_store_with(r, subject, "", payload);
}

void rig_delete(Rig *r, uint64_t seq) {
    stream_propose_delete(r->stream, seq, false, world_call());
    apply_newest(r);
}

void rig_purge_below(Rig *r, uint64_t seq) {
    stream_propose_purge(r->stream, (Slice){0}, seq, 0, world_call());
    apply_newest(r);
}

void rig_purge_all(Rig *r) {
    rig_purge_below(r, 0);
}

/* ---- turns and time ---- */

static void run_turns(void) {
    const WorkerLoop *loop = script.worker->loop;
    do {
        void (*fetched)(void *cookie, Status status) = script.fetch_done;
        script.fetch_done = NULL;
        if (fetched) {
            script.is_cold = false; /* a fetch reads ahead */
            fetched(script.fetch_cookie, OK);
        }
        worker_turn(script.worker, false);
    } while (!list_is_empty(&loop->ready) || !list_is_empty(&loop->soon) || script.fetch_done);
    trace_news();
}

void rig_commit_one(Rig *r) {
    world_apply_one(r->stream);
    run_turns();
}

void rig_refuse(Rig *r, Status why) {
    size_t first = script.applied_count;
    world_refuse(r->stream, why);
    while (first < script.applied_count)
        script.entries[first++].is_gone = true;
    rig_run(r);
}

void rig_run(Rig *r) {
    run_turns();
    while (!r->holds_commits && rig_proposals())
        rig_commit_one(r);
}

void rig_advance_ms(Rig *r, int64_t ms) {
    uint64_t until_ns = clock_mono_ns() + (uint64_t)ms * NS_PER_MS;
    for (rig_run(r); clock_mono_ns() < until_ns; rig_run(r)) {
        const Timer *next = world_timer();
        world.wall_ns += (int64_t)((next && next->due_ns < until_ns ? next->due_ns : until_ns) -
                                   clock_mono_ns());
    }
}

/* ---- calls, pulls and acks ---- */

const char *rig_reply(void) {
    Slice lines = buf_slice(&script.api), line, last = LIT("silence");
    while (slice_cut(&lines, '\n', &line))
        last = line.len ? line : last;
    bool has_status = last.len > 4 && last.ptr[3] == ' ';
    return text_of(slice_from_at(last, has_status ? 4 : 0));
}

const char *rig_create_with(Rig *r, const char *name, const char *config, ConsumerAction action) {
    ConsumerRequest request;
    Buf json = {0};
    buf_printf(&json, "{\"stream_name\":\"S\",\"config\":%s}", config);
    ApiError error = consumer_request_parse(buf_slice(&json), &world.options.limits,
                                            script.worker->turn, &request);
    buf_done(&json);
    if (api_failed(error)) {
        api_reply_error(world_call(), error);
        return rig_reply();
    }
    request.action = action;
    buf_clear(&script.api);
    consumer_set_create(r->set, &request, slice_of_text(name), world_call());
    rig_run(r);
    return rig_reply();
}

const char *rig_create(Rig *r, const char *name, const char *config) {
    return rig_create_with(r, name, config, CONSUMER_CREATE_OR_UPDATE);
}

const char *rig_delete_consumer(Rig *r, const char *name) {
    buf_clear(&script.api);
    consumer_set_delete(r->set, slice_of_text(name), world_call());
    rig_run(r);
    return rig_reply();
}

const char *rig_reset(Rig *r, const char *name, uint64_t seq) {
    buf_clear(&script.api);
    consumer_set_reset(r->set, slice_of_text(name), seq, false, world_call());
    rig_run(r);
    return rig_reply();
}

const char *rig_pause(Rig *r, const char *name, int64_t until_ns) {
    buf_clear(&script.api);
    consumer_set_pause(r->set, slice_of_text(name), until_ns, world_call());
    rig_run(r);
    return rig_reply();
}

const char *rig_unpin(Rig *r, const char *name, const char *group) {
    buf_clear(&script.api);
    consumer_set_unpin(r->set, slice_of_text(name), slice_of_text(group), world_call());
    rig_run(r);
    return rig_reply();
}

Consumer *rig_consumer(Rig *r, const char *name) {
    Consumer *consumer = consumer_set_find(r->set, slice_of_text(name));
    ASSERT(consumer != NULL);
    return consumer;
}

void rig_pull(Rig *r, const char *name, const char *inbox, const char *body) {
    PullBody parsed;
    Consumer *consumer = rig_consumer(r, name);
    if (consumer_read_pull(consumer, slice_of_text(inbox), slice_of_text(body), &parsed))
        consumer_on_pull(consumer, slice_of_text(inbox), &parsed);
    rig_run(r);
}

bool rig_collect_ack(Rig *r, const char *name, const char *tokens, const char *body,
                     const char *reply) {
    Message message = {.reply = slice_of_text(reply), .payload = slice_of_text(body)};
    Buf all = {0};
    /* "deliveries.sseq.dseq" is completed */
    buf_printf(&all, "%s.1700000000000000000.0", tokens);
    bool is_taken = consumer_on_ack(rig_consumer(r, name), buf_slice(&all), &message);
    buf_done(&all);
    return is_taken;
}

bool rig_ack(Rig *r, const char *name, const char *tokens, const char *body, const char *reply) {
    bool is_taken = rig_collect_ack(r, name, tokens, body, reply);
    rig_run(r);
    return is_taken;
}

void rig_flow_reply(Rig *r, const char *name, const char *headers) {
    Consumer *consumer = rig_consumer(r, name);
    Message message = {.headers = slice_of_text(headers)};
    char token[4];
    memcpy(token, consumer->push->token, sizeof token);
    consumer_on_flow_reply(consumer, slice_from(token, sizeof token), &message);
    rig_run(r);
}

const char *rig_info_json(Rig *r, const char *name) {
    Buf out = {0};
    buf_append_char(&out, '{');
    consumer_info_write(&out, rig_consumer(r, name), SHOW_CONFIG_WITH_DYNAMIC_METADATA);
    buf_append_char(&out, '}');
    const char *text = text_of(buf_slice(&out));
    buf_done(&out);
    return text;
}

static uint64_t number_after(const char *text, const char *key, size_t nth) {
    for (;;) {
        text = strstr(text, key);
        ASSERT(text != NULL);
        text += strlen(key);
        if (nth-- == 0)
            return strtoull(text, NULL, 10);
    }
}

const char *rig_info(Rig *r, const char *name) {
    const char *json = rig_info_json(r, name);
    Buf out = {0};
    static const char *const keys[] = {"num_ack_pending", "num_redelivered", "num_waiting",
                                       "num_pending"};
    static const char *const words[] = {"ack", "redelivered", "waiting", "pending"};
    buf_printf(&out, "delivered %llu/%llu floor %llu/%llu",
               (unsigned long long)number_after(json, "consumer_seq\":", 0),
               (unsigned long long)number_after(json, "stream_seq\":", 0),
               (unsigned long long)number_after(json, "consumer_seq\":", 1),
               (unsigned long long)number_after(json, "stream_seq\":", 1));
    for (size_t i = 0; i < 4; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "\"%s\":", keys[i]);
        buf_printf(&out, " %s %llu", words[i], (unsigned long long)number_after(json, key, 0));
    }
    const char *text = text_of(buf_slice(&out));
    buf_done(&out);
    return text;
}

const char *rig_trace(Rig *r) {
    trace_news();
    const char *text = text_of(buf_slice(&r->trace));
    buf_clear(&r->trace);
    return text;
}
