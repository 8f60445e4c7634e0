/* SourceOrigin: one origin of a mirror or sourcing stream, and the consumer there. Private to
 * source/. */
#pragma once

#include "base/vec.h"
#include "io/timer.h"
#include "proto/transform.h"
#include "stream/call/remote_request.h"
#include "stream/source/source.h"
#include "stream/write/counter/counters.h"

enum {
    SOURCE_NAME_MAX = 32,
    SOURCE_TOKEN_LEN = 8,
    /* The rate is that of one stream. A try takes some 15 microseconds, and leaves the rest to
     * clients. */
    SOURCE_STARTS_PER_MS = 16,
};

typedef enum SourceState {
    SOURCE_STOPPED, /* the stream has not started */
    SOURCE_WAITING, /* for the next try, or for entries in flight */
    SOURCE_ASKING,  /* the consumer is asked for */
    SOURCE_RUNNING,
} SourceState;

/* The API level that a request demands of the origin. An older nats-server refuses it, and is asked
 * again with the next lower one. */
typedef enum SourceLevel {
    SOURCE_LEVEL_ANY = 0,      /* an ephemeral consumer, under a new name each time */
    SOURCE_LEVEL_SOURCING = 4, /* the origin names the consumer, and may make it durable */
    SOURCE_LEVEL_IDENTITY = 5, /* it also tells its incarnations apart, which sources need */
} SourceLevel;

/* Whether the running consumer is known to continue what was copied. */
typedef enum SourceHistory {
    SOURCE_HISTORY_UNCHECKED,
    SOURCE_HISTORY_CONFIRMED, /* the origin has compared */
    SOURCE_HISTORY_CONTINUED, /* a new message has come */
} SourceHistory;

/* SourceEntry.before of an entry that only sets the position, whatever it was. */
#define SOURCE_BEFORE_ANY UINT64_MAX

/* Entries are applied first, then the origin's question is answered. */
typedef struct SourceFlow {
    Buf reply; /* empty = none waits */
    uint64_t appended_at;
    uint64_t dseq, sseq;
    uint64_t stalled_on; /* hash of the question that heartbeats repeat */
    unsigned stalls;     /* how often they have */
} SourceFlow;

typedef struct MirrorTouch {
    uint64_t seq;
    int64_t due_ns;
} MirrorTouch;

typedef struct SourceLink SourceLink;

struct SourceOrigin {
    Port port; /* first */
    Sources *sources;
    const SourceConfig *config; /* in the stream's config */
    bool is_mirror;
    /* "<origin> <filters> <destinations>" as the header shows them. The origin is the stream, and
     * the API when that is another one's. */
    Slice label;
    size_t origin_len;
    uint64_t key;
    Transform **transforms;
    size_t transform_count;
    char name_before_transfer[SOURCE_NAME_MAX]; /* of its consumer; empty: there was none */
    char name[SOURCE_NAME_MAX];                 /* of the consumer that is asked for */

    SourceState state;
    SourceLevel level; /* of the last request */
    SourceHistory history;
    Timer timer, turn_timer;
    Sub *reply_sub, *deliver_sub;
    Buf consumer; /* as the origin has named it; given up with the next try, as that is no moment
                     in which it may be sending */
    bool is_level_refused;
    bool acks_by_flow;
    bool has_deleted_former;
    bool has_missed;    /* a message came before the answer */
    bool has_forgotten; /* the origin is another incarnation: from its beginning */
    bool is_ahead;      /* the origin's last answer was that it lacks what was copied */
    bool lacks_origin;  /* since its last consumer it was told that there is no such stream */
    uint64_t tried_ns;  /* mono; 0 = never */
    uint64_t retry_ns;  /* mono; while it waits, it does not ask earlier */
    unsigned failures;  /* in a row */
    uint64_t heard_ns;  /* mono; 0 = never */
    uint64_t lag;
    uint64_t dseq; /* of the last delivery */
    char identity[SOURCE_IDENTITY_LEN];
    uint64_t taken_seq;      /* position with what is in flight */
    uint64_t stalled_seq;    /* the last message that the log has named as one it cannot store */
    SourcePosition restored; /* while the stream is restored: the newest that its archive tells */
    uint64_t in_flight, appended, applied;
    uint64_t entry_index; /* of its last entry that was applied */
    bool was_refused;     /* that entry did not move the position */
    SourceFlow flow;
    uint64_t touches;       /* that this consumer has sent */
    MirrorTouch next_touch; /* of a message that is about to come */
    Wait counter_wait;
    Wait lead_wait;   /* for the next leader of an origin in this cluster */
    SourceLink *link; /* NULL: none was found so far, or it needs none */
    uint16_t error_http, error_code;
    Buf error;               /* text; empty = none */
    Buf refusal;             /* why it has stopped, until it has caught up; empty = it has not */
    SourceOrigin *twin;      /* the next one with its key: they differ in their consumers */
    SourceOrigin *last_twin; /* of the first one with a key; may be itself */
};

typedef struct SourceChange SourceChange;

struct Sources {
    Stream *stream;
    SourceOrigin **at;
    size_t len, count;    /* that at has, and that the config has: fewer during a change */
    SourceChange *change; /* NULL: none is under way */
    Map64 by_key;         /* -> the first SourceOrigin that has it */
    bool is_started;
    SourcePositions positions;
    Buf subject, headers, payload; /* of the entry being made */
    Buf mirrored_name;             /* scratch of sources_note_mirrored */
};

static inline Slice source_origin_text(const SourceOrigin *source) {
    return slice_first(source->label, source->origin_len);
}
static inline Slice source_name(const SourceOrigin *source) {
    return slice_of_text(source->name);
}
static inline Worker *source_home(const SourceOrigin *source) {
    return source->port.home;
}
static inline Stream *source_stream(const SourceOrigin *source) {
    return source->sources->stream;
}

static inline bool source_has_own_api(const SourceOrigin *source) {
    return source->config->has_external && source->config->external_api.len;
}

/* The last sequence of the origin that is applied. */
uint64_t source_position(const SourceOrigin *source);

/* Record.flags of an entry that continues the position `before`. */
static inline uint8_t source_entry_flags(const SourceOrigin *source, uint64_t before) {
    if (source->is_mirror)
        return SOURCE_OF_MIRROR;
    bool keeps =
        before == 0 && jetstream_has_level(source_stream(source)->js, KEEPS_POSITIONS_LEVEL);
    return SOURCE_OF_SOURCE | (keeps ? SOURCE_KEEPS_POSITIONS : 0);
}

/* source_change.c */
/* NULL, or a source of the old config that the change has not come to. */
SourceOrigin *source_change_find(const Sources *sources, uint64_t key);
/* Without effects. */
void source_change_free(Sources *sources);

/* source_origin.c */
/* Appends SourceOrigin.label, and returns origin_len. */
size_t source_write_label(const SourceConfig *config, Buf *out);
uint64_t source_key(Slice label);
/* Copies label. */
SourceOrigin *source_origin_new(Sources *sources, const SourceConfig *config, Slice label,
                                size_t origin_len, bool is_mirror);
/* It waits for nothing any more, so it may outlive its stream until it is freed. */
void source_origin_cancel(SourceOrigin *source);
/* After source_origin_stop, or when the bus goes too. */
void source_origin_free(SourceOrigin *source);
/* First try: now, unless many others that start with it are ahead. */
void source_origin_start(SourceOrigin *source, size_t ahead);
/* No more from this consumer; the next try keeps a distance to the last, as a rule two seconds. */
void source_origin_restart(SourceOrigin *source);
/* For good. */
void source_origin_stop(SourceOrigin *source);
/* Something in flight came back. */
void source_origin_settled(SourceOrigin *source);

/* source_history.c */
/* The position is that of the applied state, and all zeros if there is none. */
SourcePosition source_last_copied(const SourceOrigin *source);
/* Appends the header that names it, if there is one. */
void source_write_last_copied(const SourceOrigin *source, Buf *headers);
/* It is a mirror that has stopped because its origin went back. */
bool source_has_diverged(const SourceOrigin *source);
ApiError source_diverged_error(const SourceOrigin *source);
/* The origin's verdicts. seq, time_ns: of the last message that both have. */
void source_on_origin_behind(SourceOrigin *source);
void source_on_origin_diverged(SourceOrigin *source, uint64_t seq, int64_t time_ns);
/* Whether this message of the origin cannot belong to the history that was copied. */
bool source_contradicts_copies(const SourceOrigin *source, uint64_t seq, int64_t time_ns);
/* For a consumer's deliveries up to its first new message. False: it is not to be copied, and the
 * source may have given the consumer up. */
bool source_check_delivery(SourceOrigin *source, uint64_t seq, int64_t time_ns);

/* source_collections.c */
/* True: the copy of the origin's message would not be whole, so the source asks for it again later.
 */
bool source_refuses_collection(SourceOrigin *source, const Message *message);
/* For the stream's info, while SourceOrigin.refusal is set. */
ApiError source_refusal_error(const SourceOrigin *source);

/* source_link.c */
/* The source has an API of its own. True means that somebody is there to be asked who was not
 * there, or not all the time, since the last call. */
bool source_find_new_link(SourceOrigin *source);
void source_forget_link(SourceOrigin *source);
/* The origin's account, if the origin is in this server's JetStream; else NULL. */
Account *source_origin_account(const SourceOrigin *source);

/* source_request.c */
/* Where the consumer of that name is asked for. */
void source_write_question(const SourceOrigin *source, Slice name, Buf *out);
/* Somebody is there to be asked. False: an origin here that was not there does not exist yet, or
 * there is no link to another server's. */
bool source_may_ask(const SourceOrigin *source);
/* Subscribes and asks the origin for a consumer behind the position. */
void source_ask(SourceOrigin *source);
/* The answer. */
void source_on_answer(SourceOrigin *source, const Message *message);
void source_unsubscribe(SourceOrigin *source);
/* Tells the origin that its consumer is not needed any more. */
void source_give_up_consumer(SourceOrigin *source);
/* Asks the origin once, and ignores the answer. */
void source_delete_consumer(SourceOrigin *source, Slice name);
/* What the stream's info shows. code 0: nothing. */
void source_note_error(SourceOrigin *source, uint16_t http, uint16_t code, Slice text);

/* source_name.c */
/* One source of one stream always gets the same name. */
void source_write_name(SourceOrigin *source);
/* Call it when the origin has made the consumer, which keeps the messages from then on. */
void source_delete_former_consumers(SourceOrigin *source);

/* source_restore.c */
/* Proposes an entry without a message. before: as in SourceEntry. */
void source_propose_position(SourceOrigin *source, const SourcePosition *position, uint64_t before);
/* The origin told its identity for the first time, or was restored under a new one: the position is
 * one of that incarnation. */
void source_adopt_identity(SourceOrigin *source);
/* The origin's consumer starts behind seq. A mirror skips to there, also if no message follows. */
void source_adopt_start(SourceOrigin *source, uint64_t seq);
/* A mirror applies a message with this Nats-Stream-Source, and notes how far that source has come.
 */
void sources_note_mirrored(Sources *sources, Slice header);
/* True: it has proposed to go on behind what the stream had of that source as a mirror. */
bool source_adopt_mirrored(SourceOrigin *source);

/* mirror_touch.c */
/* True: the status was a touch, or has shown that one was lost, and the source starts again. */
bool mirror_touch_on_status(SourceOrigin *source, Slice headers);
/* Gives the copy of the message of next_touch a Nats-TTL that ends then, unless it would not fit.
 */
void mirror_touch_rewrite_ttl(const SourceOrigin *source, int64_t stored_ns, Record *draft);

/* source_message.c */
/* The subject of a copy, after all transforms. Borrowed until the next call. */
Slice source_make_subject(SourceOrigin *source, Slice subject);
void source_on_message(SourceOrigin *source, const Message *message);
/* Answers the origin's question when all that came before it is applied. */
void source_answer_flow(SourceOrigin *source);
