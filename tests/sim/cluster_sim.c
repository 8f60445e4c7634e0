#include "cluster_sim.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster_clients.h"
#include "cluster_faults.h"
#include "cluster_watch.h"

enum {
    STEPS = 200,
    SETTLE_MS = 10 * 1000,
    REPAIR_MS = 60 * 1000,
    HEAR_MS = 1500, /* until all servers have heard of each other's logs */
    SEED_CPU_SECONDS_MAX = 20,
};

/* What a seed has beside the faults that lose nothing. */
typedef enum Theme { THEME_PLAIN, THEME_FOUNDING, THEME_MEMBERS, THEME_DAMAGE, THEMES } Theme;

static Theme theme;

Book *cluster_make_book(BookKind kind, unsigned replicas) {
    Book *book = client_new_book(kind, replicas);
    if (!client_wait(client_create(pick(world.count), book)))
        seed_fail("a healthy cluster does not create %s", book->name);
    return book;
}

void cluster_finish(void) {
    fault_heal_all();
    watch_until_settled(world.has_damage || theme == THEME_MEMBERS ? REPAIR_MS : SETTLE_MS);
    watch_audit();
}

static unsigned any_replicas(void) {
    if (theme == THEME_DAMAGE || pick(2))
        return 3;
    return 1 + pick(world.count);
}

/* NULL: there is none. */
static Book *any_book(void) {
    for (unsigned i = 0, first = pick(BOOKS_MAX); i < ledger.book_count; i++) {
        Book *book = &ledger.books[(first + i) % ledger.book_count];
        if (book_is_live(book))
            return book;
    }
    return NULL;
}

static void administer(unsigned via, Book *book) {
    unsigned what = pick(theme == THEME_MEMBERS ? 14 : 7);
    if (what < 2 || !book) {
        BookKind kind = (BookKind)pick(BOOK_KINDS);
        if (ledger.book_count < BOOKS_MAX)
            (void)client_create(via, client_new_book(kind, any_replicas()));
    } else if (what < 3) {
        (void)client_delete(via, book);
    } else if (what < 7) {
        (void)client_step_down(via, pick(4) ? book : NULL);
    } else if (what < 12) {
        (void)client_scale(via, book, any_replicas());
    } else {
        (void)client_remove_peer(via, book, pick(world.count));
    }
}

static void step(unsigned fault_kinds) {
    unsigned what = pick(100), n = pick(world.count);
    Book *book = any_book();
    if (what < 5) {
        unsigned leader = book && pick(2) ? watch_leader_of(book) : NOBODY;
        fault_any(leader == NOBODY ? n : leader, fault_kinds);
    } else if (what < 12) {
        fault_heal(n);
    } else if (what < 14) {
        fault_heal_all();
    } else if (what < 18) {
        administer(n, book);
    } else if (book && theme == THEME_MEMBERS && what < 30) {
        (void)(pick(4) ? client_move(n, book) : client_scale(n, book, 1 + pick(world.count)));
    } else if (book) {
        do
            client_do_anything(pick(world.count), book);
        while (pick(2));
    }
    world_run(pick(pick(12) ? 20 : 1500));
}

/* Only peers can tell a server that its disk was rolled back (docs/CLUSTER.md). They get the time
 * to save what they have heard, and they are up when it starts. */
static void roll_back_with_witnesses(unsigned victim) {
    enum { SAVE_MS = 1500, ANSWER_MS = 1000 };
    world_run(SAVE_MS);
    fault_roll_back(victim);
    for (unsigned n = 0; n < world.count; n++)
        if (pick(2))
            server_end(n, (ServerEnd)pick(3));
    fault_heal_all();
    world_run(ANSWER_MS);
}

/* One store loses data, once. */
static void damage(unsigned victim) {
    static void (*const kinds[])(unsigned n) = {fault_wipe, fault_restore, fault_rot,
                                                roll_back_with_witnesses};
    unsigned kind = pick(4);
    if (kinds[kind] == roll_back_with_witnesses) {
        fault_heal_all();
        world_run(HEAR_MS);
    }
    server_end(victim, (ServerEnd)pick(3));
    kinds[kind](victim);
}

static uint64_t seed_now;

void cluster_run_random(void) {
    unsigned fault_kinds = pick(UINT32_MAX);
    theme = (Theme)(seed_now % THEMES);
    world_begin(pick(2) ? 3 : 3 + pick(3));
    if (theme != THEME_FOUNDING) {
        watch_until_settled(SETTLE_MS);
        for (unsigned count = 1 + pick(3); count > 0; count--) {
            BookKind kind = (BookKind)pick(BOOK_KINDS);
            (void)cluster_make_book(kind, any_replicas());
        }
    }
    unsigned victim = pick(world.count), backup_at = pick(STEPS / 2);
    unsigned damage_at = backup_at + pick(STEPS / 2);
    for (unsigned i = 0; i < STEPS; i++) {
        if (theme == THEME_DAMAGE && i == backup_at)
            fault_back_up(victim);
        if (theme == THEME_DAMAGE && i == damage_at)
            damage(victim);
        step(fault_kinds);
    }
    cluster_finish();
}

bool cluster_seed(ClusterRun *run, uint64_t seed, bool is_telling, char *out_problem,
                  size_t problem_size) {
    seed_now = seed;
    if (is_telling) { /* here, for a debugger */
        (void)setvbuf(stdout, NULL, _IOLBF, 0);
        return seed_run(seed, true, run, out_problem, problem_size);
    }
    char *problem =
        mmap(NULL, problem_size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pid_t child = fork();
    ASSERT(problem != MAP_FAILED && child >= 0);
    if (child == 0) {
        (void)setitimer(ITIMER_PROF, &(struct itimerval){.it_value.tv_sec = SEED_CPU_SECONDS_MAX},
                        NULL);
        _exit(!seed_run(seed, false, run, problem, problem_size));
    }
    int how = -1;
    (void)waitpid(child, &how, 0);
    (void)snprintf(out_problem, problem_size, "%s",
                   WIFSIGNALED(how) ? strsignal(WTERMSIG(how)) : problem);
    (void)munmap(problem, problem_size);
    return how == 0;
}
