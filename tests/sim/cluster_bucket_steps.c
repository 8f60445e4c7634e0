#include "cluster_bucket_steps.h"

#include "cluster_ambush.h"
#include "cluster_clients.h"
#include "cluster_faults.h"

enum { STEPS = 100 };

static void send_requests(BucketUse *use) {
    do {
        const unsigned via = pick(world.count);
        if (server_is_running(via))
            use(via);
    } while (pick(2));
}

/* An outage hits one or two servers, and lasts so long that requests are given up and others follow
 * them. */
static void run_outage(BucketUse *use, unsigned fault_kinds) {
    for (unsigned count = 1 + pick(2); count > 0; count--) {
        const unsigned n = pick(world.count);
        if (pick(3))
            fault_any(n, fault_kinds);
        else
            fault_isolate(n);
    }
    for (unsigned i = 0; i < 4; i++) {
        send_requests(use);
        world_run(pick(5000));
    }
    send_requests(use);
    fault_heal_all();
}

/* Requests come before the fault, which then meets them at any stage. */
void bucket_steps_run(Book *bucket, BucketUse *use, unsigned fault_kinds) {
    for (unsigned i = 0; i < STEPS; i++) {
        send_requests(use);
        const unsigned ambushed = ambush_run(pick(30)), what = pick(100), n = pick(world.count);
        if (ambushed != NOBODY)
            fault_any(ambushed, fault_kinds);
        else if (what < 7)
            fault_any(server_that_leads(bucket->name) != NOBODY && pick(2)
                          ? server_that_leads(bucket->name)
                          : n,
                      fault_kinds);
        else if (what < 15)
            fault_heal(n);
        else if (what < 21)
            fault_heal_all();
        else if (what < 25)
            (void)client_step_down(n, pick(4) ? bucket : NULL);
        else if (what < 28)
            run_outage(use, fault_kinds);
        if (pick(6) == 0)
            world_run(pick(1500));
    }
}
