#include "stream/call/remote_pulls.h"

#include "base/hash.h"
#include "base/mem.h"
#include "stream/call/call.h"

/* One stream has at most so many. One more makes this server forget the others until they pull
 * again. */
enum { REMOTE_PULLS_MAX = 4096 };

/* Some clients keep one inbox, others add a token for each pull: "_INBOX.<id>.<pull>". */
static Slice subscription_of(Slice inbox) {
    size_t dots = 0, last = 0;

    for (size_t i = 0; i < inbox.len; i++)
        if (inbox.ptr[i] == '.') {
            dots++;
            last = i;
        }
    return dots >= 2 ? slice_first(inbox, last) : inbox;
}

void remote_pulls_note(StreamRef *ref, const Message *pull) {
    if (pull->reply.len == 0 ||
        slice_find_slice(pull->payload, LIT("\"idle_heartbeat\"")) >= pull->payload.len)
        return;
    if (ref->remote_pulls && ref->remote_pulls->len >= REMOTE_PULLS_MAX)
        remote_pulls_forget(ref);
    if (!ref->remote_pulls)
        ref->remote_pulls = mem_zalloc(sizeof *ref->remote_pulls);
    uint64_t key = (hash_slice(pull->subject) ^ hash_slice(subscription_of(pull->reply))) >> 1;
    mem_free(map64_put(ref->remote_pulls, key | 1, slice_to_text(pull->reply)));
}

void remote_pulls_end(JetStream *js, StreamRef *ref, const RemoteServer *before) {
    uint64_t now_ns = js->home->now_ns, key;
    Map64 *pulls = ref->remote_pulls;
    void *inbox;

    /* A leader that lives has ended them itself. */
    if (!pulls || !remote_server_is_overdue(before, now_ns)) {
        remote_pulls_forget(ref);
        return;
    }
    for (size_t at = 0; map64_next(pulls, &at, &key, &inbox);)
        api_send_status(js->api, ref->account, slice_of_text(inbox), LIT("409 Leadership Change"));
    remote_pulls_forget(ref);
}

void remote_pulls_forget(StreamRef *ref) {
    if (!ref->remote_pulls)
        return;
    map64_done_with_values(ref->remote_pulls);
    mem_free(ref->remote_pulls);
    ref->remote_pulls = NULL;
}
