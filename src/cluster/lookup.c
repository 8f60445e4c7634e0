#include "cluster/lookup.h"

static void run(OffloadJob *job) {
    Lookup *lookup = CONTAINER_OF(job, Lookup, job);
    lookup->status =
        dial_resolve(lookup->host, lookup->port, lookup->addresses, &lookup->count, &lookup->why);
}

static void finish(Worker *here, OffloadJob *job) {
    Lookup *lookup = CONTAINER_OF(job, Lookup, job);
    if (!lookup->why)
        lookup->why = "no such host";
    lookup->done(lookup);
    mem_free(lookup->host);
    mem_free(lookup);
}

void lookup_start(Cluster *main, const ClusterUrl *url, uint64_t asker,
                  void (*done)(const Lookup *lookup)) {
    Lookup *lookup = mem_alloc(sizeof *lookup);
    *lookup = (Lookup){.job = {.run = run, .done = finish, .home = main->home},
                       .main = main,
                       .asker = asker,
                       .done = done,
                       .host = slice_to_text(url->host),
                       .port = url->port};
    if (tls_host_is_address(url->host)) { /* it must not queue behind a silent DNS server */
        run(&lookup->job);
        finish(main->home, &lookup->job);
    } else {
        offload_submit(main->facts->lookups, &lookup->job);
    }
}
