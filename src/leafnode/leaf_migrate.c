/* jetstream_cluster_migrate: the clients of a hub do not reach a leader that has lost its link to
 * that hub. So the server lets other replicas lead the account's streams meanwhile. On the main
 * worker. */
#include "catalog/meta/unfit.h"
#include "leafnode/leaf_remote.h"

typedef struct CutOffMail {
    Mail mail; /* first */
    size_t account;
    bool is_cut_off;
} CutOffMail;

static void cut_off_arrives(Worker *here, Mail *mail) {
    CutOffMail *news = CONTAINER_OF(mail, CutOffMail, mail);
    if (news->is_cut_off)
        map64_put(&here->leafnodes->cut_off, news->account, here);
    else
        map64_remove(&here->leafnodes->cut_off, news->account);
    if (here->jetstream)
        unfit_note_reluctance(here->jetstream);
    mem_free(news);
}

static bool misses_a_remote(const LeafRemotes *remotes, size_t account) {
    for (size_t i = 0; i < remotes->all.len; i++)
        if (remotes->all.at[i]->is_missed && remotes->all.at[i]->options.account == account)
            return true;
    return false;
}

static void set_missed(LeafRemote *remote, bool is_missed) {
    Worker *home = remote->remotes->main->home;
    size_t account = remote->options.account;

    if (remote->is_missed == is_missed || !remote->remotes->is_started)
        return;
    remote->is_missed = is_missed;
    bool is_cut_off = misses_a_remote(remote->remotes, account);
    for (unsigned i = 0; i < home->count; i++) {
        CutOffMail *news = mem_zalloc(sizeof *news);
        *news = (CutOffMail){{.arrive = cut_off_arrives}, account, is_cut_off};
        worker_post(home, home->all[i], &news->mail);
    }
}

void leaf_migrate_on_timer(Timer *timer) {
    set_missed(CONTAINER_OF(timer, LeafRemote, migrate_timer), true);
}

void leaf_migrate_on_end(LeafRemote *remote) {
    Worker *home = remote->remotes->main->home;
    int64_t delay_ns = remote->options.migrate_delay_ns;

    if (remote->options.migrates && !timer_is_set(&remote->migrate_timer))
        timer_set(home, &remote->migrate_timer,
                  home->now_ns + (delay_ns > 0 ? (uint64_t)delay_ns : 0));
}

void leaf_migrate_cancel(LeafRemote *remote) {
    timer_cancel(remote->remotes->main->home, &remote->migrate_timer);
    set_missed(remote, false);
}
