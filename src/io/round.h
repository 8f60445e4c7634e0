/* Round: a mail that visits each worker once and comes back to its home. By then every worker has
 * taken what the home had posted before the round left, and the home has taken what they had posted
 * before they heard of that. The rounds of one home end in the order in which they began. */
#pragma once

#include "io/worker.h"

typedef struct Round Round;
struct Round {
    Mail mail;
    Worker *home;
    void (*visit)(Round *round, Worker *here); /* may be NULL */
    void (*end)(Round *round);
    bool has_left; /* for the home to read */
};

/* The round leaves when the home next takes its mail. end runs on the home, also in workers_drain,
 * and may free the round. */
void round_begin(Round *round, Worker *home, void (*end)(Round *round));
/* This works like round_begin, and visit runs once on each worker, first on the home. */
void round_begin_visits(Round *round, Worker *home, void (*visit)(Round *round, Worker *here),
                        void (*end)(Round *round));
