#include "cluster_healing.h"

#include <stdio.h>
#include <string.h>

#include "catalog/meta/meta_members.h"
#include "cluster_clients.h"
#include "cluster_faults.h"
#include "stream/config/assignment_check.h"

static uint64_t heal_ms, leaders_ms;

static Catalog *catalog_on(unsigned n) {
    return world.servers[n].all[0]->jetstream->catalog;
}

void healing_configure(uint64_t heal_after_ms, uint64_t leaders_after_ms) {
    heal_ms = heal_after_ms;
    leaders_ms = leaders_after_ms;
}

/* ---- requests ---- */

static void evacuate(unsigned via, Slice name, bool is_undo) {
    char body[64];

    (void)snprintf(body, sizeof body, "{\"peer\":\"%.*s\",\"undo\":%s}", SLICE_ARG(name),
                   is_undo ? "true" : "false");
    (void)client_ask(via, NULL, "$JS.API.SERVER.EVACUATE", body);
}

bool healing_undo_evacuations(void) {
    const Member *member;

    for (unsigned n = 0; n < world.count; n++) {
        const Members *members = world.servers[n].is_up ? catalog_on(n)->members : NULL;
        for (size_t i = 0; members && (member = members_at(members, i)) != NULL; i++) {
            if (member->is_evacuated && member_is_staying(member)) {
                evacuate(n, member_name(member), true);
                return true;
            }
        }
    }
    return false;
}

static void propose_change(unsigned n, ServerChangeKind kind) {
    const ServerChange change = {members_own_number(catalog_on(n)->members), (uint8_t)kind};

    for (unsigned leader = 0; leader < world.count; leader++) {
        if (!catalog_is_leading(catalog_on(leader)))
            continue;
        (void)server_enter(leader);
        server_change_propose(catalog_on(leader), change, NULL);
        world.servers[leader].due = UINT32_MAX;
    }
}

void healing_evacuate_as_level_10(unsigned n) {
    propose_change(n, SERVER_EVACUATE);
}

void healing_propose_removal(unsigned n) {
    propose_change(n, SERVER_REMOVE);
}

/* A plan is also a valid request for its moves. */
static const char *last_plan = "{\"moves\":[]}";

static void follow_last_plan(unsigned via) {
    (void)client_ask(via, NULL, "$JS.API.META.BALANCE.MOVE", last_plan);
}

size_t healing_balance(unsigned via) {
    const Request *request = client_ask(via, NULL, "$JS.API.META.BALANCE.PLAN", "");
    size_t count = 0;

    if (!client_wait(request))
        return 0;
    last_plan = client_system_answer(request);
    for (const char *at = last_plan; (at = strstr(at, "\"from\"")) != NULL; at++)
        count++;
    follow_last_plan(via);
    return count;
}

/* ---- random runs ---- */

/* It returns before the healing, in the middle of it, or after it. It may also stay away. */
static void flap(unsigned n, void (*use)(unsigned via)) {
    enum { SILENCE_MS = 5000, TICKS_MS = 2500 };

    if (pick(2))
        fault_heal_all();
    for (unsigned left = 1 + pick(3); left > 0; left--) {
        const bool is_silent = pick(3) == 0;
        if (is_silent)
            fault_isolate(n);
        else
            server_end(n, (ServerEnd)pick(3));
        use(pick(world.count));
        world_run((is_silent ? SILENCE_MS : 0) + heal_ms + pick(TICKS_MS));
        use(pick(world.count));
        if (left > 1 || pick(2))
            fault_heal(n);
        world_run(pick(pick(2) ? 100 : TICKS_MS));
        n = pick(3) ? n : pick(world.count);
    }
}

void healing_do_anything(bool may_evacuate, void (*use)(unsigned via)) {
    const unsigned what = pick(10), n = pick(world.count);

    if (what < 2)
        flap(n, use);
    else if (what < 6)
        (void)healing_balance(n);
    else if (what < 8)
        follow_last_plan(n);
    else if (may_evacuate && (pick(3) == 0 || !healing_undo_evacuations()))
        evacuate(pick(world.count), slice_of_text(world.servers[n].name), false);
}

/* ---- the judge ---- */

const Assignment *healing_assignment_on(unsigned n, const Book *book) {
    const Asset *asset = map64_get(&catalog_on(n)->by_group, server_group_of(n, book->name));
    return &asset->assignment;
}

typedef struct SeenCatalog {
    unsigned starts;
    uint64_t replica, applied;
    Map64 assignments; /* by group */
} SeenCatalog;

static void check_assignments(unsigned n, const Catalog *catalog, SeenCatalog *seen) {
    uint64_t group;
    void *asset;

    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &asset);) {
        const Assignment *now = &((const Asset *)asset)->assignment;
        Assignment *before = map64_get(&seen->assignments, group);
        const char *broken =
            before && now->epoch == before->epoch + 1 ? assignment_check(before, now) : NULL;
        if (broken)
            seed_fail("group %u on n%u, epoch %u: %s", (unsigned)group, n, now->epoch, broken);
        if (!before) {
            before = mem_alloc(sizeof *before);
            map64_put(&seen->assignments, group, before);
        }
        *before = *now;
    }
}

void healing_watch(unsigned n, Worker *worker) {
    static SeenCatalog seen_on[SERVERS_MAX];
    const Catalog *catalog = worker->jetstream ? worker->jetstream->catalog : NULL;
    SimServer *server = &world.servers[n];
    SeenCatalog *seen = &seen_on[n];

    server->options.heal_after_ns = heal_ms * NS_PER_MS; /* as by a reload */
    server->options.even_leaders_after_ns = leaders_ms * NS_PER_MS;
    if (!catalog || catalog->group.index_applied == seen->applied)
        return;
    /* Another store or meta replica may have another history. */
    if (seen->starts != server->starts || seen->replica != journal_replica(&catalog->group) ||
        seen->applied == 0)
        map64_done_with_values(&seen->assignments);
    seen->starts = server->starts;
    seen->replica = journal_replica(&catalog->group);
    seen->applied = catalog->group.index_applied;
    check_assignments(n, catalog, seen);
}
