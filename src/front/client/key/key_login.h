/* KeyLogin: the user of all clients on one worker that have logged in with one secret of a stored
 * key. It follows the key: new grants apply to its clients, and they are closed when it ends. */
#pragma once

#include "catalog/keys/key_users.h"
#include "front/client/client.h"
#include "front/client/clients.h"
#include "front/client/key/key_rights.h"
#include "proto/grants/key_grants.h"

typedef enum KeyLoginState {
    LOGIN_CURRENT,
    LOGIN_CHANGED,
    LOGIN_GAINED_SUB, /* changed, and it may subscribe to more */
    LOGIN_REVOKED,
    LOGIN_EXPIRED,
    LOGIN_UNCONFIRMED, /* this server cannot tell whether the key still exists */
} KeyLoginState;

/* This describes a push consumer that delivers to the inbox of another login. */
typedef struct ForeignInbox {
    Buf inbox, stream, consumer;
} ForeignInbox;

typedef struct KeyLogin {
    AuthUser user;
    AuthUser mqtt_user;   /* key_publish.h does not see its publishes, so it has only subjects */
    const StoredKey *key; /* referenced */
    KeyRights *rights;
    Buf secret;
    ForeignInbox foreign; /* the inbox is empty unless the consumer that it saw last is such */
    size_t clients;
    KeyLoginState state; /* LOGIN_CURRENT, except while its clients are being told */
} KeyLogin;

extern const KeyUsers CLIENTS_AS_KEY_USERS;

/* The user name is the id of a stored key, and of no configured login. */
bool key_login_is_claimed(const Clients *clients, Slice user);
/* Admits or closes the client, or holds json, its CONNECT. */
void key_login_connect(Client *client, Slice json, const AuthClaim *claim);
/* To append to a refusal in the log, for the turn: the missing grant. "" without a stored key. */
const char *key_login_lack(const Client *client, KeyGrantKind kind, Slice subject);
/* The client's rights have refused or ended a subscription. If it has a stored key, it is closed
 * when that gains a --sub, so that it subscribes again. */
void key_login_note_refused_sub(Client *client);
/* After their clients. */
void key_logins_free(Clients *clients);
