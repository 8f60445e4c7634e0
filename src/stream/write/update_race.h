/* UpdateRace: updates that expect a last sequence, of their subject or the stream, while another
 * update is in flight that will change it. They can only lose. The stream does not write them, and
 * refuses them when it applies the winner. So all competitors learn of the new value at the same
 * moment.
 *
 * An update is a certain winner only if nothing in flight can keep it from being stored. The
 * competitors of any other update are appended, and decided in the order of the log. */
#pragma once

#include "stream/write/pub_headers.h"
#include "stream/write/stream_write.h"

typedef struct UpdateRace UpdateRace;

/* True: the draft must lose. The race has taken it, and answers it later. */
bool update_race_is_lost(Stream *stream, const Record *draft, const PubHeaders *ask,
                         const ProposalContext *context);
/* This works like update_race_is_lost for a draft that the state refuses already, while others
 * stand in line (update_line.h). ask may be NULL. */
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
/* The entry that is being applied was stored as seq: answers the updates that waited for it. True:
 * the race answers the winner too, a little later (update_line.h). This and the following do
 * nothing when there is no race. */
bool update_race_on_won(Stream *stream, Slice subject, Slice reply, uint64_t seq);
/* An entry was not stored; index 0: it got none. */
void update_race_on_refused(Stream *stream, Slice subject, uint64_t index);
/* The stream is not served any more: no answer is late. */
void update_race_stop(Stream *stream);

/* Nobody is answered. NULL-safe. */
void update_race_free(UpdateRace *race);
