#include "jetstream/call/preparse.h"

#include <string.h>

#include "base/mem.h"
#include "io/input_hold.h"
#include "io/offload.h"
#include "jetstream/call/call.h"

typedef struct Preparse {
    OffloadJob job; /* first */
    Link link;      /* in JetStream.preparses */
    const Parser *parser;
    ConfigLimits limits;
    void *parsed;
    bool is_done;

    ApiCall *call;
    void (*then)(ApiCall *call);
    InputHold hold;

    const JournalGroup *group; /* NULL: it is of a call, or nobody waits for it */

    size_t len;
    char text[];
} Preparse;

static void preparse_free(Preparse *preparse) {
    if (preparse->parsed)
        preparse->parser->discard(preparse->parsed);
    list_remove(&preparse->link);
    mem_free(preparse);
}

static Slice text_of(const Preparse *preparse) {
    return slice_from(preparse->text, preparse->len);
}

static void run(OffloadJob *job) {
    Preparse *preparse = (Preparse *)job;
    preparse->parsed = preparse->parser->parse(text_of(preparse), &preparse->limits);
}

static void *take_parsed(Preparse *preparse) {
    void *parsed = preparse->parsed;
    preparse->parsed = NULL;
    preparse_free(preparse);
    return parsed;
}

static void on_parsed(Worker *here, OffloadJob *job) {
    Preparse *preparse = (Preparse *)job;
    ApiCall *call = preparse->call;
    void (*then)(ApiCall *) = preparse->then;

    preparse->is_done = true;
    if (call) {
        input_hold_end(&preparse->hold);
        call->parsed = take_parsed(preparse);
        then(call);
    } else if (!preparse->group) {
        preparse_free(preparse);
    }
}

static bool is_long(const JetStream *js, Slice text) {
    return text.len >= PREPARSE_BYTES_MIN && js->options->parsers;
}

static Preparse *preparse_new(JetStream *js, const Parser *parser, Slice text) {
    Preparse *preparse = mem_alloc(sizeof *preparse + text.len);
    *preparse = (Preparse){.job = {.run = run, .done = on_parsed, .home = js->home},
                           .parser = parser,
                           .limits = js->options->limits,
                           .len = text.len};
    memcpy(preparse->text, text.ptr, text.len);
    list_push_back(&js->preparses, &preparse->link);
    return preparse;
}

bool preparse_call(ApiCall *call, void (*then)(ApiCall *call)) {
    JetStream *js = call->js;

    if (!call->endpoint->parser || !is_long(js, call->body))
        return false;
    Preparse *preparse = preparse_new(js, call->endpoint->parser, call->body);
    if (!input_hold_begin(js->home, &preparse->hold)) {
        preparse_free(preparse);
        return false;
    }
    preparse->call = call;
    preparse->then = then;
    offload_submit(js->options->parsers, &preparse->job);
    return true;
}

static Preparse *find(const JetStream *js, const JournalGroup *group) {
    LIST_FOR_EACH(link, &js->preparses) {
        Preparse *preparse = CONTAINER_OF(link, Preparse, link);
        if (preparse->group == group)
            return preparse;
    }
    return NULL;
}

static bool is_result(const Preparse *preparse, const Record *record, const Parser *parser) {
    return preparse && preparse->is_done && preparse->parser == parser &&
           slice_equal(text_of(preparse), record->payload);
}

bool preparse_entry(JetStream *js, const JournalGroup *group, const Record *record,
                    const Parser *parser) {
    if (!is_long(js, record->payload))
        return false;
    Preparse *preparse = find(js, group);
    if (preparse && !preparse->is_done)
        return true;
    if (is_result(preparse, record, parser))
        return false;
    preparse_forget(js, group);
    preparse = preparse_new(js, parser, record->payload);
    preparse->group = group;
    offload_submit(js->options->parsers, &preparse->job);
    return true;
}

void *preparse_take(JetStream *js, const JournalGroup *group, const Record *record,
                    const Parser *parser) {
    Preparse *preparse = is_long(js, record->payload) ? find(js, group) : NULL;
    return is_result(preparse, record, parser) ? take_parsed(preparse) : NULL;
}

void preparse_forget(JetStream *js, const JournalGroup *group) {
    Preparse *preparse = find(js, group);
    if (preparse && preparse->is_done)
        preparse_free(preparse);
    else if (preparse)
        preparse->group = NULL;
}

void preparses_done(JetStream *js) {
    LIST_FOR_EACH(link, &js->preparses) {
        Preparse *preparse = CONTAINER_OF(link, Preparse, link);
        if (preparse->call) {
            input_hold_end(&preparse->hold);
            api_drop(preparse->call);
        }
        preparse_free(preparse);
    }
}
