#include "bus/generation.h"

#include "base/mem.h"
#include "bus/bus_private.h"

/* Visits each worker that has a bus, the main one too, with the order of io/round.h. */
typedef struct GenerationRound {
    Mail mail;
    GenerationAsker asker;
    uint64_t link; /* of another server's request; 0: this server asks */
    uint64_t at_least, highest;
    size_t links_asked;
    bool has_left, skips_silent;
} GenerationRound;

typedef struct Answer {
    Mail mail;
    uint64_t id, highest;
} Answer;

const uint64_t *bus_generation(const Bus *bus) {
    return &bus->generations.current;
}

void generation_set_links(Bus *bus, GenerationLinks links) {
    bus->generations.links = links;
}

/* Answers may come before the round has told how many there will be. The count is negative then. */
static void count_answers(Bus *bus, uint64_t id, uint64_t highest, int64_t change) {
    LIST_FOR_EACH(link, &bus->generations.syncs) {
        GenerationSync *sync = CONTAINER_OF(link, GenerationSync, link);
        if (sync->id != id)
            continue;
        if (highest > sync->highest)
            sync->highest = highest;
        sync->awaited += change;
        if (sync->awaited != 0)
            continue;
        list_remove(link);
        timer_set(bus->home, sync->wake, bus->home->now_ns);
    }
}

static void end_round(Bus *bus, const GenerationRound *round) {
    const GenerationLinks *links = &bus->generations.links;

    if (!round->link)
        count_answers(bus, round->asker.id, round->highest, (int64_t)round->links_asked);
    else if (links->answer)
        links->answer(links->cookie, round->link, round->highest);
}

static void raise_here(Generations *own, GenerationRound *round) {
    if (own->waiting == round)
        own->waiting = NULL;
    if (own->current < round->at_least)
        own->current = round->at_least;
    if (round->highest < own->current)
        round->highest = own->current;
    if (!round->link && own->links.ask)
        round->links_asked +=
            own->links.ask(own->links.cookie, round->at_least, round->skips_silent, round->asker);
}

static void visit(Worker *here, Mail *mail) {
    GenerationRound *round = CONTAINER_OF(mail, GenerationRound, mail);
    const unsigned workers = here->count + (here->all[here->count]->bus != NULL);

    if (!here->bus) { /* the process ends */
        mem_free(round);
    } else if (here == round->asker.home && round->has_left) {
        end_round(here->bus, round);
        mem_free(round);
    } else {
        round->has_left = true;
        raise_here(&here->bus->generations, round);
        worker_fence(here);
        worker_post(here, here->all[(here->index + 1) % workers], mail);
    }
}

static GenerationRound *begin_round(Bus *bus, uint64_t link, uint64_t at_least) {
    GenerationRound *round = mem_alloc(sizeof *round);

    *round = (GenerationRound){.mail.arrive = visit,
                               .asker = {bus->home, ++bus->generations.last_id},
                               .link = link,
                               .at_least = at_least};
    worker_post(bus->home, bus->home, &round->mail);
    return round;
}

void generation_sync(Bus *bus, uint64_t at_least, GenerationSync *sync) {
    ASSERT_HOME(bus);
    Generations *own = &bus->generations;
    const bool skips_silent = sync && sync->skips_silent;

    if (!own->waiting || own->waiting->skips_silent != skips_silent)
        own->waiting = begin_round(bus, 0, at_least);
    else if (own->waiting->at_least < at_least)
        own->waiting->at_least = at_least;
    own->waiting->skips_silent = skips_silent;
    if (!sync)
        return;
    sync->id = own->waiting->asker.id;
    sync->highest = 0;
    sync->awaited = 0;
    list_push_back(&own->syncs, &sync->link);
}

void generation_on_request(Bus *bus, uint64_t link, uint64_t at_least) {
    (void)begin_round(bus, link, at_least);
}

static void take_answer(Worker *here, Mail *mail) {
    Answer *answer = CONTAINER_OF(mail, Answer, mail);

    if (here->bus)
        count_answers(here->bus, answer->id, answer->highest, -1);
    mem_free(answer);
}

void generation_on_answer(Bus *bus, GenerationAsker asker, uint64_t highest) {
    Answer *answer = mem_alloc(sizeof *answer);

    *answer = (Answer){{.arrive = take_answer}, asker.id, highest};
    worker_fence(bus->home); /* the messages before it arrive first */
    worker_post(bus->home, asker.home, &answer->mail);
}
