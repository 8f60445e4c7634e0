#include "stream/consumer/consumer_restored.h"

#include "io/chore.h"
#include "stream/consumer/consumer.h"

enum { CONSUMERS_PER_STEP = 128 };

typedef struct Advising {
    Chore chore; /* first */
    JetStream *js;
    uint32_t group;
    Buf after; /* the name of the last consumer that was told of */
} Advising;

/* False: more may follow. */
static bool advise_some(Stream *stream, Buf *after) {
    Consumer **consumers;
    size_t from = consumer_set_index_after(stream->serving, buf_slice(after));
    size_t count = consumer_set_page(stream->serving, from, CONSUMERS_PER_STEP, &consumers);

    for (size_t i = 0; i < count; i++) {
        Slice name = consumer_name(consumers[i]);
        consumer_start_if_due(consumers[i]);
        consumer_advise_action_of(stream->js, stream->account, stream_name(stream), name, true);
        if (consumers[i]->is_paused)
            consumer_advise_pause(consumers[i]);
        buf_clear(after);
        buf_append(after, name);
    }
    return count < CONSUMERS_PER_STEP;
}

static bool advising_step(Chore *chore) {
    Advising *advising = (Advising *)chore;
    Stream *stream = map64_get(&advising->js->streams, advising->group);

    return !stream || (!bus_has_worker_behind(advising->js->home->bus) &&
                       advise_some(stream, &advising->after));
}

static void advising_end(Chore *chore) {
    buf_done(&((Advising *)chore)->after);
    mem_free(chore);
}

void consumers_advise_restored(Stream *stream) {
    Buf after = {0};

    if (advise_some(stream, &after)) {
        buf_done(&after);
        return;
    }
    Advising *advising = mem_alloc(sizeof *advising);
    *advising =
        (Advising){.chore = {.owner = stream->js, .step = advising_step, .end = advising_end},
                   .js = stream->js,
                   .group = stream->group.id,
                   .after = after};
    chore_begin(stream->js->home, &advising->chore);
}
