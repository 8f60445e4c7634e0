/* What the catalog asks the listeners about stored keys, and $JS.API.HW.S3KEY.CONNECTIONS, which
 * asks those of all servers. It needs no meta leader. */
#pragma once

#include "catalog/catalog.h"

typedef struct KeyCounts KeyCounts;

typedef struct KeyUsers {
    /* A user or an S3 key of the configuration has that name. */
    bool (*has_login)(const Worker *here, Slice name);
    /* Calls key_counts_add for the connections of that worker. */
    void (*count)(const Worker *here, KeyCounts *counts);
} KeyUsers;

/* Asks has_login, if the server has listeners. */
bool key_users_have(const JetStream *js, Slice name);

/* with_old_secret: how many of these connections. Names of other logins are left out later. */
void key_counts_add(KeyCounts *counts, Slice name, uint64_t connections, uint64_t with_old_secret);

/* On the catalog's worker. Takes call. */
void key_users_answer(ApiCall *call);
/* CATALOG_ASK_KEY_USERS. Its body is a number. The answer repeats it, and then has for each key:
 * u32 connections | u32 of those with the old secret | u32 length | name. */
void key_users_on_question(Catalog *catalog, Slice server, Slice body);
