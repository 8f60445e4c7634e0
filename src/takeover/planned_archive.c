#include "takeover/planned_archive.h"

#include "base/log.h"
#include "proto/json_members.h"
#include "stream/config/consumer_config.h"

/* The config with "Created", as the files of nats-server have it. It must have been parsed. */
static Slice with_creation(PlannedArchive *archive, const InventoryItem *assignment) {
    buf_clear(&archive->json);
    buf_append(&archive->json, slice_first(assignment->config, assignment->config.len - 1));
    json_add_time(&archive->json, "Created", assignment->assigned_ns);
    buf_append_char(&archive->json, '}');
    return buf_slice(&archive->json);
}

/* A consumer in memory has left no state. A durable one that starts at the first message can begin
 * again. */
static bool begins_again(const PlannedArchive *archive, const InventoryItem *assignment) {
    ConsumerConfig *config;
    if (consumer_config_parse_stored(assignment->config, &config) != OK)
        return false;
    const bool is_durable = config->durable_name.len != 0;
    const bool has_start = config->deliver_policy == DELIVER_ALL || !archive->reader;
    consumer_config_free(config);
    if (is_durable && !has_start)
        LOG_WARNING("consumer is not taken over, as no server has its state; create it again:",
                    "account=%.*s stream=%.*s consumer=%.*s", SLICE_ARG(assignment->account),
                    SLICE_ARG(assignment->stream), SLICE_ARG(assignment->consumer));
    return is_durable && has_start;
}

static bool next_consumer(PlannedArchive *archive, ArchiveItem *out_item) {
    while (archive->next_consumer < archive->planned->consumers.len) {
        const PlanChoice *choice = &archive->planned->consumers.at[archive->next_consumer++];
        const InventoryItem *item = plan_item(choice);
        if (!choice->replica && !begins_again(archive, item))
            continue;
        *out_item =
            (ArchiveItem){.kind = ARCHIVE_CONSUMER,
                          .name = item->consumer,
                          .json = choice->replica ? item->config : with_creation(archive, item),
                          .consumer = item->state};
        archive->consumers++;
        return true;
    }
    return false;
}

/* The plan's consumers take the place of the reader's, behind config and state. */
static Status next_item(LocalArchive *local, ArchiveItem *out_item) {
    PlannedArchive *archive = CONTAINER_OF(local, PlannedArchive, archive);
    while (!archive->is_ahead) {
        archive->ahead = (ArchiveItem){.kind = ARCHIVE_END};
        if (archive->reader)
            nats_stream_next(archive->reader, &archive->ahead);
        archive->is_ahead = archive->ahead.kind != ARCHIVE_CONSUMER;
    }
    const ArchiveKind kind = archive->ahead.kind;
    if (kind != ARCHIVE_CONFIG && kind != ARCHIVE_STATE && next_consumer(archive, out_item))
        return OK;
    if (archive->report.problem_count && !archive->takeover->is_partial)
        return ERR_CORRUPT;
    archive->is_ahead = false;
    *out_item = archive->ahead;
    return OK;
}

static void end(LocalArchive *local, Slice failure) {
    PlannedArchive *archive = CONTAINER_OF(local, PlannedArchive, archive);
    buf_append(&archive->failure, failure);
    atomic_count_publish(&archive->phase, PLANNED_ENDED);
}

static Status open_reader(PlannedArchive *archive, const InventoryItem *replica) {
    const Takeover *takeover = archive->takeover;
    for (size_t i = 0; i < takeover->store.streams.len; i++) {
        const NatsStreamDir *dir = &takeover->store.streams.at[i];
        if (slice_equal(dir->name, replica->stream) && slice_equal(dir->account, replica->account))
            return nats_stream_open(dir, &takeover->options->journal.log.cipher, &archive->report,
                                    &archive->reader);
    }
    return ERR_NOT_FOUND;
}

/* The replica may have missed an update of the config. */
static Status open_files(PlannedArchive *archive) {
    const PlanChoice *choice = &archive->planned->choice;
    Status status = choice->replica ? open_reader(archive, choice->replica) : OK;
    if (status == OK && choice->assignment)
        status = stream_config_parse_stored(choice->assignment->config, &archive->config);
    else if (status == OK)
        archive->config = stream_config_copy(nats_stream_config(archive->reader));
    if (status != OK)
        return status;
    takeover_repair_config(archive->config);
    if (archive->reader) {
        archive->first_seq = nats_stream_first_seq(archive->reader);
    } else if (choice->assignment) {
        archive->ahead = (ArchiveItem){.kind = ARCHIVE_CONFIG,
                                       .json = with_creation(archive, choice->assignment)};
        archive->is_ahead = true;
    }
    return OK;
}

static void run_open(OffloadJob *job) {
    PlannedArchive *archive = CONTAINER_OF(job, PlannedArchive, job);
    if (open_files(archive) == OK)
        atomic_count_publish(&archive->phase, PLANNED_OPEN);
    else
        end(&archive->archive, LIT("its config cannot be read"));
}

PlannedArchive *planned_archive_new(const Takeover *takeover, const PlannedStream *planned,
                                    Worker *home) {
    PlannedArchive *archive = mem_zalloc(sizeof *archive);
    archive->archive = (LocalArchive){.next = next_item, .end = end};
    archive->job = (OffloadJob){.run = run_open, .home = home};
    archive->takeover = takeover;
    archive->planned = planned;
    offload_submit(takeover->options->journal.log.offload, &archive->job);
    return archive;
}

void planned_archive_free(PlannedArchive *archive) {
    if (!archive)
        return;
    nats_stream_close(archive->reader);
    nats_report_done(&archive->report);
    stream_config_free(archive->config);
    buf_done(&archive->failure);
    buf_done(&archive->json);
    mem_free(archive);
}
