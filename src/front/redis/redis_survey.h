/* A survey asks the leaders of a login's databases how large these are, and whether they evict. It
 * asks the workers for the counts of the login's account. It is the task of its connection
 * meanwhile. */
#pragma once

#include "front/redis/redis_private.h"

typedef struct RedisSize {
    bool is_known; /* False: the login may not read it, or its leader has not answered in time. */
    bool evicts, is_in_memory;
    uint64_t keys; /* The markers of deleted keys count too. */
    uint64_t bytes;
    uint64_t bytes_max; /* 0 means that there is no limit. */
} RedisSize;

typedef struct RedisSizes {
    const RedisSize *at; /* by database */
    size_t len;
    RedisSize selected;
    RedisCounts counts;
} RedisSizes;

/* It writes the reply. choice is what the command has asked for. */
typedef void RedisSurveyEnd(const RedisConnection *connection, const RedisSizes *sizes,
                            unsigned choice, RespOut out);

enum { SURVEY_SELECTED = 1, SURVEY_ALL = 2, SURVEY_COUNTS = 4 };

/* scope has those flags. end runs at once with out if nobody has to be asked. */
void redis_survey(RedisConnection *connection, unsigned scope, RedisSurveyEnd *end, unsigned choice,
                  RespOut out);
