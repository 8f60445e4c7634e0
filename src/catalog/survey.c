#include "catalog/survey.h"

#include <string.h>

#include "base/limits.h"
#include "base/mem.h"
#include "stream/consumer/consumer_set.h"
#include "stream/consumer/consumer_tier.h"

/* question  u64 its number | u8 kind | u16 account_len | account | u32 groups
 * answer    u64 number, then
 *           of SURVEY_STREAMS, for each stream: u32 group | u32 len | JSON
 *           of SURVEY_ACCOUNT: USAGE_FIELDS u64 | a TierUsage for each tier | u64 API errors
 * The answer of an older release ends earlier. */
enum { NUMBER_BYTES = 8, USAGE_FIELDS = 7 };

static void arrived(Worker *here, Mail *mail);

Survey *survey_new(ApiCall *call, SurveyKind kind, size_t item_count) {
    Survey *survey = mem_zalloc(sizeof *survey + item_count * sizeof survey->items[0]);

    survey->mail.arrive = arrived;
    survey->call = call;
    survey->kind = kind;
    survey->account = call ? account_index(call->account) : 0;
    survey->item_count = item_count;
    return survey;
}

static void survey_free(Survey *survey) {
    for (size_t i = 0; i < survey->item_count; i++)
        buf_done(&survey->items[i].info);
    buf_done(&survey->asker);
    mem_free(survey);
}

/* ---- workers ---- */

static void visit_for_streams(Survey *survey, JetStream *js) {
    StreamInfoOptions options = {.has_domain = true, .is_list = true};

    for (size_t i = 0; i < survey->item_count; i++) {
        SurveyItem *item = &survey->items[i];
        if (jetstream_home_of(js->home, item->group) != js->home)
            continue;
        Stream *stream = map64_get(&js->streams, item->group);
        if (!stream)
            continue;
        buf_append_char(&item->info, '{');
        stream_info_write(&item->info, stream, &options);
        buf_append_char(&item->info, '}');
    }
}

static void visit_for_account(Survey *survey, JetStream *js) {
    const JetStreamUsage *usage = &js->usage[survey->account];
    JetStreamUsage *sum = &survey->sum;
    const bool has_tiers = jetstream_limits(js->options, survey->account)->tiers != NULL;
    uint64_t group;
    void *value;

    sum->memory += usage->memory;
    sum->storage += usage->storage;
    sum->reserved_memory += usage->reserved_memory;
    sum->reserved_storage += usage->reserved_storage;
    sum->streams += usage->streams;
    sum->api_total += usage->api_total;
    sum->api_errors += usage->api_errors;
    for (size_t at = 0; map64_next(&js->streams, &at, &group, &value);) {
        const Stream *stream = value;
        if (account_index(stream->account) != survey->account)
            continue;
        TierUsage *tier = &survey->tiers[jetstream_tier_of(stream->config->num_replicas) - 1];
        size_t consumers = stream->is_started ? consumer_set_visible_count(stream->serving) : 0;
        sum->consumers += consumers;
        for (size_t i = 0; has_tiers && consumers > 0 && i < stream->serving->all.len; i++) {
            const Consumer *one = stream->serving->all.at[i];
            survey->tiers[consumer_tier(one) - 1].consumers += !consumer_config(one)->direct;
        }
        const bool is_memory = stream->config->storage == STORAGE_MEMORY;
        if (stream->is_surplus)
            *(is_memory ? &sum->memory : &sum->storage) -= stream->state.bytes;
        else
            *(is_memory ? &tier->memory : &tier->storage) += stream->state.bytes;
    }
}

static void go_on(Worker *from, Survey *survey) {
    worker_post(from, from->all[survey->next < from->count ? survey->next : 0], &survey->mail);
}

/* ---- other servers ---- */

static uint64_t *usage_field(JetStreamUsage *usage, size_t i) {
    uint64_t *const fields[USAGE_FIELDS] = {
        &usage->memory,  &usage->storage,   &usage->reserved_memory, &usage->reserved_storage,
        &usage->streams, &usage->consumers, &usage->api_total,
    };
    return fields[i];
}

static void tell_asker(Survey *survey, Catalog *catalog) {
    Slice asker = buf_slice(&survey->asker);
    Buf body = {0};

    buf_append(&body, slice_first(asker, NUMBER_BYTES));
    for (size_t i = 0; i < survey->item_count; i++) {
        const SurveyItem *item = &survey->items[i];
        uint32_t len = (uint32_t)item->info.len;
        buf_append_bytes(&body, &item->group, sizeof item->group);
        buf_append_bytes(&body, &len, sizeof len);
        buf_append(&body, buf_slice(&item->info));
    }
    for (size_t i = 0; survey->kind == SURVEY_ACCOUNT && i < USAGE_FIELDS; i++)
        buf_append_bytes(&body, usage_field(&survey->sum, i), sizeof(uint64_t));
    if (survey->kind == SURVEY_ACCOUNT) {
        buf_append_bytes(&body, survey->tiers, sizeof survey->tiers);
        buf_append_bytes(&body, &survey->sum.api_errors, sizeof survey->sum.api_errors);
    }
    catalog->js->remote_ops->tell(catalog->js->remote_ops->cookie,
                                  slice_from_at(asker, NUMBER_BYTES), CATALOG_ANSWER,
                                  buf_slice(&body));
    buf_done(&body);
    survey_free(survey);
}

static bool take_streams(Survey *survey, Slice answer) {
    uint32_t head[2];
    while (answer.len >= sizeof head) {
        memcpy(head, answer.ptr, sizeof head);
        answer = slice_from_at(answer, sizeof head);
        if (head[1] > answer.len)
            return false;
        for (size_t i = 0; head[1] > 0 && i < survey->item_count; i++) {
            if (survey->items[i].group != head[0])
                continue;
            buf_clear(&survey->items[i].info); /* the leader knows better than a follower here */
            buf_append(&survey->items[i].info, slice_first(answer, head[1]));
        }
        answer = slice_from_at(answer, head[1]);
    }
    return answer.len == 0;
}

static bool on_answer(RemoteAsk *ask, const RemoteServer *from, Slice answer) {
    Survey *survey = CONTAINER_OF(ask, Survey, ask);
    uint64_t value;

    if (survey->kind == SURVEY_STREAMS)
        return take_streams(survey, answer);
    if (answer.len % sizeof value != 0)
        return false;
    for (size_t i = 0; i < USAGE_FIELDS && answer.len >= sizeof value; i++) {
        memcpy(&value, answer.ptr, sizeof value);
        *usage_field(&survey->sum, i) += value;
        answer = slice_from_at(answer, sizeof value);
    }
    for (size_t i = 0; i < JETSTREAM_TIERS && answer.len >= sizeof survey->tiers; i++) {
        TierUsage tier;
        memcpy(&tier, answer.ptr + i * sizeof tier, sizeof tier);
        survey->tiers[i].memory += tier.memory;
        survey->tiers[i].storage += tier.storage;
        survey->tiers[i].consumers += tier.consumers;
    }
    if (answer.len >= sizeof survey->tiers + sizeof value) {
        memcpy(&value, answer.ptr + sizeof survey->tiers, sizeof value);
        survey->sum.api_errors += value;
    }
    return true;
}

static void on_end(RemoteAsk *ask) {
    Survey *survey = CONTAINER_OF(ask, Survey, ask);
    survey->end(survey, survey->call);
    survey_free(survey);
}

static void write_question_head(Buf *out, uint8_t kind, Slice account) {
    uint16_t account_len = (uint16_t)account.len;

    buf_append_bytes(out, &kind, sizeof kind);
    buf_append_bytes(out, &account_len, sizeof account_len);
    buf_append(out, account);
}

/* About the streams that server leads. */
static void write_question(const Survey *survey, const RemoteServer *server, Buf *out,
                           size_t *out_groups) {
    write_question_head(out, (uint8_t)survey->kind, account_name(survey->call->account));
    *out_groups = 0;
    for (size_t i = 0; i < survey->item_count; i++) {
        if (survey->items[i].remote != server)
            continue;
        buf_append_bytes(out, &survey->items[i].group, sizeof survey->items[i].group);
        ++*out_groups;
    }
}

/* Servers that are away cannot answer, but their replicas count against the account. */
static void add_absent_replicas(Survey *survey, const Catalog *catalog) {
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &value);) {
        const Asset *asset = value;
        if (!asset->account || account_index(asset->account) != survey->account)
            continue;
        const uint64_t bytes = catalog_absent_bytes(catalog, asset);
        const bool is_memory = asset->config->storage == STORAGE_MEMORY;
        TierUsage *tier = &survey->tiers[jetstream_tier_of(asset->config->num_replicas) - 1];
        *(is_memory ? &survey->sum.memory : &survey->sum.storage) += bytes;
        *(is_memory ? &tier->memory : &tier->storage) += bytes;
    }
}

static void ask_others(Survey *survey, Catalog *catalog) {
    const RemoteServer *all[CLUSTER_PEERS_MAX], *asked[CLUSTER_PEERS_MAX];
    Slice questions[CLUSTER_PEERS_MAX];
    Arena *arena = catalog->js->home->turn;
    size_t count = 0, remote_count = 0;

    if (catalog->members)
        remote_count = members_each_remote(catalog->members, all, CLUSTER_PEERS_MAX);
    if (remote_count > 0 && survey->kind == SURVEY_ACCOUNT)
        add_absent_replicas(survey, catalog);
    for (size_t i = 0; i < remote_count; i++) {
        Buf question = {0};
        size_t groups;
        if (!remote_server_is_online(all[i], catalog->js->home->now_ns))
            continue;
        write_question(survey, all[i], &question, &groups);
        if (groups > 0 || survey->kind == SURVEY_ACCOUNT) {
            remote_ask_add(&survey->ask, all[i]);
            asked[count] = all[i];
            questions[count++] = arena_copy(arena, buf_slice(&question));
        }
        buf_done(&question);
    }
    survey->ask.answer = on_answer;
    survey->ask.end = on_end;
    const uint64_t id = remote_ask_await(&survey->ask, catalog, REMOTE_ASK_WAIT_NS);
    for (size_t i = 0; i < count; i++)
        remote_ask_send(catalog, asked[i], id, questions[i]);
}

static void arrived(Worker *here, Mail *mail) {
    Survey *survey = CONTAINER_OF(mail, Survey, mail);

    if (survey->next < here->count) {
        if (survey->kind == SURVEY_STREAMS)
            visit_for_streams(survey, here->jetstream);
        else
            visit_for_account(survey, here->jetstream);
        survey->next++;
        go_on(here, survey);
        return;
    }
    if (!survey->call) {
        tell_asker(survey, here->jetstream->catalog);
        return;
    }
    api_attach(survey->call, here);
    ask_others(survey, here->jetstream->catalog);
}

void survey_start(Survey *survey) {
    Worker *here = survey->call->home;

    api_detach(survey->call);
    go_on(here, survey);
}

void survey_on_question(Catalog *catalog, Slice server, Slice question) {
    Worker *here = catalog->js->home;
    uint8_t kind;
    uint16_t account_len;
    size_t head = NUMBER_BYTES + sizeof kind + sizeof account_len;

    if (question.len < head)
        return;
    memcpy(&kind, question.ptr + NUMBER_BYTES, sizeof kind);
    memcpy(&account_len, question.ptr + NUMBER_BYTES + sizeof kind, sizeof account_len);
    Slice rest = slice_from_at(question, head);
    const Account *account = account_len <= rest.len
                                 ? bus_account_by_name(here->bus, slice_first(rest, account_len))
                                 : NULL;
    if (!account) /* an empty answer spares the asker its wait */
        catalog->js->remote_ops->tell(catalog->js->remote_ops->cookie, server, CATALOG_ANSWER,
                                      slice_first(question, NUMBER_BYTES));
    if (!account || (kind != SURVEY_STREAMS && kind != SURVEY_ACCOUNT))
        return;
    rest = slice_from_at(rest, account_len);
    Survey *survey = survey_new(NULL, (SurveyKind)kind, rest.len / sizeof(uint32_t));
    survey->account = account_index(account);
    for (size_t i = 0; i < survey->item_count; i++)
        memcpy(&survey->items[i].group, rest.ptr + i * sizeof(uint32_t), sizeof(uint32_t));
    buf_append(&survey->asker, slice_first(question, NUMBER_BYTES));
    buf_append(&survey->asker, server);
    go_on(here, survey);
}
