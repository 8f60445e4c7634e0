/* Hosting: any replica of a stream serves the consumers that the log does not keep, such as
 * watchers. The server that serves one is its *host*. The other replicas keep a *stub* of it, which
 * counts in lists and limits, tells the leader where requests go, and lets it take the consumer
 * over when the host is gone.
 *
 * A leader has both in Stream.serving. A follower has them in a set of their own, its local set,
 * which hears of every applied message and changes nothing in the stream. Those of mirrors and
 * sources are not hosted: they end with the leader. All runs on the stream's home. */
#pragma once

#include "stream/call/call.h"
#include "stream/consumer/consumer_set.h"

/* The stream is replicated and has limits retention, and all servers understand hosts. */
bool hosting_is_possible(const Stream *stream);
/* It has had no leader for stale_watcher_timeout, so it creates no consumers. */
bool hosting_is_too_stale(const Stream *stream);
/* It sends no heartbeats, since it has had no leader for that time. Without that option the time is
 * 30 s, and a read replica, which is meant to serve while it is cut off, goes on. */
bool hosting_is_silent(const Stream *stream);

/* False: the consumer lives with its stream's leader. Else *out_name is that of its host, or empty
 * while none serves it. */
bool hosting_host_of(const Consumer *consumer, Slice *out_name);

/* ---- the life of the stream ---- */

/* Stream.serving has started: it takes the local set's consumers. */
void hosting_on_lead(Stream *stream);
/* served was Stream.serving until now. Those that can go on move to the local set. */
void hosting_on_lead_end(Stream *stream, ConsumerSet *served);
/* A follower leaves its consumers to the leader. */
void hosting_release(Stream *stream);
/* This releases them for good: the replica goes, and the stream may live on. */
void hosting_end(Stream *stream);
/* Replaces a follower's Stream.consumers by an empty set. The stubs stay. */
void hosting_renew_consumers(Stream *stream);

/* ---- requests on a follower ---- */

/* NULL: this follower hosts no such consumer. */
Consumer *hosting_find(const Stream *stream, Slice name);
/* The set that answers for that name: the local one, or Stream.serving. */
ConsumerSet *hosting_set_of(const Stream *stream, Slice name);
/* As consumer_set_create. False: only the leader can do it, and the caller keeps the config and
 * call. */
bool hosting_create(Stream *stream, ConsumerRequest *request, ApiCall *call);

/* What a leader adds to a call that it passes on (API_FOR_HOST). */
typedef struct HostTicket {
    uint32_t group; /* the host may still have an earlier stream of that name */
    uint64_t index; /* the host applies this entry first */
    Slice name;     /* of the consumer; the leader may have generated it */
} HostTicket;
/* All zero: it has none. */
HostTicket hosting_ticket_of(const ApiCall *call);

/* The index up to which this replica knows entries to be committed. It covers every write that was
 * acknowledged through this server. */
uint64_t hosting_known_commit(const Stream *stream);

#define HOSTING_WAIT_NS ((uint64_t)1 * NS_PER_S)
/* For hosting_wait: no entry, but a leader. */
#define HOSTING_UNTIL_LEADER UINT64_MAX
/* Takes call. Runs then, maybe at once, when the replica has applied index or wait_ns have passed.
 * If the replica goes first, the call is routed again. */
void hosting_wait(Stream *stream, ApiCall *call, uint64_t index, uint64_t wait_ns,
                  void (*then)(ApiCall *call));

/* ---- requests on the leader ---- */

bool consumer_is_stub(const Consumer *consumer);
/* True: it has taken call, which goes to the host. Else the consumer is served here now or is gone,
 * or call is a read that the stub answers: look it up again. */
bool hosting_pass_call(Consumer *stub, ApiCall *call);
/* This works like hosting_pass_call for a pull, an ack or a flow control reply that so many servers
 * have passed on. */
bool hosting_pass_message(Consumer *stub, const Message *message, uint8_t hops);

/* ---- between replicas ---- */

/* No client can send it: other requests between servers begin with "$JS.". */
#define HOSTING_SUBJECT LIT("consumers")
/* The payload of such a request, on the account's home. */
void hosting_on_report(JetStream *js, Account *account, Slice report);

/* A read replica has created a consumer without a leader, for a client of the receiver. The payload
 * is the stream's name. */
#define STALE_LISTING_SUBJECT LIT("stale-listing")
void hosting_on_stale_listing(JetStream *js, const Account *account, Slice stream);
