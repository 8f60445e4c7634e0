/* The limits of an account at the home of its leafnodes. The main worker knows them, and what the
 * other servers of the cluster leave of them. */
#include "auth/jwt_user.h"
#include "leafnode/leaf_private.h"

typedef struct LimitsMail {
    Mail mail; /* first */
    size_t account;
    LeafLimits limits; /* to the home */
    uint64_t count;    /* to the main worker */
} LimitsMail;

static void count_arrives(Worker *main, Mail *mail) {
    LimitsMail *news = CONTAINER_OF(mail, LimitsMail, mail);
    const LeafFacts *facts = main->leafnodes->facts;
    facts->on_count(facts->cookie, news->account, news->count);
    mem_free(news);
}

void leaf_account_tell_count(const LeafAccount *account) {
    Leafnodes *leafnodes = account->leafnodes;
    if (!account->limits.has_max || leafnodes->is_ending)
        return;
    LimitsMail *news = mem_alloc(sizeof *news);
    *news = (LimitsMail){.mail.arrive = count_arrives,
                         .account = account_index(account->account),
                         .count = account->leafs.len};
    worker_post(leafnodes->home, leaf_main_worker(leafnodes), &news->mail);
}

static void close_as_excess(LeafConn *leaf) {
    leaf_close(leaf, "Maximum Account Connections Exceeded",
               "maximum account active connections exceeded");
}

bool leaf_account_admit(LeafConn *leaf) {
    const LeafAccount *account = leaf->account;
    if (!account->limits.has_max || account->leafs.len < account->limits.max_to_admit)
        return true;
    close_as_excess(leaf);
    return false;
}

LeafUserLimits leaf_user_limits(const AuthUser *user) {
    if (!user || !user->token)
        return (LeafUserLimits){UINT64_MAX, UINT64_MAX};
    const UserLimits *own = &user->token->claims.grant.limits; /* -1 = none */
    return (LeafUserLimits){(uint64_t)own->subs, (uint64_t)own->payload};
}

/* configured: 0 = no limit. */
static uint64_t lower(uint64_t limit, uint64_t configured) {
    return configured && configured < limit ? configured : limit;
}

uint64_t leaf_max_subs(const LeafConn *leaf) {
    return lower(lower(leaf->user_limits.subs, leaf->leafnodes->facts->max_subs),
                 leaf->account->limits.max_subs);
}

uint64_t leaf_max_payload(const LeafConn *leaf) {
    return lower(lower(leaf->user_limits.payload, LIMIT_PAYLOAD_BYTES),
                 leaf->account->limits.max_payload);
}

static void limits_arrive(Worker *home, Mail *mail) {
    LimitsMail *news = CONTAINER_OF(mail, LimitsMail, mail);
    LeafAccount *account = home->leafnodes->accounts[news->account];
    bool had_max = account->limits.has_max;
    account->limits = news->limits;
    mem_free(news);
    if (!had_max)
        leaf_account_tell_count(account);
    /* The newest first. A remote of this server would only be dialled again. */
    for (size_t i = account->leafs.len;
         account->limits.has_max && i-- > account->limits.max_to_keep;)
        if (account->leafs.at[i]->target == NULL)
            close_as_excess(account->leafs.at[i]);
}

void leafnodes_set_limits(Leafnodes *main, size_t account, const LeafLimits *limits) {
    ASSERT_HOME(main);
    LimitsMail *news = mem_alloc(sizeof *news);
    *news = (LimitsMail){.mail.arrive = limits_arrive, .account = account, .limits = *limits};
    worker_post(main->home, leaf_home_of(main, account), &news->mail);
}
