/* Connections of Redis clients in the simulated cluster. They use RedisCall as the port does, and
 * judge nothing but the form of the answers. */
#pragma once

#include "base/vec.h"
#include "cluster_world.h"
#include "redis/redis_call.h"

#define DATABASE_BUCKET "r"
#define DATABASE_STREAM "KV_" DATABASE_BUCKET

typedef enum PipelineState {
    PIPELINE_OPEN,
    PIPELINE_ANSWERED,
    PIPELINE_LOST,
    PIPELINE_CLOSED, /* Its client has left, or its server has ended. */
} PipelineState;

typedef struct Pipeline Pipeline;
/* It runs after each answer, also after one that is lost or has only the first replies. */
typedef void PipelineHeard(Pipeline *pipeline);

struct Pipeline {
    PipelineState state;
    unsigned number, via;
    unsigned answers; /* that the leader has needed so far */
    /* Each unit has one. It is the words of the reply with blanks between them: "OK", "7", "nil",
     * "-OOM ...", or the elements of an array. An EXEC that a WATCH has failed is "aborted". */
    VEC(char *) replies;
    void *cookie;
    /* The rest is private. */
    PipelineHeard *heard;
    size_t unit_count;
    Buf watched;
    RedisAccess access;
    RedisCall call;
};

/* Server via is running. commands has '|' between commands and blanks between arguments. An EXEC
 * depends on the WATCH commands of `earlier`. That and heard may be NULL. */
Pipeline *pipeline_begin(unsigned via, const char *commands, const Pipeline *earlier,
                         PipelineHeard *heard);
Pipeline *pipeline_send(unsigned via, const char *commands);
/* This runs the world until the pipeline has ended, and fails if it stays open. */
PipelineState pipeline_wait(const Pipeline *pipeline);
/* replies has '|' between those of the units. An error is compared by its code. */
void pipeline_expect(const Pipeline *pipeline, const char *replies);
void pipeline_expect_loss(const Pipeline *pipeline);
void pipeline_close(Pipeline *pipeline);
/* The caller has entered that server. */
void pipelines_on_server_end(unsigned n);
