/* AccountAsk: asks the other servers of the system account, in a cluster or behind leafnodes, for
 * JWTs of accounts. On the main worker. */
#pragma once

#include "io/worker.h"
#include "proto/nkey.h"

typedef struct AccountAsk AccountAsk;

/* main must have a bus on its worker 0; account: index of the system account. */
AccountAsk *account_ask_new(Worker *main, size_t system_account);
/* After the workers were drained, before their buses are freed. NULL-safe. */
void account_ask_free(AccountAsk *ask);

/* Calls heard with each answer, or without wants_all only with the first. The last call has an
 * empty text, at the latest after timeout_ns. */
void account_ask_send(AccountAsk *ask, Slice subject, Slice payload, bool wants_all,
                      uint64_t timeout_ns, void (*heard)(void *cookie, Slice text), void *cookie);
