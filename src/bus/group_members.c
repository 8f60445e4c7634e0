#include "bus/group_members.h"

#include "bus/bus_private.h"

static uint64_t members_of(const Receivers *receivers) {
    uint64_t members = receivers->remote_total;

    if (!queue_is_marked(receivers->queue))
        return members + receivers->own_count;
    for (uint32_t i = 0; i < receivers->own_len; i++)
        members += receivers->own[i] ? sub_members(receivers->own[i]) : 0;
    return members;
}

/* The bus keeps a group in up to four parts, by the marks of their queues. *out_first gets the
 * queue of the first part that exists. */
static uint64_t count(Account *account, Slice subject, Slice name, Slice *out_first) {
    const char marks[] = {SUB_PEER_MARK, SUB_FAR_MARK, SUB_GATEWAY_MARK};
    uint64_t members = 0;
    Buf marked = {0};
    Receivers receivers;

    buf_append_char(&marked, 0);
    buf_append(&marked, name);
    for (size_t i = 0; i <= sizeof marks; i++) {
        if (i)
            marked.ptr[0] = marks[i - 1];
        if (!interest_receivers(&account->interest, subject, i ? buf_slice(&marked) : name,
                                &receivers))
            continue;
        if (!members)
            *out_first = receivers.queue;
        members += members_of(&receivers);
    }
    buf_done(&marked);
    return members;
}

uint64_t account_group_members(Account *account, Slice subject, Slice name) {
    ASSERT_HOME(account->bus);
    return count(account, subject, name, &(Slice){0});
}

void account_each_group(Account *account, Slice literal,
                        void (*each)(void *cookie, Slice name, uint64_t members), void *cookie) {
    Matched matched;
    Receivers receivers;

    ASSERT_HOME(account->bus);
    interest_match(&account->interest, literal, &matched);
    for (size_t i = 0; i < matched.len; i++) {
        if (!slice_equal(ref_subject(matched.at[i]), literal))
            continue;
        for (uint32_t at = 0; ref_next_receivers(matched.at[i], &at, &receivers);) {
            const Slice name = queue_name(receivers.queue);
            Slice first = {0};
            const uint64_t members = name.len ? count(account, literal, name, &first) : 0;
            if (members && slice_equal(first, receivers.queue))
                each(cookie, name, members);
        }
    }
    matched_done(&matched);
}
