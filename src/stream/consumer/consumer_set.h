/* ConsumerSet: the consumers of one stream, and which of them want a subject. Called by stream.c;
 * implemented beside consumer.c. */
#pragma once

#include "stream/config/consumer_config.h"
#include "stream/consumer/pull_request.h"
#include "stream/message/stream_read.h"

typedef struct Consumer Consumer;
typedef struct ConsumerSet ConsumerSet;

ConsumerSet *consumer_set_new(Stream *stream);
/* Frees all consumers, without effects but for those that consumer_set_stop has left. A large set,
 * with very many consumers or waiting pulls, does nothing more, and is freed in steps. */
void consumer_set_free(ConsumerSet *set);
/* The server stops: those steps end for all sets of the worker. Unless JetStream is closing, pulls
 * and watchers are told. */
void consumer_sets_finish_ending(JetStream *js);
size_t consumer_set_count(const ConsumerSet *set);
/* O(consumers). */
uint64_t consumer_set_count_pending_acks(const ConsumerSet *set);
/* The set has more consumers than the stream or the account allows. O(consumers). */
bool consumer_set_exceeds_limit(const ConsumerSet *set);
/* Not counting direct (internal) ones. */
size_t consumer_set_visible_count(const ConsumerSet *set);
/* In a set that has started, the consumer has too. */
Consumer *consumer_set_find(const ConsumerSet *set, Slice name);
/* Up to max of them in the order of their names, from an index on, without direct ones; how many.
 * In the turn arena. O(page + log n). */
size_t consumer_set_page(ConsumerSet *set, size_t from, size_t max, Consumer ***out_consumers);
/* The direct ones; how many. In the turn arena. O(consumers) if there are any. */
size_t consumer_set_direct(const ConsumerSet *set, Consumer ***out_consumers);
/* The index, for a page, of the first one whose name comes after name. */
size_t consumer_set_index_after(ConsumerSet *set, Slice name);

/* The logged consumers of a set that has not started, once more. */
ConsumerSet *consumer_set_copy(ConsumerSet *set);
/* False: the set is small. Else it is copied in steps, and then ready is to call consumer_set_copy,
 * which is quick unless the stream has applied an entry meanwhile. */
bool consumer_set_copy_ahead(ConsumerSet *set, void (*ready)(Stream *stream));
/* Ends those steps, if there are any, without ready. */
void consumer_set_cancel_copy(ConsumerSet *set);
/* The stream has become replicated, so more of its consumers have entries. True: a replay may give
 * another state. Either there were such consumers, or one awaits acks: its ack floor depends on
 * deliveries that the log tells only after an ack or a removal. */
bool consumer_set_log_more(ConsumerSet *set);
/* The stream is to keep only what its consumers want, so every replica and every replay must know
 * them all. Proposes the state of each one that the log does not keep. */
void consumer_set_log_all(ConsumerSet *set);
/* For the same change: mirrors and sources get consumers that keep what they have not stored. */
void consumer_set_make_sourcing_durable(ConsumerSet *set);

/* The stream has another account than at its recovery: long ack subjects name it. Before the set
 * starts. */
void consumer_set_on_account(ConsumerSet *set);
/* After recovery or for a new stream: timers, interest, first pump. Very many consumers of a
 * leader's copy start in steps, or when somebody asks for them. */
void consumer_set_start(ConsumerSet *set);
/* JetStream of the account is switched off: nothing is delivered any more, waiting pulls are
 * answered, very many in steps. Or on again: then those that are left wait on. */
void consumer_set_serve(ConsumerSet *set, bool is_served);
/* The server stops: all waiting pulls get 409 Server Shutdown, in one turn. */
void consumer_set_end_pulls(ConsumerSet *set);
/* Another server serves from now on: waiting pulls and watchers are told, in steps if the set is
 * large. Frees the set. */
void consumer_set_hand_over(ConsumerSet *set);
/* Before the stream goes: answers waiting requests (409 Consumer Deleted) and sends advisories.
 * Those of a large set follow in steps after consumer_set_free. */
void consumer_set_stop(ConsumerSet *set);
/* Before consumer_set_stop. True: pulls will get their status in those steps. Then it takes call,
 * the stream's deletion, which succeeds after the last. */
bool consumer_set_holds_answer(ConsumerSet *set, ApiCall *call);

/* A follower's Stream.serving passes these events on to the consumers that it hosts (hosting.h).
 *
 * The stream stored a message (bytes in memory): visits only consumers whose filters cover it;
 * those that are caught up send it at once. */
void consumer_set_on_stored(ConsumerSet *set, const StoredMsg *msg);
typedef enum RemovalKind {
    REMOVAL_SILENT,
    REMOVAL_ADVISED,  /* consumers that await its ack send 'terminated' advisories */
    REMOVAL_UNNEEDED, /* silent; consumer_set_needs has said no, so the set does not ask again */
} RemovalKind;
/* A message is about to be removed by a limit, an expiry, a delete, a purge or its retention. */
void consumer_set_on_removed(ConsumerSet *set, uint64_t seq, Slice subject, RemovalKind kind);
/* A purge removes count messages of the subject: seq, and others below consumer_set_alike_until. */
void consumer_set_on_removed_many(ConsumerSet *set, uint64_t seq, Slice subject, uint64_t count);
/* From seq to below the result, no message awaits an ack, and each consumer has passed either all
 * or none. The result may be too low. O(consumers that are behind), up to a limit. */
uint64_t consumer_set_alike_until(const ConsumerSet *set, uint64_t seq);
/* The disk does not give a live message: nobody awaits it; or it gives it again. */
void consumer_set_on_damaged(ConsumerSet *set, uint64_t seq, Slice subject, bool is_damaged);
/* A purge of those messages (filter may be empty) is over: positions move to what is left.
 * first_kept: the first message that filter still covers; 0 = none. */
void consumer_set_on_purged(ConsumerSet *set, Slice filter, uint64_t first_kept);
/* Everything below first_seq went at once (purge of all): cheaper than one by one. */
void consumer_set_on_purged_all(ConsumerSet *set, uint64_t last_seq);
/* The set is the one that entries tell of (stream->consumers). A consumer still needs seq
 * (interest, work queue) if it matches and is not consumed. On work queues only an ack counts. */
bool consumer_set_needs(const ConsumerSet *set, uint64_t seq, Slice subject);
/* Whether any consumer's filter covers subject (interest retention: else it is not stored). */
bool consumer_set_wants(const ConsumerSet *set, Slice subject);
/* The stream's clock was ahead and went back: the delays of NAKs that only entries tell of go back
 * with it. A consumer that has started has them by the monotonic clock. */
void consumer_set_on_clock_back(ConsumerSet *set, int64_t from_ns, int64_t to_ns);
/* The stream's config changed. Very many consumers learn of it in steps. */
void consumer_set_on_config(ConsumerSet *set);

/* An applied entry of type RECORD_CONSUMER_*. call may be NULL. Deltas of _STATE by this process
 * were done when made: is_recovery says to do them now. ack_replies: see ConsumerProposal. */
void consumer_set_apply(ConsumerSet *set, const Record *record, ApiCall *call, Slice ack_replies,
                        bool is_recovery);
/* Before a running server applies a RECORD_CONSUMER_PUT to stream->consumers, this searches the
 * stream for a new consumer's position. False means that the search goes on, and the entry is to
 * wait. */
bool consumer_set_prepare(ConsumerSet *set, const Record *record);
/* The entry is applied: frees what was prepared. */
void consumer_set_forget_prepared(ConsumerSet *set);
/* Recovery: the disk has lost an entry, which may have told of deliveries. */
void consumer_set_on_lost(ConsumerSet *set);
/* The entry did not become durable. */
void consumer_set_refused(ConsumerSet *set, const Record *record, ApiCall *call, Status why);

/* A consumer as an archive has it. */
typedef struct RestoredPending {
    uint64_t sseq, dseq;
    uint32_t deliveries;
    int64_t delivered_ns; /* the last time; 0 = not known */
} RestoredPending;
typedef struct RestoredConsumer {
    Slice name;
    const ConsumerConfig *config;
    int64_t created_ns, now_ns;
    uint64_t delivered_dseq, delivered_sseq, floor_dseq, floor_sseq;
    const RestoredPending *pending; /* ascending by sseq */
    size_t pending_count;
    const uint64_t *given_up; /* the sequences that have reached max_deliver, ascending */
    size_t given_up_count;
} RestoredConsumer;
/* {"config":...,"state":...} as archives have it. */
void consumer_archive_write(Buf *out, const Consumer *consumer);
/* Payload of RECORD_CONSUMER_RESTORE. */
void consumer_restore_write(Buf *out, const RestoredConsumer *from);

/* For the stream's checkpoint. */
void consumer_set_save(const ConsumerSet *set, Buf *out);
/* This saves in steps, as of the moment it begins: whoever changes before its turn is saved then.
 * It takes the bytes of state, which precede the consumers. */
void consumer_set_save_begin(ConsumerSet *set, Buf *state);
/* Saves one more; false when there is none. */
bool consumer_set_save_one(ConsumerSet *set);
/* The empty out gets those bytes, and behind them what consumer_set_load takes, as a packed slice.
 * out is NULL: the saving is given up. */
void consumer_set_save_end(ConsumerSet *set, Buf *out);
MUST_CHECK Status consumer_set_load(ConsumerSet *set, Slice saved);

/* API, on home: each answers call (takes it), now or when applied. Create takes request->config
 * too; the API has checked the subject's form (10016..10020), the rest is checked here. */
void consumer_set_create(ConsumerSet *set, ConsumerRequest *request,
                         Slice name /* empty: generated */, ApiCall *call);
/* The consumer exists, or its creation is in flight. */
bool consumer_set_knows(const ConsumerSet *set, Slice name);
/* Takes its turn behind the creations, updates and deletions of that name that are in flight. */
void consumer_set_delete(ConsumerSet *set, Slice name, ApiCall *call);
void consumer_set_pause(ConsumerSet *set, Slice name, int64_t until_ns, ApiCall *call);
void consumer_set_unpin(ConsumerSet *set, Slice name, Slice group, ApiCall *call);
/* is_forced: also where its deliver policy would not allow seq. */
void consumer_set_reset(ConsumerSet *set, Slice name, uint64_t seq, bool is_forced, ApiCall *call);

/* True: the consumer still counts its messages after a start, and is now the next to finish. Info
 * and stats of such a consumer would count all of them in one turn. */
bool consumer_hurry_count(Consumer *consumer);
/* True: very many pulls wait, and the consumer checks in steps who listens to them, as of
 * since_ns (mono) or later. Until then its info and stats may count some whose clients are gone. */
bool consumer_checks_pulls(Consumer *consumer, uint64_t since_ns);
/* The pulls that wait, whether or not somebody listens. O(1). */
size_t consumer_pulls_at_most(const Consumer *consumer);
typedef enum ShownConfig {
    SHOW_NO_CONFIG,
    SHOW_CONFIG,
    SHOW_CONFIG_WITH_DYNAMIC_METADATA,
    SHOW_CONFIG_TO_OWNER, /* the same without CONSUMER_OWNER_KEY */
} ShownConfig;
/* Object of consumer info, fields only (the caller has begun the object and closes it): stream_name
 * ... ts, priority_groups. */
void consumer_info_write(Buf *out, Consumer *consumer, ShownConfig shown);
/* How many filters, backoffs, priority groups and pairs of metadata its info lists. */
size_t consumer_config_items(const Consumer *consumer);
Slice consumer_name(const Consumer *consumer);
/* On how many servers of its stream tools see it (group_view_narrow); SIZE_MAX: on all. */
size_t consumer_shown_replicas(const Consumer *consumer);

/* What its info says in numbers. */
typedef struct ConsumerStats {
    uint64_t delivered_dseq, delivered_sseq, floor_dseq, floor_sseq;
    uint64_t ack_pending, redelivered, waiting, pending;
    Slice description; /* borrowed from consumer */
} ConsumerStats;
void consumer_stats(Consumer *consumer, ConsumerStats *out_stats);

/* $JS.API.CONSUMER.MSG.NEXT.S.C: reads the request's text; false: inbox got the reason. Strings of
 * the body are good for this turn. */
MUST_CHECK bool consumer_read_pull(Consumer *consumer, Slice inbox, Slice text, PullBody *out_body);
/* It waits, or gets its status at once. */
void consumer_on_pull(Consumer *consumer, Slice inbox, const PullBody *body);
/* $JS.ACK....: tokens after the consumer's name. False: no such thing (503 to a requester). */
bool consumer_on_ack(Consumer *consumer, Slice tokens, const Message *message);
/* $JS.FC.S.C.token */
void consumer_on_flow_reply(Consumer *consumer, Slice token, const Message *message);
bool consumer_has_flow_control(const Consumer *consumer);
/* It has nothing to deliver, and entries of its stream are on their way. */
bool consumer_awaits_entries(const Consumer *consumer);
/* Whether it has an ack subscription (ack policy is not none / flow control). */
bool consumer_takes_acks(const Consumer *consumer);
