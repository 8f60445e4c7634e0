/* The leader of a stream withdraws its interest before it steps down, and stores what still comes.
 * Other workers may have mailed publishes for it to the account's home. So they hear of the
 * withdrawal first, and the home keeps the subscription until a round has passed them all. The
 * leader's barrier (jetstream/catalog/meta/barrier.h) is confirmed after a later round. */
#include "cluster/peer_private.h"
#include "io/round.h"

/* Those of an account that share a round. They name no subscription, as its link may end first. */
typedef struct Withdrawals {
    Round round;
    PeerAccount *account;
    Arena *arena; /* of subjects */
    VEC(Slice) subjects;
} Withdrawals;

static void remove_if_withdrawn(const PeerAccount *account, Slice subject) {
    const InterestFrame gone = {.subject = subject};
    for (size_t i = 0; i < account->peers.len; i++) {
        const Sub *sub = peer_find_sub(account->peers.at[i], &gone);
        if (sub && sub->is_withdrawn)
            peer_on_interest(account->peers.at[i], &gone);
    }
}

static void on_round_end(Round *round) {
    Withdrawals *withdrawals = CONTAINER_OF(round, Withdrawals, round);
    PeerAccount *account = withdrawals->account;

    for (size_t i = 0; i < withdrawals->subjects.len; i++)
        remove_if_withdrawn(account, withdrawals->subjects.at[i]);
    if (account->withdrawals == withdrawals)
        account->withdrawals = NULL;
    vec_done(&withdrawals->subjects);
    arena_free(withdrawals->arena);
    mem_free(withdrawals);
}

static Withdrawals *open_withdrawals(PeerAccount *account) {
    if (account->withdrawals && !account->withdrawals->round.has_left)
        return account->withdrawals;
    Withdrawals *withdrawals = account->withdrawals = mem_alloc(sizeof *withdrawals);
    *withdrawals = (Withdrawals){.account = account, .arena = arena_new_small()};
    round_begin(&withdrawals->round, account->ports->home, on_round_end);
    return withdrawals;
}

void peer_on_withdrawal(PeerPort *peer, const InterestFrame *frame) {
    Sub *sub = peer_find_sub(peer, &(InterestFrame){.subject = frame->subject});
    if (!sub || sub->is_withdrawn)
        return;
    Withdrawals *withdrawals = open_withdrawals(peer->account);
    vec_push(&withdrawals->subjects, arena_copy(withdrawals->arena, frame->subject));
    sub_set_withdrawn(sub, true);
}
