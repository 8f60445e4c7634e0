/* A survey asks the leaders of a login's databases how large these are, and whether they evict. It
 * is the task of its connection meanwhile. */
#pragma once

#include "front/redis/redis_private.h"

typedef struct RedisSize {
    bool is_known; /* False: the login may not read it, or its leader has not answered in time. */
    bool evicts;
    uint64_t keys; /* The markers of deleted keys count too. */
    uint64_t bytes;
    uint64_t bytes_max; /* 0 means that there is no limit. */
} RedisSize;

typedef struct RedisSizes {
    const RedisSize *at; /* by database */
    size_t len;
    RedisSize selected;
} RedisSizes;

/* It writes the reply. choice is what the command has asked for. */
typedef void RedisSurveyEnd(const RedisConnection *connection, const RedisSizes *sizes,
                            unsigned choice, RespOut out);

typedef enum RedisSurveyScope { SURVEY_NONE, SURVEY_SELECTED, SURVEY_ALL } RedisSurveyScope;

/* end runs at once with out if no leader has to be asked. */
void redis_survey(RedisConnection *connection, RedisSurveyScope scope, RedisSurveyEnd *end,
                  unsigned choice, RespOut out);
