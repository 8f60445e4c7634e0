/* JetStream as the server starts and stops it. What each worker has of it: call/jetstream_root.h.
 */
#pragma once

#include "io/worker.h"
#include "journal/journal.h"
#include "stream/call/jetstream_root.h"

/* Set-up: opens the store, replays it, creates streams on their homes and the API ports. options
 * stays the caller's and must live on. Logs what recovery found. The same errors as log_open. */
MUST_CHECK Status jetstream_open(const JetStreamOptions *options, Worker **all,
                                 JournalStore **out_store);
/* This works like jetstream_open, but returns ERR_AGAIN where that would give up a checkpoint or a
 * record and begin again. */
MUST_CHECK Status jetstream_open_once(const JetStreamOptions *options, Worker **all,
                                      JournalStore **out_store);
/* The buses have more accounts, or the options' limits or account_is_enabled have changed, both as
 * long as the buses' accounts are many. While the workers do not run. An account whose streams were
 * not opened at the start, since it had no JetStream then, is disabled again: it waits for the next
 * one. */
void jetstream_on_accounts(Worker **all);
/* After the workers were joined. */
void jetstream_close(Worker **all, JournalStore *store);

/* Tells who waits for messages of this worker's consumers that the server stops (409). */
void jetstream_end_pulls(Worker *here);
