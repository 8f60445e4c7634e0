/* An origin with an API of its own lies behind a link or an import. A server that was away, however
 * briefly, may have lost the consumer or the request for it. The source sees that by the interest
 * in the origin's API, which goes and comes with each link on the way. */
#include "base/bytes.h"
#include "base/mem.h"
#include "bus/import.h"
#include "stream/source/source_origin.h"

struct SourceLink {
    InterestWatch watch; /* its texts lie in text */
    Account *account;
    bool is_api, has_changed;
    char text[];
};

static void on_changed(InterestWatch *watch) {
    CONTAINER_OF(watch, SourceLink, watch)->has_changed = true;
}

static SourceLink *link_new(const Responder *responder) {
    const Slice subject = responder->subject, queue = responder->queue;
    SourceLink *link = mem_alloc(sizeof *link + subject.len + queue.len);

    *link = (SourceLink){.watch = {.subject = slice_from(link->text, subject.len),
                                   .queue = slice_from(link->text + subject.len, queue.len),
                                   .changed = on_changed,
                                   .tells_of_newcomers = !responder->is_api},
                         .account = responder->account,
                         .is_api = responder->is_api};
    bytes_put(bytes_put(link->text, subject), queue);
    interest_watch_add(link->account, &link->watch);
    return link;
}

void source_forget_link(SourceOrigin *source) {
    if (source->link)
        interest_watch_remove(source->link->account, &source->link->watch);
    mem_free(source->link);
    source->link = NULL;
}

static bool is_unchanged(const SourceLink *link, const Responder *responder) {
    return link && !link->has_changed && link->account == responder->account &&
           slice_equal(link->watch.subject, responder->subject);
}

bool source_find_new_link(SourceOrigin *source) {
    Responder responder;
    Buf question = {0};

    source_write_question(source, source_name(source), &question);
    const bool is_new =
        account_find_responder(source_stream(source)->account, buf_slice(&question), &responder) &&
        !is_unchanged(source->link, &responder);
    buf_done(&question);
    if (is_new) {
        source_forget_link(source);
        source->link = link_new(&responder);
    }
    return is_new;
}

Account *source_origin_account(const SourceOrigin *source) {
    if (!source_has_own_api(source))
        return source_stream(source)->account;
    return source->link && source->link->is_api ? source->link->account : NULL;
}
