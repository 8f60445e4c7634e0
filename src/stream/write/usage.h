/* Usage: bytes that streams hold, per account and on the whole server, against their limits.
 *
 * Each worker counts what lives there and is the only one to write its sums; another one reads them
 * once a turn, and only where there is a limit. So what the others add within that turn is seen in
 * the next one; what is proposed here counts at once. */
#pragma once

#include "stream/config/server_room.h"
#include "stream/message/stream_read.h"

typedef struct UsageTable UsageTable;

/* Set-up: of one worker, for that many accounts. */
UsageTable *usage_table_new(size_t accounts);
void usage_table_free(UsageTable *table);
/* For more accounts than before; returns where it lies now. While the workers do not run. */
UsageTable *usage_table_grow(UsageTable *table, size_t before, size_t accounts);

/* What storing the message of record takes, as accounted. */
uint64_t usage_of_record(const Stream *stream, const Record *record);

/* A message came (bytes) or went (-bytes). */
void usage_count(Stream *stream, int64_t bytes);
/* The whole stream comes (sign 1) or goes (-1): its messages, those in flight, and its reservation.
 */
void usage_count_stream(Stream *stream, int sign);
/* A surplus replica counts against the limit of its server, but not that of its account. */
void usage_set_surplus(Stream *stream, bool is_surplus);
/* An entry with a message was proposed; it was applied or refused. */
void usage_propose(Stream *stream, const Record *record);
void usage_complete(Stream *stream, const Record *record);

/* What an account holds on this server in streams with `tier` replicas; tier 0: in all. */
uint64_t usage_of_account(const JetStream *js, size_t account, unsigned tier, Storage storage);
/* This is the sum of all servers, as it counts against the account's limit, or that of the tier. */
uint64_t usage_of_account_in_cluster(const JetStream *js, size_t account, unsigned tier,
                                     Storage storage);
/* What all accounts hold here, with surplus replicas. */
uint64_t usage_of_server(const JetStream *js, Storage storage);
/* The part of that in streams without a reservation. */
uint64_t usage_unreserved(const JetStream *js, Storage storage);
/* With the volume. O(segments of the log). */
ServerRoom usage_server_room(const JetStream *js);
/* On worker 0: what it holds on the other servers of the cluster. */
void usage_set_elsewhere(JetStream *js, size_t account, unsigned tier, Storage storage,
                         uint64_t bytes);

/* The server holds more than its limit for that storage. Or it holds nine tenths of that, and the
 * streams without a reservation hold more than the others leave them; with strict_reservations the
 * latter is enough. Once it did (did_lack), it lacks room until a tenth of that is free, so that a
 * server at its limit does not change its mind each second. */
bool usage_lacks_room(const JetStream *js, Storage storage, bool did_lack);

/* Whether an account may have so many bytes more of that storage, in streams of one replica. */
ApiError usage_check_bytes(const JetStream *js, size_t account, bool is_memory, uint64_t bytes);

/* Whether the message may be proposed: 10023 when the server has no room for the stream; 10002 when
 * the message would bring the account above its limit (record NULL: not looked at). Cheap. */
ApiError usage_check(Stream *stream, const Record *record);
/* Whether the stream has reached max_bytes with what is in flight, so that it cannot grow by the
 * message. */
bool usage_displaces(const Stream *stream, const Record *record);
