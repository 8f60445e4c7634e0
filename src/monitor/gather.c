#include "monitor/gather.h"

#include <stddef.h>

static void arrive(Worker *here, Mail *mail) {
    Gather *gather = CONTAINER_OF(mail, Gather, mail);
    if (here == gather->main) {
        gather->finish(gather);
        return;
    }
    gather->is_repeated = false;
    gather->visit(gather, here);
    gather->next += !gather->is_repeated;
    worker_post(here, here->all[gather->next], &gather->mail); /* all[count] is the main worker */
}

void gather_visit_again(Gather *gather) {
    gather->is_repeated = true;
}

void gather_finish_again(Gather *gather) {
    worker_post(gather->main, gather->main, &gather->mail);
}

void gather_start(Gather *gather, Worker *main) {
    gather->main = main;
    gather->next = 0;
    gather->mail = (Mail){.arrive = arrive};
    worker_post(main, main->all[0], &gather->mail);
}
