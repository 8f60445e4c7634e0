/* Compression of lanes. Each link has its own setting, from its handshake. The control link is
 * never compressed: its frames are few and small. */
#include "cluster/cluster_private.h"

Compression link_compression_of(const ClusterOptions *options) {
    return options->compression.is_configured ? options->compression
                                              : (Compression){.mode = COMPRESSION_ACCEPT};
}

bool link_compression_agree(LinkSetup *setup, Slice theirs) {
    if (compression_agree(setup->offered.mode, theirs, &setup->agreed) != OK)
        return false;
    if (setup->lane == LANE_CONTROL)
        setup->agreed = COMPRESSION_OFF;
    return true;
}

void link_compression_adapt(PeerLink *link) {
    Compression agreed = link->setup->offered;
    agreed.mode = link->setup->agreed;
    link->level = compression_level(&agreed, link_distance_ns(link));
    if (compression_is_on(agreed.mode) && conn_is_open(&link->conn))
        compression_codec_set_level(link->conn.codec, link->level);
}

void link_compression_begin(PeerLink *link) {
    if (compression_is_on(link->setup->agreed)) {
        conn_push_codec(&link->conn, compression_codec_new(), link->setup->early);
        link->setup->early = (Slice){0};
    }
    link_compression_adapt(link);
}

static void change(PeerLink *link, const Compression *now) {
    LinkSetup *setup = link->setup;
    if (!compression_can_stay(setup->agreed, setup->offered.mode, now->mode)) {
        link_close(link, "Compression Changed");
        return;
    }
    setup->offered = *now;
    if (compression_is_on(setup->agreed) && compression_is_on(now->mode))
        setup->agreed = now->mode;
    link_compression_adapt(link);
}

typedef struct ChangeMail {
    Mail mail; /* first */
    uint64_t session;
    Compression now;
} ChangeMail;

static void change_arrives(Worker *here, Mail *mail) {
    ChangeMail *gossip = CONTAINER_OF(mail, ChangeMail, mail);
    for (size_t i = 0; i < here->cluster->links.len; i++) {
        PeerLink *link = here->cluster->links.at[i];
        if (link->is_up && link->peer->session == gossip->session)
            change(link, &gossip->now);
    }
    mem_free(gossip);
}

void link_compression_change(Cluster *main, uint64_t session, Compression now) {
    for (unsigned i = 0; i < main->home->count; i++) {
        ChangeMail *gossip = mem_alloc(sizeof *gossip);
        *gossip = (ChangeMail){{.arrive = change_arrives}, session, now};
        worker_post(main->home, main->home->all[i], &gossip->mail);
    }
}
