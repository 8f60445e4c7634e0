/* UpdateRace: updates that expect a last sequence, of their subject or the stream, while another
 * one is on its way to the log that will change it. They can only lose: instead of being written
 * and then refused, they wait for that one's entry and are refused with it. So all who compete
 * learn of the new value at the same moment, and the next race is open.
 *
 * An update counts as certain only if nothing that is in flight can keep it from being stored; who
 * competes with any other is appended, and decided in the order of the log. */
#pragma once

#include "jetstream/stream/pub_headers.h"
#include "jetstream/stream/stream_write.h"

typedef struct UpdateRace UpdateRace;

/* True: the draft is lost, and waits; it is answered by itself. */
bool update_race_is_lost(Stream *stream, const Record *draft, const PubHeaders *ask,
                         const ProposalContext *context);
/* The same for one that the state refuses already, while others stand in line (update_line.h). ask
 * may be NULL. */
bool update_race_stands_in_line(Stream *stream, const Record *draft, const PubHeaders *ask,
                                Slice reply, const PubVerdict *verdict);
/* Before a draft with headers is proposed, and after it: whether others are to wait for it. */
bool update_race_is_certain(Stream *stream, const Record *draft, const PubHeaders *ask);
void update_race_follow(Stream *stream, const Record *draft, const PubHeaders *ask);

/* While there is a race: a message is on its way, was appended (index_before: of the newest entry
 * before it), was applied or refused. */
void update_race_on_flight(Stream *stream, const Record *record);
void update_race_on_appended(Stream *stream, const Record *draft, uint64_t index_before);
void update_race_on_completed(Stream *stream, const Record *record);
/* The entry that is being applied was stored as seq: who waited for it is answered. True: its own
 * publisher is, too, a little later (update_line.h). Harmless when there is no race, as below. */
bool update_race_on_won(Stream *stream, Slice subject, Slice reply, uint64_t seq);
/* An entry was not stored; index 0: it got none. */
void update_race_on_refused(Stream *stream, Slice subject, uint64_t index);
/* The stream is not served any more: no answer is late. */
void update_race_stop(Stream *stream);

/* Nobody is answered. NULL-safe. */
void update_race_free(UpdateRace *race);
