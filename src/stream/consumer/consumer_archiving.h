/* ConsumerArchiving: hands over each visible consumer of a set once, in steps, as it was when this
 * began. A consumer that is to change or go before its turn is handed over then; newer ones never
 * are. So a purge of everything, and the end of the set, hand over all the rest at once. */
#pragma once

#include "base/map.h"
#include "stream/consumer/consumer_set.h"

/* Zeroed, it has none to hand over. */
typedef struct ConsumerArchiving ConsumerArchiving;
struct ConsumerArchiving {
    /* It only reads consumer, and publishes nothing. */
    void (*write)(ConsumerArchiving *archiving, const Consumer *consumer);
    /* Private. */
    ConsumerSet *set; /* NULL: it has ended */
    Link link;        /* in set->archivings */
    Buf after;        /* the steps have passed all names up to this one */
    Map64 passed;     /* consumers with later names that are handed over, or too new */
};

/* write is set. Takes the first step. */
void consumer_archiving_begin(ConsumerArchiving *archiving, ConsumerSet *set);
/* False: none was left. */
bool consumer_archiving_step(ConsumerArchiving *archiving);
/* Harmless when it has ended. */
void consumer_archiving_done(ConsumerArchiving *archiving);
