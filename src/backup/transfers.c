#include "backup/transfers.h"

#include <stdio.h>

#include "base/assert.h"

static void get(void *cookie) {
    ChunkTransfer *transfer = cookie;
    transfer->status = repository_read_chunk(&transfer->repository, transfer->series,
                                             transfer->path, &transfer->chunk, &transfer->bytes);
}

static void put(void *cookie) {
    ChunkTransfer *transfer = cookie;
    Repository *repository = &transfer->repository;
    Buf name = {0};
    chunk_name_write(&name, transfer->path, &transfer->chunk);
    transfer->status = target_put(
        repository->target, repository_chunk_path(repository, transfer->series, buf_slice(&name)),
        buf_slice(&transfer->bytes));
    buf_done(&name);
}

size_t transfers_allowed(const Transfers *transfers, const Chunk *chunk) {
    const bool is_remote = target_is_s3(slice_of_text(target_name(transfers->repository->target)));
    return is_remote && chunk->bytes >= CHUNK_BYTES_MAX / 2 ? TRANSFERS_MAX - 1 : 0;
}

static ChunkTransfer *prepare(Transfers *transfers, Series series, const char *path,
                              const Chunk *chunk) {
    const Repository *shared = transfers->repository;
    ASSERT(transfers->count < TRANSFERS_MAX);
    if (transfers->count == 0) /* its connection is open */
        transfers->first = 0;
    ChunkTransfer *transfer =
        &transfers->all[(transfers->first + transfers->count++) % TRANSFERS_MAX];
    if (!transfer->repository.target)
        repository_init(&transfer->repository, target_copy(shared->target),
                        slice_of_text(shared->folder));
    transfer->series = series;
    transfer->chunk = *chunk;
    (void)snprintf(transfer->path, sizeof transfer->path, "%s", path);
    buf_clear(&transfer->bytes);
    return transfer;
}

static void begin(const Transfers *transfers, ChunkTransfer *transfer, void (*run)(void *cookie)) {
    if (!transfers_allowed(transfers, &transfer->chunk) ||
        thread_start("transfer", run, transfer, &transfer->thread) != OK)
        run(transfer);
}

void transfers_get(Transfers *transfers, Series series, const char *path, const Chunk *chunk) {
    begin(transfers, prepare(transfers, series, path, chunk), get);
}

void transfers_put(Transfers *transfers, Series series, const char *path, const Chunk *chunk,
                   Slice bytes) {
    ChunkTransfer *transfer = prepare(transfers, series, path, chunk);
    buf_append(&transfer->bytes, bytes);
    begin(transfers, transfer, put);
}

ChunkTransfer *transfers_take(Transfers *transfers) {
    ChunkTransfer *transfer = &transfers->all[transfers->first];
    ASSERT(transfers->count > 0);
    transfers->first = (transfers->first + 1) % TRANSFERS_MAX;
    transfers->count--;
    thread_join(transfer->thread);
    transfer->thread = NULL;
    if (transfer->status != OK)
        (void)target_fail(transfers->repository->target, transfer->status, "%s",
                          target_error(transfer->repository.target));
    return transfer;
}

void transfers_done(Transfers *transfers) {
    for (ChunkTransfer *one = transfers->all; one < transfers->all + TRANSFERS_MAX; one++) {
        thread_join(one->thread);
        target_close(one->repository.target);
        repository_done(&one->repository);
        buf_done(&one->bytes);
    }
}
