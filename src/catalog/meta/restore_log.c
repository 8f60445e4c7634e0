#include "catalog/meta/restore_log.h"

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "catalog/health/health.h"
#include "io/clock.h"
#include "journal/raft/replica_renew.h"
#include "proto/timefmt.h"

/* Visits each worker, and returns to the first. */
typedef struct HealthRound {
    Mail mail;
    Health health;
} HealthRound;

static void end_round(Worker *here, Mail *mail) {
    HealthRound *round = CONTAINER_OF(mail, HealthRound, mail);

    if (health_is_good(&round->health) && journal_is_restoring(here->journal)) {
        journal_end_restoring(here->journal);
        LOG_INFO("restore complete:", "%s", "all replicas of this server are current");
    }
    health_done(&round->health);
    mem_free(round);
}

static void visit(Worker *here, Mail *mail) {
    unsigned next = (here->index + 1) % here->count;

    health_visit(&CONTAINER_OF(mail, HealthRound, mail)->health, here->jetstream);
    mail->arrive = next ? visit : end_round;
    worker_post(here, here->all[next], mail);
}

static void write_wait(Buf *out, const Catalog *catalog) {
    const Member *member;
    size_t count = 0;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (!member_is_gone(member) &&
            member->server->number != members_own_number(catalog->members) &&
            !catalog_is_online(catalog, member->server->number))
            buf_printf(out, "%s %.*s", count++ ? "," : "; waiting for",
                       SLICE_ARG(member_name(member)));
    if (count == 0)
        buf_append_lit(out, "; the replicas are catching up");
}

static void log_wait(RestoreLog *log, const Catalog *catalog) {
    int64_t backup_ns = journal_backup_ns(catalog->js->journal);
    Buf line = {0};

    if (backup_ns)
        time_write(&line, backup_ns);
    else
        buf_append_lit(&line, "an unknown time");
    write_wait(&line, catalog);
    uint64_t hash = hash_slice(buf_slice(&line));
    if (hash != log->line_hash)
        LOG_INFO("restored from a backup of", "%s", buf_text(&line));
    log->line_hash = hash;
    buf_done(&line);
}

void restore_log_tick(RestoreLog *log, Catalog *catalog) {
    Worker *home = catalog->js->home;

    if (!journal_is_restoring(catalog->js->journal) || home->now_ns < log->due_ns)
        return;
    log->due_ns = home->now_ns + NS_PER_S / 2;
    log_wait(log, catalog);
    HealthRound *round = mem_zalloc(sizeof *round);
    visit(home, &round->mail);
}
