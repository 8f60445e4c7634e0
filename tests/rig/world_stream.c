#include "rig/world_stream.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "io/clock.h"
#include "io/loop.h"
#include "rig/wrap.h"
#include "sim/offload_sim.h"
#include "stream/archive/restore.h"

Script script;
static Port listener;

/* ---- what the stream sends ---- */

/* "400 10043 sequence 9 not found", "success", or the JSON with the type "t". */
static void note_answer(Slice json) {
    const char *members = strpbrk(arena_copy(world.arena, json).ptr, ",}");
    char code[8], err_code[8];
    int at = 0;
    if (sscanf(members, ",\"error\":{\"code\":%7[0-9],\"err_code\":%7[0-9],\"description\":\"%n",
               code, err_code, &at) == 2)
        buf_printf(&script.api, "%s %s %.*s\n", code, err_code,
                   (int)(strlen(members + at) - strlen("\"}}")), members + at);
    else if (strcmp(members, ",\"success\":true}") == 0)
        buf_append_lit(&script.api, "success\n");
    else
        buf_printf(&script.api, "{\"type\":\"t\"%s\n", members);
}

static void note_sent(Slice to, const Message *message) {
    if (slice_equal(to, LIT("call"))) {
        note_answer(message->payload);
    } else if (slice_starts_with(to, LIT("$JS.EVENT.")) && !script.has_consumers) {
        buf_printf(&script.api, "advisory %.*s\n", SLICE_ARG(message->payload));
    } else if (!script.is_caught_up) {
        script.sent = mem_realloc(script.sent, (script.sent_count + 1) * sizeof *script.sent);
        script.sent[script.sent_count++] = (ScriptSent){
            slice_to_text(to), slice_to_text(message->subject), slice_to_text(message->reply),
            slice_to_text(message->headers), slice_to_text(message->payload)};
    }
}

/* Also what nobody listens to. */
WRAP(size_t, bus_publish, Account *account, Slice to, const Message *message, Port *from) {
    if (script.worker)
        note_sent(to, message);
    return __real_bus_publish(account, to, message, from);
}

WRAP(void, restore_refused, Stream *stream, Status why) {
    script.restore_refused = why;
    if (stream->restore)
        __real_restore_refused(stream, why);
}

/* ---- what it tells its consumers, and asks them ---- */

static bool speaks_for_consumers(void) {
    return script.worker && !script.has_consumers;
}

WRAP(void, consumer_set_on_stored, ConsumerSet *set, const StoredMsg *msg) {
    ASSERT(msg->seq && msg->subject.len);
    script.stored_count++;
    script.unread_count += msg->is_unread;
    const char *begin = shared_bytes(msg->owner), *end = begin + shared_len(msg->owner);
    ASSERT(!msg->headers.len || (msg->headers.ptr >= begin && msg->headers.ptr < end));
    __real_consumer_set_on_stored(set, msg);
}

WRAP(void, consumer_set_on_removed, ConsumerSet *set, uint64_t seq, Slice subject,
     RemovalKind kind) {
    script.removed_count++;
    __real_consumer_set_on_removed(set, seq, subject, kind);
}

WRAP(bool, consumer_set_needs, const ConsumerSet *set, uint64_t seq, Slice subject) {
    return script.needs ? script.needs(seq) : __real_consumer_set_needs(set, seq, subject);
}

WRAP(bool, consumer_set_wants, const ConsumerSet *set, Slice subject) {
    return speaks_for_consumers() ? !script.wants || script.wants(subject)
                                  : __real_consumer_set_wants(set, subject);
}

WRAP(size_t, consumer_set_count, const ConsumerSet *set) {
    return speaks_for_consumers() ? script.consumer_count : __real_consumer_set_count(set);
}

/* ---- the script ---- */

static void ignore(Port *port, Sub *sub, const Message *message) {
}

Sub *world_listen(Slice subject, Slice queue) {
    return sub_add(script.account, &listener, subject, queue, (Slice){0}, false);
}

/* Worker 0, which has the store's own timers, stands still meanwhile. */
void script_begin(void) {
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = ignore};
    script = (Script){.inline_max = UINT64_MAX};
    world_new();
    int64_t round_ns = world.wall_ns;
    world.wall_ns -= NS_PER_S;
    world_open();
    world.wall_ns = round_ns;
    script.worker = world.all[1];
    script.js = script.worker->jetstream;
    script.account = bus_account(script.worker->bus, 0);
    rand_init(&script.worker->rand, 7);
    listener = (Port){.ops = &ops, .home = script.worker};
    (void)world_listen(LIT("$JS.EVENT.>"), (Slice){0});
}

void script_end(void) {
    world.all[0]->jetstream->blobs = script.js->blobs; /* a test may have replaced the table */
    world_done();
    world_forget(0);
    mem_free(script.entries);
    for (size_t i = 0; i < script.sent_count; i++) {
        mem_free(script.sent[i].to);
        mem_free(script.sent[i].subject);
        mem_free(script.sent[i].reply);
        mem_free(script.sent[i].headers);
        mem_free(script.sent[i].payload);
    }
    mem_free(script.sent);
    buf_done(&script.api);
    script = (Script){0};
}

int script_setup(void **state) {
    (void)state;
    script_begin();
    return 0;
}

int script_teardown(void **state) {
    (void)state;
    script_end();
    return 0;
}

StreamConfig *world_config(const char *json) {
    StreamConfig *config;
    bool is_pedantic;
    ConfigLimits limits = {.max_stream_bytes = -1, .is_strict = true};
    ApiError error = stream_config_parse(slice_of_text(json), &limits, script.worker->turn, &config,
                                         &is_pedantic);
    if (!api_failed(error))
        error = stream_config_check_create(config, &limits, false, script.worker->turn);
    ASSERT(!api_failed(error));
    return config;
}

Stream *world_stream(const char *json) {
    Stream *stream = stream_new(script.js, script.account, 7, world_config(json), world.wall_ns);
    stream_start(stream);
    return stream;
}

void world_publish(Stream *stream, const char *subject, const char *headers, Slice payload,
                   const char *reply) {
    Buf block = {0};
    if (headers) {
        buf_append_lit(&block, "NATS/1.0\r\n");
        for (const char *c = headers; *c; c++) {
            if (*c == '\n')
                buf_append_char(&block, '\r');
            buf_append_char(&block, *c);
        }
        buf_append_lit(&block, "\r\n");
    }
    Message message = {.subject = slice_of_text(subject),
                       .reply = slice_of_text(reply ? reply : ""),
                       .headers = buf_slice(&block),
                       .payload = payload};
    stream_on_publish(stream, &message);
    buf_done(&block);
}

const char *world_request(Stream *stream, const char *subject, const char *headers,
                          const char *payload) {
    size_t before = script.sent_count;
    world_publish(stream, subject, headers, slice_of_text(payload), "reply");
    world_flush(stream);
    for (size_t i = script.sent_count; i-- > before;)
        if (strcmp(script.sent[i].to, "reply") == 0)
            return script.sent[i].payload;
    return "";
}

ApiCall *world_call(void) {
    static const ApiEndpoint endpoint = {.flags = API_QUIET | API_UNAUDITED};
    return api_call_make(script.js->api, script.account, &endpoint, (Slice){0}, LIT("S"),
                         LIT("call"), (Slice){0});
}

const char *world_api_text(void) {
    static char text[4096];
    snprintf(text, sizeof text, "%.*s", SLICE_ARG(buf_slice(&script.api)));
    buf_clear(&script.api);
    return text;
}

bool world_run_ready(void) {
    WorkerLoop *loop = script.worker->loop;
    Link *link = list_pop_front(&loop->ready);
    if (link) {
        Task *task = CONTAINER_OF(link, Task, link);
        task->run(task);
        return true;
    }
    log_commit_now(journal_log(script.js->journal));
    (void)offload_sim_run(world.offload);
    return loop_take_mail(loop);
}

Timer *world_timer(void) {
    const TimerHeap *heap = &script.worker->loop->timers;
    return heap->len ? heap->slots[1].timer : NULL;
}

void world_fire(Stream *stream) {
    Timer *timer = world_timer();
    if (!timer || timer->due_ns > clock_mono_ns())
        return;
    timer_cancel(script.worker, timer);
    timer->fire(timer);
    world_flush(stream);
}
