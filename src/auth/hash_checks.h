/* HashChecks: checks passwords against their bcrypt hashes, which takes 100 ms and more of CPU
 * each. One for the process.
 *
 * Questions wait on the main worker, without a limit of their own: an asker has one at a time. A
 * few threads answer them. One address and user never gets all these threads, and
 * takes turns with the others. Answers are cached for some minutes under a keyed hash, so a client
 * that reconnects, or a thousand with one password, cost one check.
 *
 * The threads have a low priority, so that guesses take no time from clients. On a busy machine
 * such a thread needs longer than a client waits. So one check at a time runs at the server's own
 * priority, unless somebody guesses. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/slice.h"
#include "io/worker.h"

/* So many different wrong passwords, each tried within the last minute, count as guessing. */
enum { HASH_CHECKS_WRONG_MAX = 8 };

typedef struct HashChecks HashChecks;
typedef struct HashCheck HashCheck;

typedef struct HashQuestion HashQuestion;
struct HashQuestion {
    Slice hash, secret;
    Slice user, address; /* who asks: for the turns */
    /* On the worker that asked; question holds copies, borrowed for the call. */
    void (*done)(void *asker, const HashQuestion *question, bool matches);
    void *asker;
};

/* threads >= 1. */
HashChecks *hash_checks_new(Worker *main, unsigned threads);
/* After workers_join. Waits for the checks that run. NULL-safe. */
void hash_checks_stop(HashChecks *checks);
/* After that, and after workers_drain if it is called. NULL-safe. */
void hash_checks_free(HashChecks *checks);

/* On home. Copies question; the result is borrowed until question->done is called, never during
 * this call, or until it is dropped. */
HashCheck *hash_checks_ask(HashChecks *checks, Worker *home, const HashQuestion *question);
/* On home: the asker may have lost interest. If other questions wait, this one is answered with
 * false. NULL-safe. */
void hash_check_leave(HashCheck *check);
/* On home: the asker is gone; nothing is called. NULL-safe. */
void hash_check_drop(HashCheck *check);
