/* LeafRemote: a server that this one connects to, on the main worker. For this folder only. */
#pragma once

#include "leafnode/leaf_private.h"

typedef struct LeafRemote {
    LeafRemotes *remotes;
    uint64_t id;
    Arena *arena;
    LeafRemoteOptions options; /* in arena */
    VEC(LeafUrl) urls;         /* configured, then those it told of */
    Arena *told;               /* texts of the latter */
    size_t next_url;
    size_t next_address, addresses_left; /* of the host that is being dialled */
    char *print;                         /* all that matters of its options */
    size_t print_len;
    Timer timer;       /* until the next attempt */
    bool is_under_way; /* looked up, dialled or connected */
    bool is_connected; /* and logged in; for /healthz */
    bool is_gone;      /* freed when nothing is under way */
    unsigned attempts;
    Timer migrate_timer; /* until it is missed */
    bool is_missed;      /* it has been away for its migrate_delay_ns */
} LeafRemote;

struct LeafRemotes {
    Leafnodes *main;
    VEC(LeafRemote *) all;
    uint64_t last_id;
    uint64_t reconnect_ns, dial_timeout_ns, write_deadline_ns;
    TlsContext *usual_tls; /* for those that the configuration says nothing of; NULL: none are */
    bool is_started, is_isolated, retries_writes;
};

/* leaf_remotes.c */
void leaf_remote_free(LeafRemote *remote);
/* With these urls in place of its own, and a reference of its TLS context. */
LeafRemoteOptions leaf_remote_copy_options(Arena *arena, const LeafRemoteOptions *from,
                                           const LeafUrl *urls, size_t count);
/* A URL without a user logs in like the first that has one. */
LeafUrl leaf_remote_with_login(const LeafRemoteOptions *options, LeafUrl url);
/* Does nothing while an attempt is under way, or dialling has stopped. */
void leaf_remote_dial_after(LeafRemote *remote, uint64_t delay_ns);

/* leaf_migrate.c. An attempt or a connection has ended. */
void leaf_migrate_on_end(LeafRemote *remote);
/* The remote is connected, or is removed. */
void leaf_migrate_cancel(LeafRemote *remote);
void leaf_migrate_on_timer(Timer *timer);

/* leaf_dial.c: begins an attempt. */
void leaf_remote_on_timer(Timer *timer);
