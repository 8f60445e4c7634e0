#include "front/redis/redis_survey.h"

#include "base/nuid.h"
#include "bus/request.h"
#include "io/clock.h"
#include "io/round.h"
#include "proto/bucket.h"
#include "stream/client/requests.h"
#include "stream/config/settings.h"

/* Libraries send INFO when they connect, so it does not wait for an election. */
#define ANSWER_WAIT_NS ((uint64_t)NS_PER_S)

typedef struct Survey {
    RedisTask task;
    RedisConnection *connection; /* It is NULL if that has closed while the visits go on. */
    Inbox inbox;
    /* The workers read and write these during their visits. */
    Round visits;
    const RedisPort *port;
    uint64_t counts_key;
    RedisCounts counts;

    bool is_visiting;
    RedisSurveyEnd *end;
    unsigned choice;
    size_t count, unanswered;
    RedisSize *sizes;
    BusRequest requests[]; /* by database */
} Survey;

static void survey_free(Survey *survey) {
    mem_free(survey->sizes);
    mem_free(survey);
}

static void cancel(RedisTask *task) {
    Survey *survey = CONTAINER_OF(task, Survey, task);

    inbox_close(&survey->inbox);
    survey->connection = NULL;
    if (!survey->is_visiting)
        survey_free(survey);
}

static void finish(Survey *survey, RespOut out) {
    const size_t selected = survey->connection->database;
    const RedisSizes sizes = {survey->sizes, survey->count,
                              selected < survey->count ? survey->sizes[selected] : (RedisSize){0},
                              survey->counts};

    survey->end(survey->connection, &sizes, survey->choice, out);
    inbox_close(&survey->inbox);
    survey_free(survey);
}

static void count_answer(Survey *survey) {
    RedisConnection *connection = survey->connection;

    if (--survey->unanswered)
        return;
    finish(survey, redis_out(connection));
    redis_task_end(connection, redis_out(connection));
}

static void visit(Round *round, Worker *here) {
    Survey *survey = CONTAINER_OF(round, Survey, visits);
    const RedisCounts *own =
        here->index < here->count
            ? map64_get(&survey->port->workers[here->index].counts, survey->counts_key)
            : NULL;

    if (!own)
        return;
    survey->counts.connected += own->connected;
    survey->counts.blocked += own->blocked;
    survey->counts.total_connections += own->total_connections;
    survey->counts.commands += own->commands;
}

static void end_visits(Round *round) {
    Survey *survey = CONTAINER_OF(round, Survey, visits);

    survey->is_visiting = false;
    if (survey->connection)
        count_answer(survey);
    else
        survey_free(survey);
}

static void begin_visits(Survey *survey) {
    const RedisConnection *connection = survey->connection;

    survey->port = connection->port;
    survey->counts_key = redis_counts_key(client_account(connection->client));
    survey->is_visiting = true;
    survey->unanswered++;
    round_begin_visits(&survey->visits, connection->conn->home, visit, end_visits);
}

/* It is 0 if the member is missing or negative. */
static uint64_t number_of(Slice object, Slice name) {
    uint64_t number;
    return slice_parse_u64(json_member(object, name), &number) == OK ? number : 0;
}

static RedisSize read_size(Slice json, Arena *turn) {
    Answer answer;

    answer_parse(json, turn, &answer);
    if (answer.error.len || answer.config.len == 0)
        return (RedisSize){.is_known = answer.code == CODE_NO_STREAM};
    const Slice state = json_member(json, LIT("state"));
    const uint64_t bytes_max = number_of(answer.config, LIT("max_bytes"));
    return (RedisSize){
        .is_known = true,
        .evicts = slice_equal(json_member(answer.config, LIT("discard")), LIT("\"old\"")) &&
                  (bytes_max || number_of(answer.config, LIT("max_msgs")) ||
                   json_member(json_member(answer.config, LIT("metadata")), LIT(EVICT_KEY)).len),
        .is_in_memory = slice_equal(json_member(answer.config, LIT("storage")), LIT("\"memory\"")),
        .keys = number_of(state, LIT("num_subjects")),
        .bytes = number_of(state, LIT("bytes")),
        .bytes_max = bytes_max};
}

static void on_answer(BusRequest *request) {
    Survey *survey = CONTAINER_OF(request->inbox, Survey, inbox);
    RedisConnection *connection = survey->connection;

    if (request->state == REQUEST_ANSWERED)
        survey->sizes[request - survey->requests] =
            read_size(request->answer, connection->conn->home->turn);
    count_answer(survey);
}

static void ask(Survey *survey, size_t database) {
    static const InboxOps ops = {.done = on_answer};
    enum { UNITS_PER_QUESTION = 256 };
    RedisConnection *connection = survey->connection;
    Worker *home = connection->conn->home;
    const Slice bucket =
        redis_database_bucket(connection->client, redis_configured(connection), database);
    char nuid[NUID_LEN];

    worker_spend(home, UNITS_PER_QUESTION);
    if (!home->jetstream || !(redis_rights_on(connection->client, bucket).flags & REDIS_READS))
        return;
    if (!redis_find_bucket(connection, bucket)) {
        survey->sizes[database].is_known = !jetstream_awaits_catalog(home->jetstream);
        return;
    }
    if (survey->unanswered++ == 0) {
        nuid_write(&home->rand, nuid, sizeof nuid);
        inbox_open(&survey->inbox, &ops, home, client_account(connection->client),
                   turn_printf(home, "$JS.REDIS.%.*s.*", NUID_LEN, nuid));
    }
    const Slice subject =
        turn_printf(home, "$JS.API.STREAM.INFO." KV_STREAM_PREFIX "%.*s", SLICE_ARG(bucket));
    inbox_send(&survey->inbox, &survey->requests[database], (Slice){0},
               &(Message){.subject = subject}, ANSWER_WAIT_NS);
}

void redis_survey(RedisConnection *connection, unsigned scope, RedisSurveyEnd *end, unsigned choice,
                  RespOut out) {
    const size_t count = redis_database_count(connection->client, redis_configured(connection));
    Survey *survey = mem_zalloc(sizeof *survey + count * sizeof survey->requests[0]);

    survey->task.cancel = cancel;
    survey->connection = connection;
    survey->end = end;
    survey->choice = choice;
    survey->count = count;
    survey->sizes = mem_zalloc((count + 1) * sizeof *survey->sizes);
    for (size_t i = 0; i < count; i++)
        if ((scope & SURVEY_ALL) || ((scope & SURVEY_SELECTED) && i == connection->database))
            ask(survey, i);
    if (scope & SURVEY_COUNTS)
        begin_visits(survey);
    if (survey->unanswered)
        redis_task_begin(connection, &survey->task);
    else
        finish(survey, out);
}
