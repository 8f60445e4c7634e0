#include "io/round.h"

#include "base/list.h"

static void arrive(Worker *here, Mail *mail) {
    Round *round = CONTAINER_OF(mail, Round, mail);
    if (here == round->home) {
        if (round->has_left) {
            round->end(round);
            return;
        }
        round->has_left = true;
    }
    if (round->visit)
        round->visit(round, here);
    worker_fence(here);
    worker_post(here, here->all[(here->index + 1) % here->count], mail);
}

void round_begin(Round *round, Worker *home, void (*end)(Round *round)) {
    round_begin_visits(round, home, NULL, end);
}

void round_begin_visits(Round *round, Worker *home, void (*visit)(Round *round, Worker *here),
                        void (*end)(Round *round)) {
    ASSERT(home->index < home->count); /* the main worker is not on the way */
    *round = (Round){.mail = {.arrive = arrive}, .home = home, .visit = visit, .end = end};
    worker_post(home, home, &round->mail);
}
