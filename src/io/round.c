#include "io/round.h"

#include "base/list.h"

static void visit(Worker *here, Mail *mail) {
    Round *round = CONTAINER_OF(mail, Round, mail);
    if (here == round->home) {
        if (round->has_left) {
            round->end(round);
            return;
        }
        round->has_left = true;
    }
    worker_fence(here);
    worker_post(here, here->all[(here->index + 1) % here->count], mail);
}

void round_begin(Round *round, Worker *home, void (*end)(Round *round)) {
    ASSERT(home->index < home->count); /* the main worker is not on the way */
    *round = (Round){.mail = {.arrive = visit}, .home = home, .end = end};
    worker_post(home, home, &round->mail);
}
