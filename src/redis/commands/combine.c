/* The unions, intersections and differences of sets and sorted sets. */
#include <math.h>

#include "base/arith.h"
#include "base/sort.h"
#include "proto/redis/redis_double.h"
#include "redis/commands/members.h"

/* Each input is open until the command ends. */
enum { INPUTS_MAX = 10 * 1000 };

typedef enum Operation { UNION, INTERSECTION, DIFFERENCE } Operation;
typedef enum Output { TO_REPLY, TO_KEY, TO_COUNT } Output;
typedef enum Aggregate { AGGREGATE_SUM, AGGREGATE_MIN, AGGREGATE_MAX } Aggregate;

typedef struct Input {
    Collection *collection;
    bool has_scores; /* The members of a plain set count as 1. */
    double weight;
    size_t position;
} Input;

typedef struct Combination {
    Unit *unit;
    CollectionType type;
    Operation operation;
    Output output;
    Input *inputs;
    size_t input_count;
    Aggregate aggregate;
    bool shows_scores;
    int64_t limit; /* 0 is none. */
    /* The output chooses one of these for the result. */
    Members members;
    Collection *stored;
    uint64_t count;
} Combination;

static double without_nan(double score) {
    return isnan(score) ? 0 : score;
}

static double aggregate(const Combination *job, double so_far, double score) {
    if (job->aggregate == AGGREGATE_SUM)
        return without_nan(so_far + score);
    return (job->aggregate == AGGREGATE_MIN ? score < so_far : score > so_far) ? score : so_far;
}

static double weighted(const Input *input, const Element *member) {
    return input->weight * (input->has_scores ? member->score : 1);
}

/* Only a union meets a name again. */
static void add_result(Combination *job, Slice name, double score) {
    Element old;

    if (job->output == TO_COUNT) {
        job->count++;
    } else if (job->output == TO_REPLY) {
        Member *member = members_get(&job->members, name);
        if (member)
            member->score = aggregate(job, member->score, score);
        else
            members_put(job->unit, &job->members, name, score);
    } else if (job->type == COLLECTION_SET) {
        (void)collection_put(job->stored, &(Element){.name = name});
    } else {
        if (job->operation == UNION && collection_find(job->stored, name, &old))
            score = aggregate(job, old.score, score);
        (void)collection_put(job->stored,
                             &(Element){.name = name, .score = without_minus_zero(score)});
    }
}

/* This looks for a member of the first input in the others, and tells whether the result has it. */
static bool passes_others(Combination *job, const Element *member, double *score) {
    for (size_t i = 1; i < job->input_count; i++) {
        const Input *input = &job->inputs[i];
        Element other = *member;
        /* A key may be named twice, and calls for its collection would end the member's life. */
        const bool is_there = input->collection == job->inputs[0].collection ||
                              collection_find(input->collection, member->name, &other);
        unit_count_work(job->unit, i % 16 == 0);
        if (is_there != (job->operation == INTERSECTION))
            return false;
        if (is_there)
            *score = aggregate(job, *score, weighted(input, &other));
    }
    return true;
}

static void walk(Combination *job, const Input *input) {
    const uint64_t len = collection_len(input->collection);
    Element member;

    for (uint64_t rank = 0; rank < len && job->count < positive_or(job->limit, UINT64_MAX) &&
                            collection_at(input->collection, rank, &member);
         rank++) {
        double score = without_nan(weighted(input, &member));
        if (job->operation == UNION || passes_others(job, &member, &score))
            add_result(job, member.name, score);
    }
}

static int compare_inputs(const void *a, const void *b) {
    const Input *x = a, *y = b;
    const uint64_t x_len = collection_len(x->collection), y_len = collection_len(y->collection);

    if (x_len != y_len)
        return x_len < y_len ? -1 : 1;
    return (x->position > y->position) - (x->position < y->position);
}

/* The smallest input comes first. Redis adds scores in that order too, so sums round alike. */
static void run(Combination *job, Slice destination) {
    if (job->operation != DIFFERENCE)
        sort_array(job->inputs, job->input_count, compare_inputs);
    if (job->output == TO_KEY)
        job->stored = collection_create(job->unit, destination, job->type);
    for (size_t i = 0; i < (job->operation == UNION ? job->input_count : 1); i++)
        walk(job, &job->inputs[i]);
    if (job->output != TO_REPLY)
        reply_count(job->unit, job->stored ? collection_len(job->stored) : job->count);
    else if (job->type == COLLECTION_SET)
        members_reply_set(job->unit, &job->members);
    else
        members_reply_sorted(job->unit, &job->members,
                             job->shows_scores ? SHOW_NAME_AND_SCORE : SHOW_NAME);
    members_done(&job->members);
}

static bool is_plain_set(Unit *unit, Slice key) {
    Value value;

    return unit_get(unit, key, &value) &&
           slice_equal(value.type, COLLECTION_TYPE_NAMES[COLLECTION_SET]);
}

/* False means that an error is the reply. */
static bool open_inputs(Combination *job, const Slice *keys, size_t count) {
    Unit *unit = job->unit;

    if (count > INPUTS_MAX) {
        resp_write_errorf(unit_out(unit), "ERR a command may combine at most %d keys", INPUTS_MAX);
        return false;
    }
    job->inputs = arena_alloc(unit_arena(unit), count * sizeof *job->inputs);
    job->input_count = count;
    for (size_t i = 0; i < count; i++) {
        const bool has_scores = job->type == COLLECTION_ZSET && !is_plain_set(unit, keys[i]);
        Collection *collection =
            collection_open(unit, keys[i], has_scores ? COLLECTION_ZSET : COLLECTION_SET);
        if (!collection)
            return false;
        job->inputs[i] = (Input){collection, has_scores, 1, i};
    }
    return true;
}

static bool parse_aggregate(Combination *job, Slice word) {
    if (argument_is(word, "sum"))
        job->aggregate = AGGREGATE_SUM;
    else if (argument_is(word, "min"))
        job->aggregate = AGGREGATE_MIN;
    else if (argument_is(word, "max"))
        job->aggregate = AGGREGATE_MAX;
    else
        return refuse_syntax(job->unit);
    return true;
}

static bool parse_options(Combination *job, RedisArgs args, size_t first) {
    const bool has_weights = job->operation != DIFFERENCE && job->output != TO_COUNT;

    for (size_t i = first; i < args.len; i++) {
        const Slice word = args.at[i];
        const size_t left = args.len - i - 1;
        if (has_weights && left >= job->input_count && argument_is(word, "weights")) {
            for (size_t input = 0; input < job->input_count; input++)
                if (!redis_double_parse(args.at[++i], &job->inputs[input].weight))
                    return refuse(job->unit, "ERR weight value is not a float");
        } else if (has_weights && left && argument_is(word, "aggregate")) {
            if (!parse_aggregate(job, args.at[++i]))
                return false;
        } else if (job->output == TO_REPLY && argument_is(word, "withscores")) {
            job->shows_scores = true;
        } else if (job->output == TO_COUNT && left && argument_is(word, "limit")) {
            if (!argument_at_least(job->unit, args.at[++i], 0, "ERR LIMIT can't be negative",
                                   &job->limit))
                return false;
        } else {
            return refuse_syntax(job->unit);
        }
    }
    return true;
}

static void combine_sets(Unit *unit, RedisArgs args, Operation operation, Output output) {
    Combination job = {
        .unit = unit, .type = COLLECTION_SET, .operation = operation, .output = output};
    const size_t first = output == TO_KEY ? 2 : 1;

    if (open_inputs(&job, args.at + first, args.len - first))
        run(&job, args.at[1]);
}

void command_sunion(Unit *unit, RedisArgs args) {
    combine_sets(unit, args, UNION, TO_REPLY);
}

void command_sunionstore(Unit *unit, RedisArgs args) {
    combine_sets(unit, args, UNION, TO_KEY);
}

void command_sinter(Unit *unit, RedisArgs args) {
    combine_sets(unit, args, INTERSECTION, TO_REPLY);
}

void command_sinterstore(Unit *unit, RedisArgs args) {
    combine_sets(unit, args, INTERSECTION, TO_KEY);
}

void command_sdiff(Unit *unit, RedisArgs args) {
    combine_sets(unit, args, DIFFERENCE, TO_REPLY);
}

void command_sdiffstore(Unit *unit, RedisArgs args) {
    combine_sets(unit, args, DIFFERENCE, TO_KEY);
}

void command_sintercard(Unit *unit, RedisArgs args) {
    Combination job = {
        .unit = unit, .type = COLLECTION_SET, .operation = INTERSECTION, .output = TO_COUNT};
    int64_t count;

    if (!argument_at_least(unit, args.at[1], 1, "ERR numkeys should be greater than 0", &count))
        return;
    if ((uint64_t)count > args.len - 2)
        reply_error(unit, "ERR Number of keys can't be greater than number of args");
    else if (parse_options(&job, args, 2 + (size_t)count) &&
             open_inputs(&job, args.at + 2, (size_t)count))
        run(&job, (Slice){0});
}

static void combine_sorted(Unit *unit, RedisArgs args, Operation operation, Output output) {
    Combination job = {
        .unit = unit, .type = COLLECTION_ZSET, .operation = operation, .output = output};
    const size_t first = output == TO_KEY ? 3 : 2;
    int64_t count;

    if (!argument_integer(unit, args.at[first - 1], &count))
        return;
    if (count < 1)
        resp_write_errorf(unit_out(unit), "ERR at least 1 input key is needed for '%.*s' command",
                          SLICE_ARG(redis_command_find(args.at[0])->name));
    else if ((uint64_t)count > args.len - first)
        reply_syntax_error(unit);
    else if (open_inputs(&job, args.at + first, (size_t)count) &&
             parse_options(&job, args, first + (size_t)count))
        run(&job, args.at[1]);
}

void command_zunion(Unit *unit, RedisArgs args) {
    combine_sorted(unit, args, UNION, TO_REPLY);
}

void command_zunionstore(Unit *unit, RedisArgs args) {
    combine_sorted(unit, args, UNION, TO_KEY);
}

void command_zinter(Unit *unit, RedisArgs args) {
    combine_sorted(unit, args, INTERSECTION, TO_REPLY);
}

void command_zinterstore(Unit *unit, RedisArgs args) {
    combine_sorted(unit, args, INTERSECTION, TO_KEY);
}

void command_zintercard(Unit *unit, RedisArgs args) {
    combine_sorted(unit, args, INTERSECTION, TO_COUNT);
}

void command_zdiff(Unit *unit, RedisArgs args) {
    combine_sorted(unit, args, DIFFERENCE, TO_REPLY);
}

void command_zdiffstore(Unit *unit, RedisArgs args) {
    combine_sorted(unit, args, DIFFERENCE, TO_KEY);
}
