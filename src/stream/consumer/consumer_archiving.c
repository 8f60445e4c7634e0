#include "stream/consumer/consumer_archiving.h"

#include "stream/consumer/consumer.h"

enum { ARCHIVED_PER_STEP = 128 };

void consumer_archiving_begin(ConsumerArchiving *archiving, ConsumerSet *set) {
    archiving->set = set;
    list_push_back(&set->archivings, &archiving->link);
    (void)consumer_archiving_step(archiving);
}

bool consumer_archiving_step(ConsumerArchiving *archiving) {
    ConsumerSet *set = archiving->set;
    Consumer **consumers;
    if (!set)
        return false;
    size_t from = consumer_set_index_after(set, buf_slice(&archiving->after));
    size_t count = consumer_set_page(set, from, ARCHIVED_PER_STEP, &consumers);
    for (size_t i = 0; i < count; i++)
        if (!map64_get(&archiving->passed, (uintptr_t)consumers[i]))
            archiving->write(archiving, consumers[i]);
    if (count < ARCHIVED_PER_STEP) {
        consumer_archiving_done(archiving);
    } else {
        buf_clear(&archiving->after);
        buf_append(&archiving->after, consumer_name(consumers[count - 1]));
    }
    return true;
}

void consumer_archiving_done(ConsumerArchiving *archiving) {
    if (!archiving->set)
        return;
    archiving->set = NULL;
    list_remove(&archiving->link);
    buf_done(&archiving->after);
    map64_done(&archiving->passed);
}

/* True: the steps would have handed it over. An address that is in passed may stay there when its
 * consumer is freed, as whichever gets it next is too new. */
static bool pass(ConsumerArchiving *archiving, Consumer *consumer) {
    return slice_compare(consumer_name(consumer), buf_slice(&archiving->after)) > 0 &&
           !map64_put(&archiving->passed, (uintptr_t)consumer, consumer);
}

void consumer_archive_early(Consumer *consumer) {
    if (consumer->is_gone || consumer_config(consumer)->direct)
        return;
    LIST_FOR_EACH(link, &consumer->set->archivings) {
        ConsumerArchiving *archiving = CONTAINER_OF(link, ConsumerArchiving, link);
        if (pass(archiving, consumer))
            archiving->write(archiving, consumer);
    }
}

void consumer_archive_never(Consumer *consumer) {
    LIST_FOR_EACH(link, &consumer->set->archivings)
    (void)pass(CONTAINER_OF(link, ConsumerArchiving, link), consumer);
}

void consumer_set_archive_rest(ConsumerSet *set) {
    while (!list_is_empty(&set->archivings))
        (void)consumer_archiving_step(CONTAINER_OF(set->archivings.next, ConsumerArchiving, link));
}
