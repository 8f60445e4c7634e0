/* A message has: u64 Unix time in ns of a flush, or 0 | server's id | scope | text. The two in the
 * middle are written as arguments. */
#include "redis/script/script_news.h"

#include "io/clock.h"
#include "redis/script/script_texts.h"
#include "stream/call/jetstream_root.h"

/* No leafnode of another JetStream domain gets "$JSC.>". It may have accounts of the same names. */
#define SUBJECT LIT("$JSC.REDIS.SCRIPTS")

enum { SCOPE_BYTES_MAX = 1024 };

/* A flush may come late, so it spares what has been loaded since. */
static void deliver(Port *port, Sub *sub, const Message *message) {
    const JetStream *js = port->home->jetstream;
    Slice text = slice_from_at(message->payload, sizeof(uint64_t)), server, scope;

    if (!js || !script_cut_arg(&text, &server) || slice_equal(server, js->options->server_id) ||
        !script_cut_arg(&text, &scope) || scope.len > SCOPE_BYTES_MAX ||
        text.len > SCRIPT_TEXT_BYTES_MAX)
        return;
    const int64_t flushed_ns = (int64_t)bytes_get_u64(message->payload.ptr);
    if (flushed_ns) {
        script_texts_flush(scope, flushed_ns);
    } else {
        const ScriptSha sha = script_sha_of(text);
        script_texts_add(scope, &sha, text, true);
    }
}

void script_news_listen(Port *listener, Worker *home) {
    static const PortOps ops = {.kind = PORT_SYSTEM, .deliver = deliver};

    if (listener->ops || !home->cluster)
        return;
    *listener = (Port){.ops = &ops, .home = home};
    (void)sub_add(bus_account(home->bus, JETSTREAM_SYSTEM_ACCOUNT), listener, SUBJECT, (Slice){0},
                  (Slice){0}, false);
}

static void tell(JetStream *js, int64_t flushed_ns, Slice scope, Slice text) {
    Buf news = {0};

    if (text.len && bus_is_congested(js->system, SUBJECT))
        return;
    bytes_append_u64(&news, (uint64_t)flushed_ns);
    script_write_arg(&news, js->options->server_id);
    script_write_arg(&news, scope);
    buf_append(&news, text);
    (void)bus_publish(js->system, SUBJECT,
                      &(Message){.subject = SUBJECT, .payload = buf_slice(&news)}, NULL);
    buf_done(&news);
}

void script_news_tell_load(Worker *home, Slice scope, Slice text) {
    tell(home->jetstream, 0, scope, text);
}

void script_news_tell_flush(Worker *home, Slice scope) {
    tell(home->jetstream, clock_wall_ns(), scope, (Slice){0});
}
