/* The command line. Most fields are set by the option of the same name. */
#pragma once

#include <stdint.h>

enum { SERVERS_MAX = 8 };

typedef struct Options {
    const char *host[SERVERS_MAX];
    int port[SERVERS_MAX], server_count;
    int pids[SERVERS_MAX], pid_count; /* the processes to measure */
    const char *workload, *storage, *ack;
    const char *name; /* of the bucket, or of the stream to scan */
    uint64_t n;       /* operations to do; a workload leaves the number that it measured */
    uint64_t warm;    /* operations before those */
    uint64_t keys;
    uint64_t after;    /* a sequence */
    uint64_t winbytes; /* published but not yet delivered, at most */
    double time;       /* seconds to run instead of n, the first tenth as a warm-up */
    double rate;       /* publishes a second; 0: unlimited */
    double gap_ms;     /* between updates of a watched bucket */
    double hold;       /* seconds for which idle connections stay */
    int window;        /* outstanding requests of each connection */
    int size, conns, pubs, subs, subjects, replicas, batch, history, watchers, updates, responders;
    int groups;   /* of jspub's subjects, which then are js.GROUP.NUMBER */
    bool spread;  /* connect to all servers in turn */
    bool core;    /* plain subscriptions instead of watchers */
    bool seqkeys; /* keys in order instead of at random */
    bool reuse;   /* the stream and its data exist */
    bool spin;    /* poll without sleeping */
    bool tls;     /* the certificate is not verified */
    const char *user, *password;
} Options;

extern Options options;

/* words ends with NULL. Exits with a message if they are invalid. */
void options_parse(char **words);
