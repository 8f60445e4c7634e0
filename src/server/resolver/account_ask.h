/* AccountAsk: asks for JWTs of accounts in the system account. Other servers of the cluster or
 * behind leafnodes answer, and so may clients. On the main worker. */
#pragma once

#include "io/worker.h"
#include "proto/nkey.h"

typedef struct AccountAsk AccountAsk;

/* main must have a bus on its worker 0; account: index of the system account. */
AccountAsk *account_ask_new(Worker *main, size_t system_account);
/* After the workers were drained, before their buses are freed. NULL-safe. */
void account_ask_free(AccountAsk *ask);

typedef struct AccountQuestion {
    Slice subject, payload; /* borrowed for account_ask_send */
    bool wants_all;         /* else the first answer ends it, and so does the lack of listeners */
    uint64_t timeout_ns;    /* without an answer */
    /* For each answer. The last call has an empty text. */
    void (*heard)(void *cookie, Slice text);
    /* So many servers, this one included, have sent all that they have. May be NULL. */
    void (*on_complete)(void *cookie, size_t servers);
    void *cookie;
} AccountQuestion;

void account_ask_send(AccountAsk *ask, const AccountQuestion *what);
