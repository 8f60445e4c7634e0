#include "server/hand_over.h"

#include "base/mem.h"
#include "catalog/meta/redis_master.h"
#include "catalog/meta/step_down.h"
#include "cluster/link.h"
#include "front/client/clients.h"
#include "io/clock.h"
#include "journal/raft/replica.h"

#define LOOK_NS ((uint64_t)15 * NS_PER_MS)
/* After so long without progress, the groups that are still led here elect when the server is gone.
 */
#define HAND_OVER_NS ((uint64_t)3 * NS_PER_S)
/* Step-downs that begin together end together, so many of them show no progress for longer. */
#define EXTRA_NS_PER_GROUP ((uint64_t)15 * NS_PER_MS)
enum { EXTRA_GROUPS_MAX = 300 };
/* The other servers forget an announcement after 2.5 s. */
#define ANNOUNCE_NS ((uint64_t)1 * NS_PER_S)

/* The clients of a former leader's consumers may be on other servers, so the links must stay until
 * they have been told. A delivery that waits for its commit counts against max_deliver, so it must
 * leave too. */
static void visit(Gather *gather, Worker *here) {
    HandOver *hand_over = CONTAINER_OF(gather, HandOver, gather);
    if (hand_over->is_closing)
        hand_over->under_way += clients_close_when_answered(here->clients);
    if (hand_over->is_closing || here->jetstream == NULL)
        return;
    hand_over->under_way += step_down_all(here->jetstream);
    hand_over->under_way += here->jetstream->ending_sets;
    hand_over->under_way +=
        here->jetstream->catalog && redis_master_is_handing_over(here->jetstream->catalog);
    here->jetstream->is_stopping = hand_over->is_stopping;
    hand_over->under_way += hand_over->is_stopping && here->jetstream->unsent_bytes > 0;
}

static void look(HandOver *hand_over, Worker *main) {
    hand_over->is_stopping = hand_over->done != NULL;
    gather_start(&hand_over->gather, main);
}

static uint64_t deadline_ns(const Worker *main, size_t groups) {
    uint64_t extra_ns =
        (groups < EXTRA_GROUPS_MAX ? groups : EXTRA_GROUPS_MAX) * EXTRA_NS_PER_GROUP;
    uint64_t rtt_ns = main->cluster ? cluster_rtt_max_ns(main->cluster) : 0;
    return main->now_ns + HAND_OVER_NS + extra_ns + ELECTION_ROUND_TRIPS * rtt_ns;
}

/* A popped job would be lost with its reply. The clients stay until now, so that they are told of
 * Sentinel's next master. */
static void begin_closing(HandOver *hand_over, Worker *main) {
    hand_over->is_running = hand_over->is_closing = true;
    hand_over->fewest = SIZE_MAX;
    timer_set(main, &hand_over->timer, main->now_ns);
}

static void finish(Gather *gather) {
    HandOver *hand_over = CONTAINER_OF(gather, HandOver, gather);
    Worker *main = gather->main;

    hand_over->under_way += hand_over->done && !hand_over->is_stopping; /* it looks once more */
    if (hand_over->under_way < hand_over->fewest) {
        hand_over->fewest = hand_over->under_way;
        hand_over->until_ns = deadline_ns(main, hand_over->under_way);
    }
    hand_over->is_running = hand_over->under_way > 0 && main->now_ns < hand_over->until_ns;
    hand_over->under_way = 0;
    if (hand_over->is_running)
        timer_set(main, &hand_over->timer, main->now_ns + LOOK_NS);
    else if (hand_over->done && !hand_over->is_closing)
        begin_closing(hand_over, main);
    else if (hand_over->done)
        hand_over->done(hand_over->cookie);
}

static void on_timer(Timer *timer) {
    HandOver *hand_over = CONTAINER_OF(timer, HandOver, timer);
    look(hand_over, hand_over->gather.main);
}

static void on_announce_mail(Worker *here, Mail *mail) {
    if (here->jetstream)
        step_down_announce(here->jetstream);
    mem_free(mail);
}

static void on_announce_timer(Timer *timer) {
    Worker *main = CONTAINER_OF(timer, HandOver, announce_timer)->announcer;
    Mail *mail = mem_zalloc(sizeof *mail);

    mail->arrive = on_announce_mail;
    worker_post(main, main->all[0], mail);
    timer_set(main, timer, main->now_ns + ANNOUNCE_NS);
}

void hand_over_start(HandOver *hand_over, Worker *main, void (*done)(void *cookie), void *cookie) {
    if (hand_over->announcer)
        timer_cancel(main, &hand_over->announce_timer);
    hand_over->announcer = done ? NULL : main;
    if (hand_over->announcer) {
        timer_init(&hand_over->announce_timer, on_announce_timer);
        on_announce_timer(&hand_over->announce_timer);
    }
    hand_over->done = done;
    hand_over->cookie = cookie;
    hand_over->fewest = SIZE_MAX;
    if (hand_over->is_running)
        return;
    hand_over->is_running = true;
    hand_over->gather = (Gather){.visit = visit, .finish = finish};
    timer_init(&hand_over->timer, on_timer);
    look(hand_over, main);
}
