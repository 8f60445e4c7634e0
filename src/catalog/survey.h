/* Survey: collects stream infos or usage for one answer, from the homes of streams: first from all
 * workers of this server, then from the other servers. */
#pragma once

#include "catalog/route/remote_ask.h"

typedef struct SurveyItem {
    uint32_t group;
    const RemoteServer *remote; /* it leads the stream; NULL: this one */
    Buf info; /* JSON; stays empty when the stream went meanwhile, or its server is not there */
} SurveyItem;

typedef enum SurveyKind { SURVEY_STREAMS = 1, SURVEY_ACCOUNT = 2 } SurveyKind; /* on the wire */

/* What the streams with one number of replicas hold. On the wire. */
typedef struct TierUsage {
    uint64_t memory, storage, consumers;
} TierUsage;

typedef struct Survey {
    Mail mail;     /* private */
    RemoteAsk ask; /* private */
    ApiCall *call; /* NULL: another server asks */
    Buf asker;     /* private: its name, and the number of its question */
    unsigned next; /* private */
    SurveyKind kind;
    size_t account;
    uint64_t total, offset;                            /* the caller's own */
    void (*end)(struct Survey *survey, ApiCall *call); /* takes call; not survey */
    JetStreamUsage sum;                                /* SURVEY_ACCOUNT */
    TierUsage tiers[JETSTREAM_TIERS];                  /* the same */
    size_t item_count;
    SurveyItem items[]; /* SURVEY_STREAMS */
} Survey;

/* On the catalog's worker. Borrows call until survey_start, which takes both. */
Survey *survey_new(ApiCall *call, SurveyKind kind, size_t item_count);
void survey_start(Survey *survey);

/* Answers the question of another server. */
void survey_on_question(Catalog *catalog, Slice server, Slice question);
