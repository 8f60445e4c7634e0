/* LeafGuest: a connection to the port for leafnodes, on the main worker: INFO goes, CONNECT comes,
 * is checked, and the connection moves to the home of its account. For this folder only. */
#pragma once

#include "auth/callout_call.h"
#include "auth/nonce.h"
#include "leafnode/leaf_private.h"

struct LeafGuests {
    Leafnodes *main;
    Credentials *credentials;
    NonceSecret nonce_secret;
    Arena *arena; /* texts of the options */
    Slice min_version, advertised, ip;
    LeafUrls of_cluster; /* in url_arena */
    Arena *url_arena;
    bool is_isolated, allows_extensions, retries_writes;
    Compression compression;
    uint64_t auth_timeout_ns, write_deadline_ns;
    TlsOptions tls; /* only what has no texts; with a reference of its context */
    Map64 waiting;  /* id -> LeafGuest */
    Map64 admitted; /* id -> Admitted */
};

typedef struct LeafGuest {
    Conn conn; /* first: see io/conn.h */
    LeafGuests *guests;
    uint64_t id;
    Timer timer;
    Arena *arena; /* owned until it moves */
    LeafHello hello;
    Slice early;
    size_t searched;
    bool is_closed, has_asked;
    bool is_opening;      /* with TLS: the handshake is not done */
    bool is_info_due;     /* until it is */
    bool is_certified;    /* hello.user is who its certificate says */
    bool is_unmapped;     /* that names no user */
    HashCheck *check;     /* of its password, while it waits for that */
    CalloutCall *callout; /* owned, once it has ended */
    int64_t start_ns;     /* wall */
    uint16_t port;
    char ip[46];
    char nonce[NONCE_LEN];
    Compression compression; /* as offered; as agreed once has_info */
    bool has_info;
    Slice proxy; /* key of the trusted proxy that it came through; empty = none */
    AuthConnection way;
} LeafGuest;

#define GUEST_LOG(guest, level, ...)                                                               \
    do {                                                                                           \
        if (log_wants(level))                                                                      \
            leaf_log_as((level), &(guest)->conn, (guest)->ip, (guest)->port, (guest)->id,          \
                        __VA_ARGS__);                                                              \
    } while (0)

/* leaf_guest.c. format: of an -ERR, or NULL. */
void leaf_guest_close(LeafGuest *guest, const char *reason, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void leaf_guest_free(LeafGuest *guest);

/* leaf_login.c: its CONNECT is in guest->hello. */
void leaf_login(LeafGuest *guest);
void leaf_login_on_callout(LeafGuest *guest);

/* leaf_callout.c: takes call; leaf_login_on_callout follows unless the guest has gone. */
void leaf_send_callout(const LeafGuest *guest, CalloutCall *call);

/* leaf_guests.c: takes user. */
void leaf_guests_add_admitted(const LeafGuest *guest, const AuthUser *user, Worker *home);
/* Borrowed until the options or the cluster change. */
LeafUrls leaf_guests_urls(const LeafGuests *guests);
