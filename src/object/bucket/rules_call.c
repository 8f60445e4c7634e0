#include "object/bucket/rules_call.h"

#include "base/mem.h"
#include "object/bucket/bucket_verbs.h"
#include "object/object_call_private.h"
#include "stream/client/requests.h"
#include "stream/index/packed.h"

typedef struct RulesCall {
    ObjectCall call;
    ObjectAccess access;
    List asked, later; /* RulesWait */
    size_t key_len;
    char key[]; /* "<account's index> <bucket>" */
} RulesCall;

static void ask(RulesCall *rules) {
    for (Link *link; (link = list_pop_front(&rules->later)) != NULL;)
        list_push_back(&rules->asked, link);
    object_call_send(&rules->call, &rules->access, &BUCKET_VERB,
                     &(ObjectMessage){.body = BUCKET_ONLY_RULES});
}

static void on_answer(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    RulesCall *rules = CONTAINER_OF(call, RulesCall, call);
    StreamConfig *config = NULL;
    Slice body = answer->body;

    if (result.status == OBJECT_OK &&
        (!packed_read_i64(&body, &(int64_t){0}) || stream_config_parse_stored(body, &config) != OK))
        result = (ObjectResult){OBJECT_CORRUPT, LIT("The bucket's config is not understood.")};
    for (Link *link; (link = list_pop_front(&rules->asked)) != NULL;) {
        RulesWait *wait = CONTAINER_OF(link, RulesWait, link);
        wait->done(wait, result, config);
    }
    stream_config_free(config);
    if (list_is_empty(&rules->later))
        mem_free(
            map_remove(&rules->access.js->objects->rules, slice_from(rules->key, rules->key_len)));
    else
        ask(rules);
}

void rules_wait_begin(RulesWait *wait, const ObjectAccess *access) {
    JetStream *js = access->js;

    if (!js->objects)
        return;
    const Slice key = turn_printf(js->home, "%zu %.*s", (size_t)account_index(access->account),
                                  SLICE_ARG(access->bucket));
    RulesCall *rules = map_get(&js->objects->rules, key);
    if (rules) {
        list_push_back(&rules->later, &wait->link);
        return;
    }
    rules = mem_zalloc(sizeof *rules + key.len);
    const Slice kept = slice_from(memcpy(rules->key, key.ptr, key.len), key.len);
    rules->key_len = key.len;
    rules->call.done = on_answer;
    rules->access = (ObjectAccess){.js = js,
                                   .account = access->account,
                                   .bucket = slice_from_at(kept, key.len - access->bucket.len)};
    list_init(&rules->asked);
    list_init(&rules->later);
    list_push_back(&rules->asked, &wait->link);
    (void)map_put(&js->objects->rules, kept, rules);
    ask(rules);
}

bool rules_wait_is_open(const RulesWait *wait) {
    return wait->link.next && link_is_listed(&wait->link);
}

void rules_wait_cancel(RulesWait *wait) {
    if (rules_wait_is_open(wait))
        list_remove(&wait->link);
}

void rules_calls_done(Map *calls) {
    Slice key;
    void *value;

    for (size_t at = 0; map_next(calls, &at, &key, &value);) {
        RulesCall *rules = value;
        object_call_cancel(&rules->call);
        while (list_pop_front(&rules->asked) || list_pop_front(&rules->later))
            continue;
    }
    map_done_with_values(calls);
}
