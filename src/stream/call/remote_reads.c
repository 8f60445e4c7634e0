#include "stream/call/remote_reads.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/vec.h"
#include "journal/raft/replica_status.h"

/* The count is that of one worker, and the size that of one request. Further or larger ones are not
 * kept. */
enum { REMOTE_READS_MAX = 4096, REMOTE_READ_BYTES_MAX = 4096 };

#define LOOK_NS ((uint64_t)50 * NS_PER_MS)
/* Clients wait about as long for an answer. */
#define KEEP_NS ((uint64_t)5 * NS_PER_S)

/* Exists from the first call until the timer finds none. */
typedef struct RemoteReads {
    JetStream *js;
    Map64 calls; /* by key_of their reply subject; detached. Their wait.mark is their deadline */
    Timer timer;
} RemoteReads;

static uint64_t key_of(const Account *account, Slice reply) {
    return hash_slice(reply) + account_index(account);
}

static ApiCall *take(RemoteReads *reads, uint64_t key) {
    ApiCall *call = map64_remove(&reads->calls, key);
    if (call)
        api_attach(call, reads->js->home);
    return call;
}

void remote_reads_forget(JetStream *js, const Account *account, Slice reply) {
    ApiCall *call = take(js->remote_reads, key_of(account, reply));
    if (call)
        api_drop(call);
}

static bool has_other_leader(const ApiCall *call) {
    JetStream *js = call->js;
    const StreamRef *ref = call->endpoint->scope == API_STREAM
                               ? jetstream_find(js, call->account, call->stream)
                               : NULL;
    if (ref && ref->replication.read_server &&
        call->endpoint->flags & (API_READS_NEARBY | API_READS_CUT_OFF))
        return journal_is_server_away(js->journal,
                                      call->remote->number); /* each stands in for the other */
    if (ref)
        return ref->remote != call->remote;
    return atomic_count_get(&js->home->all[0]->jetstream->meta_leader) != call->remote->number;
}

/* A server that lives answers, or passes the request on, also when it has lost the lead. */
static bool is_orphaned(const ApiCall *call) {
    return atomic_count_get(&call->remote->is_lost) ||
           (remote_server_is_overdue(call->remote, call->home->now_ns) && has_other_leader(call));
}

static void on_timer(Timer *timer) {
    RemoteReads *reads = CONTAINER_OF(timer, RemoteReads, timer);
    JetStream *js = reads->js;
    uint64_t now_ns = js->home->now_ns, key;
    VEC(uint64_t) due = {0};
    void *value;

    for (size_t at = 0; map64_next(&reads->calls, &at, &key, &value);)
        if (((const ApiCall *)value)->wait.mark <= now_ns || is_orphaned(value))
            vec_push(&due, key);
    for (size_t i = 0; i < due.len; i++) {
        ApiCall *call = take(reads, due.at[i]);
        if (call->wait.mark <= now_ns)
            api_drop(call);
        else
            js->retry_unwritten(call);
    }
    vec_done(&due);
    if (reads->calls.len)
        timer_set(js->home, timer, now_ns + LOOK_NS);
    else
        remote_reads_done(js);
}

void remote_reads_keep(ApiCall *call) {
    JetStream *js = call->js;
    RemoteReads *reads = js->remote_reads;

    if (!js->retry_unwritten || call->headers.len + call->body.len > REMOTE_READ_BYTES_MAX ||
        (reads && reads->calls.len >= REMOTE_READS_MAX)) {
        api_drop(call);
        return;
    }
    if (!reads) {
        reads = js->remote_reads = mem_zalloc(sizeof *reads);
        reads->js = js;
        timer_init(&reads->timer, on_timer);
        timer_set(js->home, &reads->timer, js->home->now_ns + LOOK_NS);
    }
    remote_reads_forget(js, call->account, call->reply);
    call->wait.mark = js->home->now_ns + KEEP_NS;
    api_detach(call);
    map64_put(&reads->calls, key_of(call->account, call->reply), call);
}

void remote_reads_done(JetStream *js) {
    RemoteReads *reads = js->remote_reads;

    if (!reads)
        return;
    map64_done_with_values(&reads->calls);
    timer_cancel(js->home, &reads->timer);
    mem_free(reads);
    js->remote_reads = NULL;
}
