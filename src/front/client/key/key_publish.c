#include "front/client/key/key_publish.h"

#include "proto/grants/bucket_grants.h"
#include "proto/grants/key_grants.h"
#include "proto/subject.h"
#include "stream/client/requests.h"

static bool refuse(KeyPublish *publish, Slice why) {
    publish->error = restriction_error(why);
    return false;
}

bool key_forbid(KeyPublish *publish, const char *what, Slice name) {
    return refuse(publish, turn_printf(publish->home, "key %.*s: no grant allows %s %.*s",
                                       SLICE_ARG(publish->rights->name), what, SLICE_ARG(name)));
}

bool key_need_access(KeyPublish *publish, Slice stream, unsigned access) {
    return key_rights_have(publish->rights, stream, access) ||
           refuse(publish, restriction_lack(publish->home, publish->rights->name, stream, access));
}

static bool refuse_subject(KeyPublish *publish, KeyGrantKind kind, Slice subject) {
    return refuse(publish, key_rights_lack(publish->rights, publish->home, kind, subject));
}

bool key_need_publish(KeyPublish *publish, Slice subject) {
    return permissions_may_publish(publish->rights->subjects, subject) ||
           refuse_subject(publish, KEY_GRANT_PUB, subject);
}

bool key_need_subscribe(KeyPublish *publish, Slice subject) {
    return permissions_may_subscribe(publish->rights->subjects, subject, (Slice){0}) ||
           refuse_subject(publish, KEY_GRANT_SUB, subject);
}

/* A stream stores a subject with a wildcard, and a rollup of it removes all subjects that match.
 * Schedules and the markers of expired messages are rollups too. */
static bool need_literal(KeyPublish *publish, Slice subject) {
    return !subject_has_wildcard(subject) ||
           key_forbid(publish, "a publish to the wildcard", subject);
}

/* JetStream's answers and deliveries have stored headers and subjects, which would act in a stream
 * that took them. So they go only to inboxes, perhaps with a prefix such as "_INBOX_shop". */
bool key_need_destination(KeyPublish *publish, Slice *subject) {
    *subject = key_rights_move_inbox(publish->rights, *subject, publish->home->turn);
    if (subject->len == 0 || key_rights_own_inbox(publish->rights, *subject))
        return true;
    if (slice_starts_with(publish->subject, LIT("$JS.")) &&
        !slice_starts_with(*subject, LIT("_INBOX")))
        return key_forbid(publish, "JetStream to send outside _INBOX, to", *subject);
    return need_literal(publish, *subject) && key_need_publish(publish, *subject) &&
           key_need_subscribe(publish, *subject);
}

/* Any grant on a stream lets a key ask for it as it is. One that has none probably wants to create
 * it, and some clients begin that with a request for its info. */
static bool refuse_stranger(KeyPublish *publish) {
    const bool is_info = publish->target.action == ACTION_INFO;
    const Slice lack =
        restriction_lack(publish->home, publish->rights->name, publish->target.stream,
                         is_info ? BUCKET_ACCESS_READ : BUCKET_ACCESS_WRITE);

    return refuse(publish,
                  is_info ? turn_printf(publish->home, "%.*s, or :rw to create it", SLICE_ARG(lack))
                          : lack);
}

bool key_publish_check(KeyPublish *publish, bool is_permitted) {
    const KeyTarget *target = &publish->target;

    if (!key_need_destination(publish, &publish->reply)) {
        publish->reply = (Slice){0};
        return false;
    }
    const bool is_request = slice_starts_with(publish->subject, LIT("$JS."));
    if (is_permitted && !publish->headers.len && !is_request)
        return need_literal(publish, publish->subject);
    publish->target = key_target_of(publish->subject, publish->home->turn);
    if (is_permitted)
        return (is_request || need_literal(publish, publish->subject)) &&
               key_check_headers(publish) && key_check_request(publish);
    if (target->stream.len && !key_need_access(publish, target->stream, target->access))
        return target->access ? false : refuse_stranger(publish);
    return refuse_subject(publish, KEY_GRANT_PUB, publish->subject);
}
