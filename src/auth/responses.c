#include "auth/responses.h"

#include "base/list.h"
#include "base/map.h"
#include "base/mem.h"

typedef struct Permit {
    Link link; /* oldest first */
    uint64_t used, since_ns;
    uint32_t len, subscription_len;
    char subject[]; /* and behind it that of the subscription */
} Permit;

struct Responses {
    Map by_subject;
    List by_age;
    size_t subject_bytes;
    uint64_t max, expire_ns;
};

Responses *responses_new(uint64_t max, uint64_t expire_ns) {
    Responses *responses = mem_zalloc(sizeof *responses);
    list_init(&responses->by_age);
    responses_set_limits(responses, max, expire_ns);
    return responses;
}

void responses_set_limits(Responses *responses, uint64_t max, uint64_t expire_ns) {
    responses->max = max;
    responses->expire_ns = expire_ns;
}

static Slice subject_of(const Permit *permit) {
    return slice_from(permit->subject, permit->len);
}

static Slice subscription_of(const Permit *permit) {
    return slice_from(permit->subject + permit->len, permit->subscription_len);
}

static void drop(Responses *responses, Permit *permit) {
    map_remove(&responses->by_subject, subject_of(permit));
    list_remove(&permit->link);
    responses->subject_bytes -= permit->len + permit->subscription_len;
    mem_free(permit);
}

void responses_free(Responses *responses) {
    if (!responses)
        return;
    LIST_FOR_EACH(link, &responses->by_age)
    mem_free(CONTAINER_OF(link, Permit, link));
    map_done(&responses->by_subject);
    mem_free(responses);
}

static bool is_expired(const Responses *responses, const Permit *permit, uint64_t now_ns) {
    return responses->expire_ns && now_ns - permit->since_ns > responses->expire_ns;
}

void responses_permit(Responses *responses, Slice reply, uint64_t now_ns) {
    responses_permit_via(responses, reply, (Slice){0}, now_ns);
}

void responses_permit_via(Responses *responses, Slice reply, Slice subscription, uint64_t now_ns) {
    const size_t bytes = reply.len + subscription.len;
    Permit *permit = map_get(&responses->by_subject, reply);
    if (permit && subscription.len && !slice_equal(subscription, subscription_of(permit))) {
        drop(responses, permit);
    } else if (permit) {
        permit->used = 0;
        permit->since_ns = now_ns;
        list_remove(&permit->link);
        list_push_back(&responses->by_age, &permit->link);
        return;
    }
    while (!list_is_empty(&responses->by_age)) {
        Permit *oldest = CONTAINER_OF(responses->by_age.next, Permit, link);
        bool has_room = responses->by_subject.len < RESPONSES_MAX &&
                        responses->subject_bytes + bytes <= RESPONSES_SUBJECT_BYTES_MAX;
        if (has_room && !is_expired(responses, oldest, now_ns))
            break;
        drop(responses, oldest);
    }
    permit = mem_zalloc(sizeof *permit + bytes);
    memcpy(permit->subject, reply.ptr, reply.len);
    if (subscription.len)
        memcpy(permit->subject + reply.len, subscription.ptr, subscription.len);
    permit->len = (uint32_t)reply.len;
    permit->subscription_len = (uint32_t)subscription.len;
    responses->subject_bytes += bytes;
    permit->since_ns = now_ns;
    list_push_back(&responses->by_age, &permit->link);
    map_put(&responses->by_subject, subject_of(permit), permit);
}

Slice responses_subscription_of(const Responses *responses, Slice reply) {
    const Permit *permit = map_get(&responses->by_subject, reply);
    return permit ? subscription_of(permit) : (Slice){0};
}

bool responses_use(Responses *responses, Slice subject, uint64_t now_ns) {
    Permit *permit = map_get(&responses->by_subject, subject);
    if (!permit)
        return false;
    permit->used++;
    bool is_permitted = !is_expired(responses, permit, now_ns) &&
                        (responses->max == 0 || permit->used <= responses->max);
    if (!is_permitted || permit->used == responses->max)
        drop(responses, permit);
    return is_permitted;
}

bool responses_use_for_part(Responses *responses, Slice subject, uint64_t now_ns) {
    if (!responses_use(responses, subject, now_ns))
        return false;
    /* The second stands for an inbox in an account that imports the service. */
    if (slice_starts_with(subject, LIT("_INBOX")) || slice_starts_with(subject, LIT("_R_.")))
        responses_permit(responses, subject, now_ns);
    return true;
}
