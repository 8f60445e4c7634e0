#include "store/index_file/index_cipher.h"

#include "io/lock.h"
#include "io/thread_local.h"

enum {
    /* For each thread and kind of section. A block replaces the one with the same hash, and a cache
     * that has grown beyond its bytes is emptied. */
    CACHE_BITS = 9,
    CACHE_BLOCKS = 1 << CACHE_BITS,
    CACHE_BYTES_MAX = 2 * 1024 * 1024,
};

struct IndexCipher {
    uint64_t id; /* never used again, so the blocks of a closed file match nothing */
    Lock lock;   /* of stream */
    CipherStream *stream;
};

typedef struct Block {
    uint64_t file; /* IndexCipher.id; 0: none */
    IndexFileSection range;
    char *bytes;
    size_t capacity;
} Block;

typedef struct Cache {
    Block blocks[CACHE_BLOCKS];
    size_t bytes;
} Cache;

Status index_cipher_open(DiskFile *file, const Cipher *cipher, IndexCipher **out_cipher) {
    static AtomicCount last_id;
    char bytes[CIPHER_HEAD_BYTES];
    CipherHead head;
    CipherStream *stream;

    Status status = disk_read(file, bytes, sizeof bytes, INDEX_FILE_CIPHER_AT);
    if (status == OK && !cipher_head_parse(bytes, 0, &head))
        status = ERR_CORRUPT;
    if (status == OK)
        status = cipher_stream_open(cipher, CIPHER_INDEX_FILE, &head, &stream);
    if (status != OK)
        return status;
    IndexCipher *opened = *out_cipher = mem_alloc(sizeof *opened);
    *opened = (IndexCipher){.id = atomic_count_add(&last_id, 1), .stream = stream};
    lock_init(&opened->lock);
    return OK;
}

void index_cipher_free(IndexCipher *cipher) {
    if (!cipher)
        return;
    cipher_stream_free(cipher->stream);
    lock_done(&cipher->lock);
    mem_free(cipher);
}

void index_cipher_decrypt(IndexCipher *cipher, char *bytes, IndexFileSection range) {
    lock_take(&cipher->lock);
    cipher_stream_apply(cipher->stream, range.at, bytes, bytes, range.bytes);
    lock_give(&cipher->lock);
}

static void empty_cache(Cache *cache) {
    for (size_t i = 0; i < CACHE_BLOCKS; i++)
        mem_free(cache->blocks[i].bytes);
    memset(cache, 0, sizeof *cache);
}

static void free_caches(void *object) {
    Cache *caches = object;
    for (size_t kind = 0; kind < INDEX_FILE_SECTIONS; kind++)
        empty_cache(&caches[kind]);
    mem_free(caches);
}

static void make_room(Cache *cache, Block *block, size_t bytes) {
    if (block->capacity >= bytes)
        return;
    if (cache->bytes + bytes > CACHE_BYTES_MAX)
        empty_cache(cache);
    cache->bytes += bytes - block->capacity;
    mem_free(block->bytes);
    block->bytes = mem_alloc(bytes);
    block->capacity = bytes;
}

const char *index_cipher_read(IndexCipher *cipher, const char *mapped, IndexFileSectionKind kind,
                              IndexFileSection range) {
    static ThreadLocal caches = {.bytes = INDEX_FILE_SECTIONS * sizeof(Cache), .free = free_caches};
    const uint64_t hash = (cipher->id << 40 ^ range.at) * UINT64_C(0x9e3779b97f4a7c15);
    Cache *cache = (Cache *)thread_local_get(&caches) + kind;
    Block *block = &cache->blocks[hash >> (64 - CACHE_BITS)];

    if (block->file == cipher->id && block->range.at == range.at &&
        block->range.bytes >= range.bytes)
        return block->bytes;
    make_room(cache, block, range.bytes + INDEX_FILE_SLACK);
    block->file = cipher->id;
    block->range = range;
    memcpy(block->bytes, mapped + range.at, range.bytes); /* may wait for the disk: not locked */
    memset(block->bytes + range.bytes, 0, INDEX_FILE_SLACK);
    index_cipher_decrypt(cipher, block->bytes, range);
    return block->bytes;
}
