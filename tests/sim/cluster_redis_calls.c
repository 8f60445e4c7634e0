#include "cluster_redis_calls.h"

#include <stdlib.h>

#include "disk_sim.h"

enum { PIPELINES_MAX = 2048, ARGS_MAX = 8, ANSWER_MS = 300 * 1000 };

static Pipeline pipelines[PIPELINES_MAX];
static unsigned pipeline_count;

/* ---- replies ---- */

static Slice take_line(Slice *replies) {
    const size_t end = slice_find_slice(*replies, LIT("\r\n"));
    const Slice line = slice_first(*replies, end);

    if (end == 0 || end == replies->len)
        seed_fail("a reply is missing or cut off");
    *replies = slice_from_at(*replies, end + 2);
    return line;
}

static char *take_reply(Slice *replies) {
    Buf words = {0};

    for (size_t left = 1; left > 0; left--) {
        const Slice line = take_line(replies), rest = slice_from_at(line, 1);
        if (line.ptr[0] == '*' && !slice_equal(rest, LIT("-1"))) {
            left += strtoul(rest.ptr, NULL, 10);
            continue;
        }
        if (words.len)
            buf_append_char(&words, ' ');
        if (line.ptr[0] == '*')
            buf_append_lit(&words, "aborted");
        else if (line.ptr[0] == '$')
            buf_append(&words, slice_equal(rest, LIT("-1")) ? LIT("nil") : take_line(replies));
        else
            buf_append(&words, line.ptr[0] == '-' ? line : rest);
    }
    (void)buf_text(&words);
    return words.ptr;
}

static void take_replies(Pipeline *pipeline, const RedisAnswer *answer) {
    Slice replies = answer->replies;

    for (size_t i = 0; i < answer->units; i++) {
        char *reply = take_reply(&replies);
        seed_tell("  p%u: %.130s\n", pipeline->number, reply);
        vec_push(&pipeline->replies, reply);
    }
    const bool is_whole = pipeline->replies.len == pipeline->unit_count;
    if (!answer->units || replies.len || is_whole != redis_call_is_empty(&pipeline->call))
        seed_fail("p%u gets a wrong number of replies", pipeline->number);
    buf_append(&pipeline->watched, answer->watched);
    if (is_whole)
        pipeline->state = PIPELINE_ANSWERED;
}

static void on_answer(RedisCall *call, const RedisAnswer *answer) {
    Pipeline *pipeline = CONTAINER_OF(call, Pipeline, call);

    if (disk_sim_is_stopped()) /* The process is dead already. */
        return;
    if (pipeline->state != PIPELINE_OPEN)
        seed_fail("p%u is answered after its end", pipeline->number);
    pipeline->answers++;
    if (answer->is_lost) {
        seed_tell("  p%u is lost: %.*s\n", pipeline->number, SLICE_ARG(answer->reason));
        pipeline->state = PIPELINE_LOST;
    } else {
        take_replies(pipeline, answer);
    }
    if (pipeline->heard)
        pipeline->heard(pipeline);
    if (pipeline->state == PIPELINE_OPEN)
        redis_call_send(call, &pipeline->access);
    else
        redis_call_done(call);
}

/* ---- commands ---- */

static void add_commands(Pipeline *pipeline, Slice commands, Slice watched) {
    RedisQueue queue = {0};
    bool is_in_multi = false;

    for (Slice text; slice_cut(&commands, '|', &text);) {
        Slice words[ARGS_MAX];
        RedisArgs args = {words};
        while (args.len < ARGS_MAX && slice_cut(&text, ' ', &words[args.len]))
            args.len++;
        const RedisCommand *command = redis_command_find(words[0]);
        ASSERT(command && !text.ptr);
        if (command->id == REDIS_COMMAND_multi) {
            is_in_multi = true;
        } else if (command->id == REDIS_COMMAND_exec) {
            redis_call_add_multi(&pipeline->call, &queue, watched);
            buf_done(&queue.bytes);
            queue = (RedisQueue){0};
            is_in_multi = false;
        } else if (is_in_multi) {
            redis_queue_add_command(&queue, command, args);
        } else {
            redis_call_add_command(&pipeline->call, command, args);
        }
        pipeline->unit_count += !is_in_multi;
    }
}

Pipeline *pipeline_begin(unsigned via, const char *commands, const Pipeline *earlier,
                         PipelineHeard *heard) {
    ASSERT(pipeline_count < PIPELINES_MAX && server_is_running(via));
    Pipeline *pipeline = &pipelines[pipeline_count];
    Worker *home = server_enter(via)->home;

    *pipeline =
        (Pipeline){.number = pipeline_count++,
                   .via = via,
                   .heard = heard,
                   .access = {home->jetstream, bus_account(home->bus, 0), LIT(DATABASE_BUCKET),
                              .value_bytes_max = 1024 * 1024, .may_create = true},
                   .call.done = on_answer};
    seed_tell("p%u via n%u: %.200s\n", pipeline->number, via, commands);
    add_commands(pipeline, slice_of_text(commands),
                 earlier ? buf_slice(&earlier->watched) : (Slice){0});
    redis_call_send(&pipeline->call, &pipeline->access);
    return pipeline;
}

Pipeline *pipeline_send(unsigned via, const char *commands) {
    return pipeline_begin(via, commands, NULL, NULL);
}

/* ---- its end ---- */

PipelineState pipeline_wait(const Pipeline *pipeline) {
    for (uint64_t until_ms = world.now_ms + ANSWER_MS; pipeline->state == PIPELINE_OPEN;
         world_step(ANSWER_MS))
        if (world.now_ms > until_ms)
            seed_fail("p%u gets no answer", pipeline->number);
    return pipeline->state;
}

void pipeline_expect(const Pipeline *pipeline, const char *replies) {
    Slice rest = slice_of_text(replies), due;

    if (pipeline_wait(pipeline) != PIPELINE_ANSWERED)
        seed_fail("p%u is lost", pipeline->number);
    for (size_t i = 0; i < pipeline->replies.len; i++) {
        const Slice got = slice_of_text(pipeline->replies.at[i]);
        ASSERT(slice_cut(&rest, '|', &due));
        if (!slice_equal(slice_starts_with(got, LIT("-")) ? slice_first(got, slice_find(got, ' '))
                                                          : got,
                         due))
            seed_fail("p%u gets \"%.60s\", not \"%.*s\"", pipeline->number, got.ptr,
                      SLICE_ARG(due));
    }
    ASSERT(!rest.ptr);
}

void pipeline_expect_loss(const Pipeline *pipeline) {
    if (pipeline_wait(pipeline) != PIPELINE_LOST)
        seed_fail("p%u is not lost", pipeline->number);
}

static void release(Pipeline *pipeline) {
    pipeline->state = PIPELINE_CLOSED;
    redis_call_done(&pipeline->call);
}

void pipeline_close(Pipeline *pipeline) {
    if (pipeline->state != PIPELINE_OPEN)
        return;
    (void)server_enter(pipeline->via);
    seed_tell("p%u is closed\n", pipeline->number);
    release(pipeline);
}

void pipelines_on_server_end(unsigned n) {
    for (Pipeline *pipeline = pipelines; pipeline < pipelines + pipeline_count; pipeline++)
        if (pipeline->state == PIPELINE_OPEN && pipeline->via == n)
            release(pipeline);
}
