/* SessionRecord: what is stored of a session, as JSON in $MQTT_sess. Zero-initialised is empty. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/map.h"
#include "base/status.h"
#include "base/vec.h"

/* With the prefix of a stream, a subject still fits the 64 KiB that streams and links allow. A
 * longer topic closes the connection, a longer filter fails. */
enum { MQTT_SUBJECT_BYTES_MAX = 60 * 1024 };

/* A topic filter, as a subject. */
typedef struct Filter {
    Slice subject;
    uint32_t position; /* in SessionRecord.order */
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
    /* The filters again, for walks. In the order of their hashes they would crowd one end of the
     * growing map that a load fills. */
    VEC(Filter *) order;
    size_t filter_bytes;
    uint64_t max_ack_pending; /* of all durables together */
} SessionRecord;

/* Leaves it empty. */
void session_record_done(SessionRecord *record);
/* Frees one filter ahead of session_record_done; nobody may look one up from then on. False: none
 * was left. */
bool session_record_free_filter(SessionRecord *record);

/* What a stored record has beside its SessionRecord. */
typedef struct StoredSession {
    Slice id, origin;
    Slice filters; /* JSON, for session_record_read_filter */
} StoredSession;

/* Reads all but the filters into an empty record. The texts lie in json or arena. Entries that are
 * null or unusable are left out. ERR_SYNTAX. */
MUST_CHECK Status session_record_parse(SessionRecord *record, Slice json, Arena *arena,
                                       StoredSession *out_stored);
/* Adds the next one of filters, from *at on. NULL: none is left. */
const Filter *session_record_read_filter(SessionRecord *record, Slice filters, size_t *at,
                                         Arena *arena);

/* Appends the next filter, from *at on, or all of few. False: out is complete. The record must not
 * change meanwhile. */
bool session_record_write_filter(const SessionRecord *record, size_t *at, Arena *arena, Buf *out);
void session_record_write(const SessionRecord *record, const StoredSession *stored, Arena *arena,
                          Buf *out);

const Filter *session_record_set_filter(SessionRecord *record, Slice subject, uint8_t qos);
void session_record_remove_filter(SessionRecord *record, Slice subject);
/* NULL: config names no consumer or no inbox of MQTT, or sid has one already. */
Durable *session_record_add_durable(SessionRecord *record, Slice sid, Slice config, Arena *arena);
/* Frees durable. */
void session_record_remove_durable(SessionRecord *record, Durable *durable);
