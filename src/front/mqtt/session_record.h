/* SessionRecord: what is stored of a session, as JSON in $MQTT_sess. Zero-initialised is empty. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/map.h"
#include "base/status.h"

/* With the prefix of a stream, a subject still fits the 64 KiB that streams and links allow. A
 * longer topic closes the connection, a longer filter fails. */
enum { MQTT_SUBJECT_BYTES_MAX = 60 * 1024 };

/* A topic filter, as a subject. */
typedef struct Filter {
    Slice subject;
    uint8_t qos;
} Filter;

/* A durable push consumer. One block of memory with its texts. */
typedef struct Durable {
    Slice sid;    /* of the subscription that it serves; empty: it delivers PUBRELs */
    Slice config; /* JSON */
    Slice name, inbox;
    uint64_t max_ack_pending;
    bool is_planned;         /* JetStream has not been asked about it yet */
    bool exists;             /* JetStream has confirmed it */
    struct Session *session; /* while a request about it is open */
} Durable;

typedef struct SessionRecord {
    bool is_clean;
    bool is_changed; /* since it was saved */
    Map filters;     /* by subject */
    Map durables;    /* by sid */
    size_t filter_bytes;
    uint64_t max_ack_pending; /* of all durables together */
} SessionRecord;

/* Leaves it empty. */
void session_record_done(SessionRecord *record);

/* Into an empty record; the texts go to arena. Entries that are null or unusable are left out.
 * ERR_SYNTAX. */
MUST_CHECK Status session_record_parse(SessionRecord *record, Slice json, Arena *arena,
                                       Slice *out_id, Slice *out_origin);
void session_record_write(const SessionRecord *record, Slice id, Slice origin, Arena *arena,
                          Buf *out);

void session_record_set_filter(SessionRecord *record, Slice subject, uint8_t qos);
void session_record_remove_filter(SessionRecord *record, Slice subject);
/* NULL: config names no consumer or no inbox of MQTT, or sid has one already. */
Durable *session_record_add_durable(SessionRecord *record, Slice sid, Slice config, Arena *arena);
/* Frees durable. */
void session_record_remove_durable(SessionRecord *record, Durable *durable);
