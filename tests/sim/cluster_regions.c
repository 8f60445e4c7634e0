#include "cluster_regions.h"

#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "catalog/catalog_private.h"
#include "catalog/route/read_route.h"
#include "cluster_clients.h"
#include "cluster_watch.h"
#include "link_sim.h"
#include "machine_sim.h"
#include "stream/lifecycle/stream_assignment.h"

enum { STORAGE_BYTES = 128 };

static const Slice names[REGIONS] = {LIT("east"), LIT("west"), LIT("south")};

static struct {
    unsigned region, named;
    RemoteOps ops[LIMIT_WORKERS];
    JetStreamLinks links[LIMIT_WORKERS];
} servers[SERVERS_MAX];
static bool is_used, is_random, has_failovers;

void regions_lay_out(const char *layout) {
    unsigned all = 0;

    is_used = true;
    for (unsigned n = 0; layout[n]; n++) {
        servers[n].region = layout[n] == 'e' ? EAST : layout[n] == 'w' ? WEST : SOUTH;
        all |= 1u << servers[n].region;
    }
    for (unsigned n = 0; layout[n]; n++)
        servers[n].named = all;
}

void regions_choose(bool needs_four) {
    static const char *const layouts[] = {"eeeww", "wweee", "ewees", "eewws", "eeeew", "weeee"};
    static const unsigned round_trips_ms[] = {0, 10, 80, 250};
    const char *layout = layouts[needs_four ? 4 + pick(2) : pick(4)];
    const unsigned round_trip_ms = round_trips_ms[pick(4)];

    seed_tell("the clusters are %s, %u ms apart\n", layout, round_trip_ms);
    regions_lay_out(layout);
    is_random = true;
    for (unsigned n = 0; n < SERVERS_MAX; n++)
        for (unsigned other = 0; other < n; other++)
            if (servers[n].region != servers[other].region)
                link_sim_set_path(n, other, (LinkPath){round_trip_ms / 2, 0, 5 * round_trip_ms});
}

void regions_assign(unsigned n, unsigned region) {
    servers[n].region = region;
}

void regions_name(unsigned n, unsigned regions) {
    servers[n].named = regions;
}

bool regions_are_used(void) {
    return is_used;
}

unsigned regions_of(unsigned n) {
    return servers[n].region;
}

const char *regions_name_of(unsigned region) {
    return names[region].ptr;
}

void regions_prepare_failovers(void) {
    has_failovers = true;
}

/* ---- the servers ---- */

unsigned regions_count_servers_beside(unsigned n) {
    unsigned count = 0;

    for (unsigned other = 0; other < world.count; other++)
        count += servers[other].region == servers[n].region;
    return count;
}

static const Slice *other_clusters(void *cookie, size_t *out_count) {
    static Slice others[REGIONS];
    const unsigned n = machine_entered();

    *out_count = 0;
    for (unsigned region = 0; region < REGIONS; region++)
        if (servers[n].named >> region & 1 && region != servers[n].region)
            others[(*out_count)++] = names[region];
    return others;
}

void regions_configure(unsigned n, JetStreamOptions *options, unsigned workers) {
    if (!is_used)
        return;
    for (unsigned i = 0; i < workers; i++) {
        servers[n].ops[i] = *options->links[i].calls;
        servers[n].ops[i].other_clusters = other_clusters;
        servers[n].links[i] = options->links[i];
        servers[n].links[i].calls = &servers[n].ops[i];
    }
    options->links = servers[n].links;
    options->cluster_name = names[servers[n].region];
}

/* ---- faults and requests ---- */

unsigned regions_fit_replicas(unsigned replicas) {
    unsigned largest = 0;

    for (unsigned n = 0; n < world.count; n++)
        if (regions_count_servers_beside(n) > largest)
            largest = regions_count_servers_beside(n);
    for (unsigned n = 0; has_failovers && n < world.count; n++)
        if (servers[n].region != SOUTH && regions_count_servers_beside(n) < largest)
            largest = regions_count_servers_beside(n);
    return is_used && replicas > largest ? largest : replicas;
}

void regions_cut(unsigned one, unsigned other) {
    const bool do_links_break = pick(2);

    seed_tell("cut: %.*s and %.*s\n", SLICE_ARG(names[one]), SLICE_ARG(names[other]));
    for (unsigned n = 0; n < world.count; n++)
        for (unsigned far = 0; far < world.count; far++) {
            if (servers[n].region != one || servers[far].region != other)
                continue;
            link_sim_cut(n, far, true);
            link_sim_cut(far, n, true);
            if (do_links_break)
                link_sim_break(n, far);
        }
}

void regions_cut_off(unsigned region) {
    for (unsigned other = 0; other < REGIONS; other++)
        if (other != region)
            regions_cut(region, other);
}

void regions_place(Book *book, unsigned region) {
    static char texts[BOOKS_MAX][STORAGE_BYTES];
    static const char member[] = ",\"placement\":";
    const char *old = strstr(book->storage, member);
    char text[STORAGE_BYTES];

    (void)snprintf(text, sizeof text, "%.*s%s{\"cluster\":\"%.*s\"}",
                   (int)(old ? (size_t)(old - book->storage) : strlen(book->storage)),
                   book->storage, member, SLICE_ARG(names[region]));
    book->storage = memcpy(texts[book->number], text, sizeof text);
}

void regions_do_anything(Book *book) {
    const unsigned leader = book ? watch_leader_of(book) : NOBODY;

    if (leader == NOBODY || pick(2)) {
        regions_cut_off(servers[pick(world.count)].region);
        return;
    }
    const unsigned replicas = (unsigned)server_stream(leader, book->name)->config->num_replicas;
    if (pick(3))
        regions_place(book, servers[pick(world.count)].region);
    if (pick(2))
        book->read_replicas = regions_any_read_replicas();
    (void)client_scale(pick(world.count), book, replicas);
}

/* ---- checks ---- */

CatalogFacts regions_catalog_on(unsigned n) {
    Catalog *catalog = world.servers[n].is_up ? world.servers[n].all[0]->jetstream->catalog : NULL;

    if (!catalog || !catalog->group.replica)
        return (CatalogFacts){0};
    return (CatalogFacts){members_cluster(catalog->members), members_last_number(catalog->members),
                          members_have_clusters(catalog->members)};
}

const char *regions_any_read_replicas(void) {
    static const char *const lists[] = {"none", "west", "east,west", "east,west,south"};
    return is_random ? lists[pick(servers[SERVERS_MAX - 1].region == SOUTH ? 4 : 3)] : NULL;
}

static bool has_read_replica(unsigned n, const Book *book) {
    const Stream *stream = server_stream(n, book->name);
    return stream && ledger_book_of(stream) == book && stream_is_read_replica(stream);
}

unsigned regions_read_server(const Book *book, unsigned region) {
    for (unsigned n = 0; n < world.count; n++)
        if (servers[n].region == region && has_read_replica(n, book))
            return n;
    return NOBODY;
}

unsigned regions_server_that_reads(unsigned n, const Book *book) {
    if (!is_used || !world.servers[n].is_up)
        return n;
    JetStream *js = world.servers[n].all[0]->jetstream;
    const RemoteServer *server = read_route_server(
        js, jetstream_find(js, bus_account(js->home->bus, 0), slice_of_text(book->name)));
    return server ? (unsigned)(server->name[1] - '0') : n;
}

bool regions_has_read_replicas(const Book *book, const Stream *led) {
    ReadClusters named = read_clusters_of(led->config);

    if (led->assigned && led->assigned->assignment.former_home)
        read_clusters_swap(&named, led->js->options->cluster_name,
                           jetstream_cluster_of(led->js, led->assigned->assignment.former_home));
    for (unsigned region = 0; is_used && region < REGIONS; region++) {
        const bool is_wanted = read_clusters_have(&named, names[region]) &&
                               !slice_equal(names[region], led->js->options->cluster_name);
        unsigned count = 0;
        for (unsigned n = 0; n < world.count; n++)
            count += servers[n].region == region && has_read_replica(n, book);
        if (count != is_wanted)
            return false;
    }
    return true;
}

/* The leader's own catalog may not yet know of a promotion by its predecessor. */
void regions_check_votes(const Stream *led) {
    ConsensusMember members[2 * ASSIGNED_MAX];

    if (!is_used || !led->assigned || led->assigned->confirmed_term != journal_term(&led->group))
        return;
    for (size_t i = journal_members(&led->group, members, (size_t)2 * ASSIGNED_MAX); i-- > 0;)
        if (!members[i].is_learner && stream_has_read_replica(led, members[i].replica))
            seed_fail("a read replica of group %u has a vote", led->group.id);
}

unsigned regions_cluster_of(const Book *book) {
    unsigned region = REGIONS;

    for (unsigned n = 0; n < world.count; n++) {
        const Stream *stream = server_stream(n, book->name);
        if (!stream || ledger_book_of(stream) != book || stream_is_read_replica(stream))
            continue;
        if (region != REGIONS && region != servers[n].region)
            seed_fail("%s has replicas in two clusters", book->name);
        region = servers[n].region;
        const Slice wanted = stream->config->placement_cluster;
        if (wanted.len && !slice_equal(wanted, names[region]))
            seed_fail("%s belongs in %.*s, and is on n%u", book->name, SLICE_ARG(wanted), n);
    }
    return region;
}

void regions_audit(void) {
    for (unsigned i = 0; is_used && i < ledger.book_count; i++)
        (void)regions_cluster_of(&ledger.books[i]);
}

bool regions_is_restore_spreading_far(void) {
    const Worker *worker = world.servers[0].all[0];
    const Slice account = account_name(bus_account(worker->bus, 0));
    for (const Book *book = ledger.books; book < ledger.books + ledger.book_count; book++) {
        const Asset *asset =
            catalog_find(worker->jetstream->catalog, account, slice_of_text(book->name));
        if (book->is_restored && asset && asset->group == book->group &&
            asset->assignment.change != CHANGE_NONE)
            return link_sim_is_wide();
    }
    return false;
}
