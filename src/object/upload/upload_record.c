/* Packed (index/packed.h):
 *
 *   head:  version | stage | key | checksum name | is composite | headers | metadata | tags |
 *          1 if it is encrypted, else nothing
 *   part:  version | number | attempt | size | chunks | first seq | last seq | MD5 |
 *          checksum name | checksum | state of the SHA-256 | follows a deletion
 *   pairs: count | of each: name | value */
#include "object/upload/upload_record.h"

#include "base/ascii.h"
#include "base/nuid.h"
#include "stream/index/packed.h"

enum { RECORD_VERSION = 1, ID_TIME_LEN = 16 };

void upload_id_write(char out[UPLOAD_ID_LEN], int64_t time_ns, Rand *rand) {
    for (unsigned i = 0; i < ID_TIME_LEN; i++)
        out[i] = "0123456789abcdef"[(uint64_t)time_ns >> (60 - 4 * i) & 15];
    nuid_write(rand, out + ID_TIME_LEN, UPLOAD_ID_LEN - ID_TIME_LEN);
}

bool upload_id_is_valid(Slice id) {
    if (id.len != UPLOAD_ID_LEN)
        return false;
    for (size_t i = 0; i < id.len; i++) {
        const char c = ascii_lower(id.ptr[i]);
        if ((c < '0' || c > '9') && (c < 'a' || c > 'z'))
            return false;
    }
    return true;
}

void upload_staged_nuid_write(Buf *out, Slice id, uint64_t attempt) {
    buf_printf(out, "%.*s.%016llx", SLICE_ARG(id), (unsigned long long)attempt);
}

Hasher *upload_hasher_new(Slice state) {
    Hasher *hasher = hasher_new(DIGEST_BIT(DIGEST_SHA256));
    if (!state.len || hasher_load_sha256(hasher, state))
        return hasher;
    hasher_free(hasher);
    return NULL;
}

void upload_part_set_state(UploadPart *part, const Hasher *whole) {
    Buf state = {0};
    hasher_save_sha256(whole, &state);
    ASSERT(state.len <= UPLOAD_STATE_LEN_MAX);
    memcpy(part->state, state.ptr, state.len);
    part->state_len = (uint8_t)state.len;
    buf_done(&state);
}

/* ---- fields ---- */

void upload_digest_kind_write(Buf *out, DigestKind kind) {
    packed_write_slice(out, kind ? digest_name(kind) : LIT(""));
}

bool upload_digest_kind_read(Slice *from, DigestKind *out_kind) {
    Slice name;
    if (!packed_read_slice(from, &name))
        return false;
    *out_kind = name.len ? digest_by_name(name) : DIGEST_NONE;
    return *out_kind || !name.len;
}

static bool read_exactly(Slice *from, void *out, size_t len) {
    Slice bytes;
    if (!packed_read_slice(from, &bytes) || bytes.len != len)
        return false;
    if (len)
        memcpy(out, bytes.ptr, len);
    return true;
}

void part_checksum_write(Buf *out, const PartChecksum *checksum) {
    upload_digest_kind_write(out, checksum->kind);
    packed_write_slice(out, part_checksum_bytes(checksum));
}

bool part_checksum_read(Slice *from, PartChecksum *out_checksum) {
    return upload_digest_kind_read(from, &out_checksum->kind) &&
           read_exactly(from, out_checksum->bytes, part_checksum_bytes(out_checksum).len);
}

bool upload_md5_read(Slice *from, uint8_t out_md5[UPLOAD_MD5_LEN]) {
    return read_exactly(from, out_md5, UPLOAD_MD5_LEN);
}

bool upload_number_read(Slice *from, uint32_t *out_number) {
    uint64_t number;
    if (!packed_read_u64(from, &number) || number < 1 || number > UPLOAD_PARTS_MAX)
        return false;
    *out_number = (uint32_t)number;
    return true;
}

static bool read_version(Slice *from) {
    uint64_t version = 0;
    return packed_read_u64(from, &version) && version == RECORD_VERSION;
}

static void write_pairs(Buf *out, ObjectPairs pairs) {
    packed_write_u64(out, pairs.len);
    for (size_t i = 0; i < pairs.len; i++) {
        packed_write_slice(out, pairs.at[i].name);
        packed_write_slice(out, pairs.at[i].value);
    }
}

static bool read_pairs(Slice *from, Arena *arena, ObjectPairs *out_pairs) {
    uint64_t count;
    if (!packed_read_u64(from, &count) || count > from->len / 2)
        return false;
    ObjectPair *pairs = count ? arena_alloc(arena, count * sizeof *pairs) : NULL;
    for (size_t i = 0; i < count; i++)
        if (!packed_read_slice(from, &pairs[i].name) || !packed_read_slice(from, &pairs[i].value))
            return false;
    *out_pairs = (ObjectPairs){pairs, count};
    return true;
}

/* ---- records ---- */

void upload_head_write(Buf *out, const UploadHead *head) {
    packed_write_u64(out, RECORD_VERSION);
    packed_write_u64(out, head->stage);
    packed_write_slice(out, head->key);
    upload_digest_kind_write(out, head->checksum_kind);
    packed_write_u64(out, head->is_composite);
    write_pairs(out, head->attributes.headers);
    write_pairs(out, head->attributes.metadata);
    write_pairs(out, head->attributes.tags);
    if (head->attributes.is_encrypted)
        packed_write_u64(out, 1);
}

static bool is_possible(const UploadHead *head) {
    return head->is_composite ? head->checksum_kind != DIGEST_NONE
                              : !head->checksum_kind || upload_can_combine(head->checksum_kind);
}

Status upload_head_parse(Slice bytes, Arena *arena, UploadHead *out_head) {
    UploadHead head = {0};
    uint64_t stage, is_composite, is_encrypted = 0;
    if (!read_version(&bytes) || !packed_read_u64(&bytes, &stage) || stage >= UPLOAD_STAGES ||
        !packed_read_slice(&bytes, &head.key) ||
        !upload_digest_kind_read(&bytes, &head.checksum_kind) ||
        !packed_read_u64(&bytes, &is_composite) ||
        !read_pairs(&bytes, arena, &head.attributes.headers) ||
        !read_pairs(&bytes, arena, &head.attributes.metadata) ||
        !read_pairs(&bytes, arena, &head.attributes.tags))
        return ERR_CORRUPT;
    head.attributes.is_encrypted = packed_read_u64(&bytes, &is_encrypted) && is_encrypted == 1;
    head.stage = (UploadStage)stage;
    head.is_composite = is_composite != 0;
    if (!is_possible(&head))
        return ERR_CORRUPT;
    *out_head = head;
    return OK;
}

void upload_part_write(Buf *out, const UploadPart *part) {
    const uint64_t numbers[] = {RECORD_VERSION, part->number,    part->attempt, part->size,
                                part->chunks,   part->first_seq, part->last_seq};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        packed_write_u64(out, numbers[i]);
    packed_write_slice(out, slice_from(part->md5, UPLOAD_MD5_LEN));
    part_checksum_write(out, &part->checksum);
    packed_write_slice(out, upload_part_state(part));
    packed_write_u64(out, part->follows_deletion);
}

Status upload_part_parse(Slice bytes, UploadPart *out_part) {
    UploadPart part = {0};
    Slice state;
    uint64_t follows_deletion;
    if (!read_version(&bytes) || !upload_number_read(&bytes, &part.number) ||
        !packed_read_u64(&bytes, &part.attempt) || !packed_read_u64(&bytes, &part.size) ||
        !packed_read_u64(&bytes, &part.chunks) || !packed_read_u64(&bytes, &part.first_seq) ||
        !packed_read_u64(&bytes, &part.last_seq) || !upload_md5_read(&bytes, part.md5) ||
        !part_checksum_read(&bytes, &part.checksum) || !packed_read_slice(&bytes, &state) ||
        !packed_read_u64(&bytes, &follows_deletion) || state.len > UPLOAD_STATE_LEN_MAX ||
        part.size > UPLOAD_PART_BYTES_MAX || part.chunks > part.size)
        return ERR_CORRUPT;
    Hasher *whole = upload_hasher_new(state);
    if (!whole)
        return ERR_CORRUPT;
    hasher_free(whole);
    part.follows_deletion = follows_deletion != 0;
    part.state_len = (uint8_t)state.len;
    memcpy(part.state, state.ptr, state.len);
    *out_part = part;
    return OK;
}
