#include "admin/bucket/key_walk.h"

#include "admin/bucket/bucket_access.h"
#include "io/clock.h"
#include "proto/json_members.h"
#include "proto/json_subject.h"

enum { PAGE_KEYS_MAX = 10000, SLOW_PAGE_KEYS_MIN = 100 };

static void write_request(Buf *out, const KeyWalk *walk) {
    buf_append_char(out, '{');
    json_add_u64(out, "limit", walk->limit);
    json_add_subject_unless_empty(out, "filter", walk->filter);
    json_add_subject_unless_empty(out, "prefix", walk->prefix);
    json_add_subject_unless_empty(out, "from", walk->from);
    json_add_subject_unless_empty(out, "after", buf_slice(&walk->after));
    json_add_bool(out, "revisions", true);
    json_add_true_if(out, "values", walk->wants_values);
    json_add_true_if(out, "expiry", walk->wants_values);
    json_add_true_if(out, "deleted", walk->wants_markers);
    buf_append_char(out, '}');
}

/* The page lies in the reply. NULL: the side has the error and its code. */
static natsMsg *request_page(KeyWalk *walk) {
    Side *side = walk->side;
    Buf subject = {0}, body = {0};
    natsMsg *reply = NULL;

    buf_printf(&subject, "$JS.API.HW.KEYS.%s", walk->stream);
    write_request(&body, walk);
    const natsStatus status = natsConnection_Request(&reply, side->connection, buf_text(&subject),
                                                     body.ptr, (int)body.len, SIDE_ANSWER_MS);
    side->code = 0;
    if (status != NATS_OK) {
        side_fail(side, "%s: %s", buf_text(&subject), natsStatus_GetText(status));
    } else if (!key_page_parse(&walk->page, slice_from(natsMsg_GetData(reply),
                                                       (size_t)natsMsg_GetDataLength(reply)))) {
        if (succeeded(side_read(side, buf_text(&subject), reply)))
            side_fail(side, "%s: the answer has no keys", buf_text(&subject));
        natsMsg_Destroy(reply);
        reply = NULL;
    }
    /* A slow disk may never deliver so many values in time. */
    if (status == NATS_TIMEOUT && walk->limit / 4 >= SLOW_PAGE_KEYS_MIN)
        walk->limit /= 4;
    buf_done(&subject);
    buf_done(&body);
    return reply;
}

static bool visit_all(KeyWalk *walk) {
    KeyEntry entry;
    Status status;

    while ((status = key_page_next(&walk->page, &entry)) == OK)
        if (!walk->visit(walk->cookie, &entry))
            return false;
    return status == ERR_NOT_FOUND ||
           side_fail(walk->side, "an entry of %s is not understood", walk->stream);
}

static bool advance(KeyWalk *walk) {
    walk->has_more = walk->page.has_more;
    if (!walk->has_more)
        return true;
    const KeyEntry last = key_page_last(&walk->page);
    if (last.is_garbled)
        return side_fail(
            walk->side,
            "the keys behind %.*s cannot be listed, as it is not UTF-8. Upgrade all servers",
            SLICE_ARG(last.subject));
    if (key_walk_compare(last.subject, buf_slice(&walk->after)) <= 0)
        return side_fail(walk->side, "the list of keys does not advance");
    buf_clear(&walk->after);
    buf_append(&walk->after, last.subject);
    return true;
}

bool key_walk_page(KeyWalk *walk) {
    const uint64_t began_ns = clock_mono_ns();
    natsMsg *reply;

    if (walk->limit == 0 || walk->limit > PAGE_KEYS_MAX)
        walk->limit = PAGE_KEYS_MAX;
    while ((reply = request_page(walk)) == NULL)
        if (!bucket_may_repeat(walk->side, began_ns))
            return false;
    const bool is_good = visit_all(walk) && advance(walk);
    natsMsg_Destroy(reply);
    return is_good;
}

void key_walk_done(KeyWalk *walk) {
    buf_done(&walk->after);
    key_page_done(&walk->page);
}

bool key_walk_all(KeyWalk *walk) {
    bool is_good = key_walk_page(walk);

    while (is_good && walk->has_more)
        is_good = key_walk_page(walk);
    key_walk_done(walk);
    return is_good;
}

static int rank_of(char c) {
    return c == '.' ? -1 : (unsigned char)c;
}

int key_walk_compare(Slice a, Slice b) {
    for (size_t i = 0; i < a.len && i < b.len; i++)
        if (a.ptr[i] != b.ptr[i])
            return rank_of(a.ptr[i]) - rank_of(b.ptr[i]);
    return (a.len > b.len) - (a.len < b.len);
}
