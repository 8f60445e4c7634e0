/* MatchScan: finds and counts the matching messages from a sequence on, in steps, while the stream
 * stores and removes messages. It goes through the pages in order, so it reaches new messages by
 * itself, and the stream tells it of removals. A stream has one at a time (Stream.scan). */
#pragma once

#include "stream/message/stream_read.h"

typedef struct MatchScan MatchScan;

/* The patterns outlive the scan. Without is_counting it stops at the first match. */
void match_scan_begin(Stream *stream, const Filters *filters, uint64_t from, bool is_counting);
/* Does nothing if the stream has none. */
void match_scan_end(Stream *stream);

/* True: it is done, and the results are those of this moment. *out_first is 0 if nothing matches.
 */
bool match_scan_step(MatchScan *scan, uint64_t *out_first, uint64_t *out_count);

/* The stream removes count messages of the subject: seq, and others below match_scan_alike_until.
 */
void match_scan_on_removed(MatchScan *scan, uint64_t seq, Slice subject, uint64_t count);
/* The scan has counted either all matches from seq to below the result, or none of them. */
uint64_t match_scan_alike_until(const MatchScan *scan, uint64_t seq);
