/* Claims: what the JWTs (proto/jwt.h) of operators, accounts and users say, as plain data. All
 * texts and lists lie in the arena they were read with. What is hostile or unknown in them is
 * refused with a text that names it; nothing here looks at the clock. */
#pragma once

#include <stdint.h>

#include "auth/export.h"
#include "auth/permissions.h"
#include "base/arena.h"
#include "base/buf.h"
#include "bus/bus.h"
#include "proto/jwt.h"

typedef struct ClaimList {
    Slice *at;
    size_t count;
} ClaimList;

/* -1 = no limit. Without one said, it is 0: nothing. */
typedef struct UserLimits {
    int64_t subs, data, payload;
} UserLimits;

/* A time of day in seconds. */
typedef struct ClaimHours {
    Slice start, end;
    int start_s, end_s;
} ClaimHours;

/* What a user may do, and how it may connect. Of the user, or of the scope of a signing key. */
typedef struct UserGrant {
    PermissionsOptions permissions;
    UserLimits limits;
    ClaimList sources; /* networks, "10.0.0.0/8"; none = from everywhere */
    ClaimHours *hours; /* none = always */
    size_t hour_count;
    Slice time_zone; /* of the hours; empty = the local one */
    bool is_bearer;  /* whoever shows the JWT need not sign */
    bool needs_proxy;
    unsigned connections; /* AuthConnection; 0 = all */
    Slice ignored;        /* an entry of the permissions that matches nothing, and was left out */
} UserGrant;

typedef struct UserClaims {
    Jwt jwt;
    UserGrant grant;
    Slice issuer_account; /* when a signing key issued it */
    ClaimList tags;
} UserClaims;

/* A key of an account or operator that signs in its name. */
typedef struct SigningKey {
    Slice key, role;
    bool has_scope;     /* users that it issues get the template, and no rights of their own */
    Slice scope_text;   /* as it stands in the JWT */
    UserGrant scope;    /* texts may have {{functions}}: template.h */
    bool has_bad_hours; /* in its scope: its users are refused */
} SigningKey;

typedef struct ClaimMapping {
    Slice from;
    MappingDest *dests;
    size_t count;
} ClaimMapping;

/* -1 = no limit, 0 = none of it. */
typedef struct AccountJetStreamClaims {
    int64_t memory, disk, streams, consumers, max_ack_pending, memory_stream, disk_stream;
    bool max_bytes_required;
} AccountJetStreamClaims;

enum { CLAIM_TIERS = 5 }; /* "R1" to "R5" */

typedef struct AccountClaims {
    Jwt jwt;
    int64_t subs, data, payload, connections, leafs;
    bool no_bearers;
    AccountJetStreamClaims jetstream; /* without tiers */
    AccountJetStreamClaims tiers[CLAIM_TIERS];
    unsigned tier_set; /* bit i: tiers[i] is there */
    SigningKey *keys;
    size_t key_count;
    ClaimList plain_keys; /* those without a scope */
    Revocation *revocations;
    size_t revocation_count;
    PermissionsOptions default_permissions;
    ClaimMapping *mappings;
    size_t mapping_count;
    Slice trace_dest;
    int64_t trace_percent;
    ClaimList tags;
    /* Others decide who its users are: auth callout. */
    ClaimList auth_users, allowed_accounts;
    Slice xkey;
    ExportList exports;
    ImportList imports;
    /* Each tells of the first such part, or is empty. */
    Slice ignored; /* a part that cannot work; the rest does */
    Slice flaw;    /* nats-server refuses the JWT for it, but it lets nobody in */
} AccountClaims;

typedef struct OperatorClaims {
    Jwt jwt;
    ClaimList signing_keys;
    Slice system_account, account_server_url;
    Slice server_version; /* the oldest that may run it; empty = any */
    bool is_strict;       /* accounts and users are signed by signing keys only */
} OperatorClaims;

/* ERR_SYNTAX and ERR_DENIED as jwt_read; ERR_SYNTAX also for claims of another type. */
MUST_CHECK Status claims_read_operator(Slice token, Arena *arena, Buf *out_error,
                                       OperatorClaims *out);
MUST_CHECK Status claims_read_account(Slice token, Arena *arena, Buf *out_error,
                                      AccountClaims *out);
MUST_CHECK Status claims_read_user(Slice token, Arena *arena, Buf *out_error, UserClaims *out);
/* The token is one that claims_read_user has accepted before, so its signature is not checked. */
MUST_CHECK Status claims_read_user_again(Slice token, Arena *arena, Buf *out_error,
                                         UserClaims *out);

bool claim_list_has(const ClaimList *list, Slice text);
/* The list and its texts lie in arena. */
ClaimList claim_list_copy(Arena *arena, const Slice *from, size_t count);
