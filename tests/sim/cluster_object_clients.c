#include "cluster_object_clients.h"

#include <string.h>

#include "cluster_clients.h"
#include "cluster_object_history.h"
#include "cluster_regions.h"
#include "disk_sim.h"
#include "object/bucket/object_list.h"
#include "object/read/object_reader.h"
#include "object/upload/part_writer.h"
#include "object/write/object_change.h"
#include "object/write/object_writer.h"

enum {
    /* The value of an object is the number of its request, and its size modulo this. */
    REQUESTS_MAX = 1024,
    CONTENT_BYTES = 2 * 1024 * 1024,
    OPEN_PER_KEY_MAX = 5,
    AUDIT_OPS = 24,
    PARTS_MAX = 3,
    PART_TRIES_MAX = 3,
    ANSWER_MS = 120 * 1000,
};

typedef enum Progress { OPEN = 1, ANSWERED, ORPHANED } Progress;

typedef enum Removal { NOT_REMOVED, MAYBE_REMOVED, REMOVED } Removal;

typedef struct Part {
    ObjectRequest *request;
    PartWriter *writer;
    unsigned tries;
} Part;

struct ObjectRequest {
    Progress state;
    ObjectStatus status;
    unsigned via, key;
    unsigned account_returns; /* of that server, when it began */
    HistoryOp *op;            /* NULL: it concerns the bucket */
    uint64_t last_seq;        /* of the bucket's newest replica, at its answer */
    uint64_t unsure_since;    /* its answer, while a start may still find its entry; else 0 */
    bool is_read, is_write, may_be_stale;
    ObjectAccess access;
    Arena *arena;
    ObjectCondition condition;
    unsigned expected; /* by the condition */
    Slice bytes;       /* to write, or yet to read */
    Slice etag;        /* of what it has written, once a client has seen that */

    ObjectWriter *writer;
    ObjectReader *reader;
    ObjectChange change;
    BucketOp bucket;
    Multipart *multipart;
    UploadName upload;
    Part parts[PARTS_MAX];
    ListedPart listed[PARTS_MAX];
    unsigned part_count, parts_done;

    uint64_t version_id;  /* that it has made, if it was told */
    unsigned value;       /* of that version */
    Removal removal;      /* of that version */
    unsigned copies;      /* of its object, that may have become versions */
    ObjectInfo info;      /* nuid, size and chunks of its object, once a client has read that */
    ObjectRequest *maker; /* of the version that it names; may be NULL */
    ObjectList *list;
};

static const Slice NAMES[OBJECT_KEYS] = {LIT("a"), LIT("b/c"), LIT("\xc3\xa9")};

static ObjectRequest requests[REQUESTS_MAX];
static unsigned request_count = NO_OBJECT + 1;
static History histories[OBJECT_KEYS];
static unsigned last_seen[OBJECT_KEYS];
static bool may_lack_bucket, is_versioned, may_expire;
static uint64_t needed_chunks;
static const Book *bucket_book; /* NULL: the run has no losses */

static unsigned number_of(const ObjectRequest *request) {
    return (unsigned)(request - requests);
}

/* Some objects begin alike, so that replicas deduplicate their chunks. */
static Slice content_of(unsigned value, unsigned kib) {
    static uint64_t words[CONTENT_BYTES / sizeof(uint64_t)];
    static size_t filled;
    const size_t offset = value % 16, size = (size_t)kib * REQUESTS_MAX + value;

    ASSERT(offset + size <= CONTENT_BYTES);
    while (filled * sizeof *words < offset + size)
        words[filled++] = pick_wide(UINT64_MAX);
    return slice_from((const char *)words + offset, size);
}

static void note_seen(unsigned value, Slice etag) {
    ObjectRequest *put = &requests[value];

    if (put->etag.len && !slice_equal(put->etag, etag))
        seed_fail("the object of @%u has two ETags", value);
    put->etag = arena_copy(put->arena, etag);
    last_seen[put->key] = value;
}

/* ---- a request's life ---- */

static ObjectRequest *begin(unsigned via, const char *what) {
    ASSERT(request_count < REQUESTS_MAX && server_is_running(via));
    ObjectRequest *request = &requests[request_count++];
    Port *port = server_enter(via);

    *request = (ObjectRequest){.state = OPEN,
                               .via = via,
                               .account_returns = world.servers[via].account_returns,
                               .arena = arena_new_small(),
                               .access = {port->home->jetstream, bus_account(port->home->bus, 0),
                                          port, .bucket = LIT("b")}};
    seed_tell("@%u via n%u: %s\n", number_of(request), via, what);
    return request;
}

static ObjectRequest *begin_on_key(unsigned via, const char *what, unsigned key,
                                   Precondition precondition) {
    ObjectRequest *request = begin(via, what);
    History *history = &histories[key];

    ASSERT(history->len < HISTORY_OPS_MAX);
    request->key = key;
    request->op = &history->ops[history->len++];
    *request->op = (HistoryOp){history_now(), NEVER_ANSWERED, .request = number_of(request)};
    request->expected = precondition == IF_UNCHANGED ? last_seen[key] : NO_OBJECT;
    request->condition = (ObjectCondition){.must_be_absent = precondition == IF_ABSENT,
                                           .etag = requests[request->expected].etag};
    seed_tell("@%u is for key %u, precondition %d, on @%u\n", number_of(request), key, precondition,
              request->expected);
    return request;
}

static void expect_write(const ObjectRequest *request) {
    HistoryOp *op = request->op;

    op->need = request->condition.must_be_absent || request->condition.etag.len ? NEEDS_VALUE
                                                                                : NEEDS_NOTHING;
    op->needed = request->expected;
    op->effect = MAY_WRITE_IN_TIME;
}

/* From now on it may take effect. */
static void begin_write(ObjectRequest *request, unsigned value) {
    request->is_write = true;
    request->op->begin = history_now();
    request->op->written = request->value = value;
    expect_write(request);
}

static void release(ObjectRequest *request, Progress state) {
    request->state = state;
    object_writer_free(request->writer);
    object_reader_free(request->reader);
    object_change_cancel(&request->change);
    bucket_op_end(&request->bucket);
    object_list_free(request->list);
    multipart_free(request->multipart);
    for (unsigned i = 0; i < PARTS_MAX; i++)
        part_writer_free(request->parts[i].writer);
}

/* The ledger learns of an entry after server via has answered it. */
static uint64_t newest_seq(unsigned via) {
    const Stream *own = bucket_book ? server_stream(via, OBJECTS_STREAM) : NULL;
    const uint64_t known = bucket_book ? bucket_book->last_applied : 0;

    return own && own->state.last_seq > known ? own->state.last_seq : known;
}

/* False: its server is dead already, so the client hears nothing. */
static bool end(ObjectRequest *request, ObjectResult result) {
    if (disk_sim_is_stopped())
        return false;
    seed_tell("  @%u: status %d %.*s\n", number_of(request), result.status,
              SLICE_ARG(result.reason));
    request->status = result.status;
    request->last_seq = newest_seq(request->via);
    if (request->op)
        request->op->end = history_now();
    release(request, ANSWERED);
    return true;
}

/* At some time since the request began. */
static bool has_lacked_account(const ObjectRequest *request) {
    const SimServer *server = &world.servers[request->via];
    return server->has_lost_account || server->account_returns != request->account_returns;
}

static bool is_not_done(const ObjectRequest *request) {
    return request->status == OBJECT_NOT_DONE ||
           (request->status == OBJECT_UNSUPPORTED && has_lacked_account(request));
}

/* It has changed nothing, and says nothing of the key. */
static void note_refusal(ObjectRequest *request) {
    const ObjectStatus status = request->status;

    if (!is_not_done(request) && status != OBJECT_FULL && status != OBJECT_CONFLICT &&
        !(may_lack_bucket && (status == OBJECT_NO_BUCKET || status == OBJECT_NO_UPLOAD)))
        seed_fail("@%u ends with status %d", number_of(request), status);
    request->op->need = NEEDS_NOTHING;
    request->op->effect = WRITES_NOTHING;
}

static void note_version(ObjectRequest *request, ObjectResult result, const ObjectReport *report) {
    if (result.status != OBJECT_OK || !is_versioned || disk_sim_is_stopped())
        return;
    if (report->version_id <= VERSION_NULL || report->is_marker != (request->value == NO_OBJECT))
        seed_fail("@%u is not told its version", number_of(request));
    request->version_id = report->version_id;
}

/* The log has taken a later write, so it has recovered or was replayed. */
static void settle_unsure_writes(const HistoryOp *later) {
    for (ObjectRequest *request = requests; request < requests + request_count; request++)
        if (request->unsure_since && request->unsure_since < later->begin) {
            request->unsure_since = 0;
            request->op->end = later->end;
        }
}

static void end_write(ObjectRequest *request, ObjectResult result) {
    HistoryOp *op = request->op;

    if (!end(request, result))
        return;
    if (result.status == OBJECT_OUTCOME_UNKNOWN) {
        /* An only replica serves reads after a failed sync, whose entry the next start may find. */
        if (world.has_failed_log && bucket_book && bucket_book->replicas == 1) {
            request->unsure_since = op->end;
            op->end = NEVER_ANSWERED;
        }
        return;
    }
    if (result.status == OBJECT_OK && op->written != NO_OBJECT)
        settle_unsure_writes(op);
    op->effect = WRITES_NOTHING;
    if (result.status == OBJECT_OK)
        op->effect = WRITES;
    else if (result.status == OBJECT_CONDITION_FAILED && op->need == NEEDS_VALUE)
        /* A conditional delete fails in this way on a delete marker too. */
        op->need = is_versioned && op->written == NO_OBJECT ? NEEDS_OTHER : NEEDS_OTHER_OBJECT;
    else if (result.status == OBJECT_NOT_FOUND && op->needed != NO_OBJECT)
        op->needed = NO_OBJECT;
    else
        note_refusal(request);
}

void objects_on_server_end(unsigned n) {
    for (ObjectRequest *request = requests; request < requests + request_count; request++)
        if (request->state == OPEN && request->via == n)
            release(request, ORPHANED);
}

/* ---- puts and deletes ---- */

static void ignore_ready(void *cookie) {
}

static bool accept_digests(void *cookie, const Digests *digests) {
    return true;
}

static void on_put(void *cookie, ObjectResult result, const ObjectInfo *info) {
    if (result.status == OBJECT_OK)
        note_seen(number_of(cookie), info->etag);
    note_version(cookie, result, info ? &info->report : NULL);
    end_write(cookie, result);
}

ObjectRequest *objects_put(unsigned via, unsigned key, Precondition precondition, unsigned kib) {
    static const ObjectWriterOps ops = {
        .on_ready = ignore_ready, .verify = accept_digests, .on_end = on_put};
    ObjectRequest *request = begin_on_key(via, "put", key, precondition);
    const ObjectWrite write = {.name = NAMES[key], .condition = request->condition};

    begin_write(request, number_of(request));
    request->bytes = content_of(number_of(request), kib);
    request->writer = object_writer_new(&request->access, &write, &ops, request);
    if (kib && pick(2))
        object_writer_check(request->writer, request->bytes.len);
    (void)object_writer_add(request->writer, (ObjectChunk){request->bytes});
    object_writer_finish(request->writer);
    return request;
}

static void on_deleted(ObjectChange *change, ObjectResult result, int64_t time_ns) {
    note_version(CONTAINER_OF(change, ObjectRequest, change), result, &change->report);
    end_write(CONTAINER_OF(change, ObjectRequest, change), result);
}

ObjectRequest *objects_delete(unsigned via, unsigned key, Precondition precondition) {
    ObjectRequest *request = begin_on_key(via, "delete", key, precondition);

    begin_write(request, NO_OBJECT);
    request->change.done = on_deleted;
    (void)object_delete(&request->change, &request->access, NAMES[key], request->condition);
    return request;
}

/* ---- multipart uploads ---- */

static void on_completed(void *cookie, ObjectResult result, const MultipartAnswer *answer) {
    if (result.status == OBJECT_OK)
        note_seen(number_of(cookie), answer->etag);
    note_version(cookie, result, &answer->report);
    end_write(cookie, result);
}

static uint64_t last_completion_ms;

uint64_t objects_last_completion_ms(void) {
    return last_completion_ms;
}

static void complete(ObjectRequest *request) {
    const Completion completion = {request->listed, request->part_count, request->condition};

    seed_tell("@%u completes %u parts\n", number_of(request), request->part_count);
    last_completion_ms = world.now_ms;
    begin_write(request, number_of(request));
    multipart_free(request->multipart);
    request->multipart =
        multipart_complete(&request->access, request->upload, &completion, on_completed, request);
}

static void on_part_ready(void *cookie) {
    const Part *part = cookie;
    const ObjectRequest *request = part->request;
    const size_t at = (size_t)(part - request->parts), size = request->bytes.len;
    const Slice bytes =
        slice_from_at(slice_first(request->bytes, size * (at + 1) / request->part_count),
                      size * at / request->part_count);

    (void)part_writer_add(part->writer, (ObjectChunk){bytes});
    part_writer_finish(part->writer);
}

static void send_part(Part *part);

static void on_part_end(void *cookie, ObjectResult result, const UploadPart *stored) {
    Part *part = cookie;
    ObjectRequest *request = part->request;
    ListedPart *listed = &request->listed[part - request->parts];

    seed_tell("  @%u, part %u: status %d\n", number_of(request), listed->number, result.status);
    if (result.status == OBJECT_OK) {
        memcpy(listed->md5, stored->md5, UPLOAD_MD5_LEN);
        if (++request->parts_done == request->part_count)
            complete(request);
    } else if (part->tries < PART_TRIES_MAX) {
        send_part(part);
    } else {
        end_write(request, result);
    }
}

static void send_part(Part *part) {
    static const PartWriterOps ops = {.on_ready = on_part_ready, .on_end = on_part_end};
    ObjectRequest *request = part->request;
    const PartTarget target = {request->upload, request->listed[part - request->parts].number};

    part->tries++;
    part_writer_free(part->writer);
    part->writer = part_writer_new(&request->access, &target, &ops, part);
}

/* A gap in the numbers makes the leader copy parts. */
static void on_upload_created(void *cookie, ObjectResult result, const MultipartAnswer *answer) {
    ObjectRequest *request = cookie;

    if (result.status != OBJECT_OK) {
        end_write(request, result);
        return;
    }
    request->upload = (UploadName){NAMES[request->key], arena_copy(request->arena, answer->id)};
    for (unsigned i = 0, number = 0; i < request->part_count; i++) {
        number += pick(6) ? 1 : 2;
        request->listed[i].number = number;
        request->parts[i].request = request;
        send_part(&request->parts[i]);
    }
}

ObjectRequest *objects_upload(unsigned via, unsigned key, Precondition precondition, unsigned kib) {
    ObjectRequest *request = begin_on_key(via, "upload", key, precondition);

    request->bytes = content_of(number_of(request), kib);
    request->part_count = kib ? 1 + pick(PARTS_MAX) : 1;
    request->multipart = multipart_create(&request->access, &(UploadHead){.key = NAMES[key]},
                                          on_upload_created, request);
    return request;
}

/* ---- gets ---- */

static unsigned identify(const ObjectRequest *request, const ObjectInfo *info) {
    const unsigned value = info->size % REQUESTS_MAX;
    ObjectRequest *put = &requests[value];

    if (put->bytes.len != info->size || put->key != request->key)
        seed_fail("@%u finds an object that nobody has put there", number_of(request));
    seed_tell("  @%u finds @%u\n", number_of(request), value);
    note_seen(value, info->etag);
    put->info = (ObjectInfo){.name = NAMES[put->key],
                             .nuid = arena_copy(put->arena, info->nuid),
                             .etag = put->etag,
                             .size = info->size,
                             .chunks = info->chunks};
    return value;
}

static void on_open(void *cookie, ObjectResult result, const ObjectInfo *info, ObjectRange range) {
    ObjectRequest *request = cookie;

    if (result.status != OBJECT_OK) {
        if (!end(request, result))
            return;
        if (result.status == OBJECT_NOT_FOUND ||
            (result.status == OBJECT_NO_BUCKET && may_lack_bucket))
            request->op->need = NEEDS_VALUE;
        else
            note_refusal(request);
        return;
    }
    const unsigned value = identify(request, info);
    request->op->need = NEEDS_VALUE;
    request->op->needed = value;
    request->bytes = slice_from_at(requests[value].bytes, range.offset);
}

static bool on_data(void *cookie, ObjectChunk chunk) {
    ObjectRequest *request = cookie;

    if (!slice_starts_with(request->bytes, chunk.bytes))
        seed_fail("@%u reads wrong bytes", number_of(request));
    request->bytes = slice_from_at(request->bytes, chunk.bytes.len);
    return true;
}

/* A reader that is cut off loses its pin. Its chunks may go only if the object was replaced. */
static void on_read(void *cookie, ObjectResult result) {
    ObjectRequest *request = cookie;

    if (!end(request, result))
        return;
    if (result.status == OBJECT_CHANGED)
        request->op->need = NEEDS_OTHER;
    else if (result.status != OBJECT_OK)
        note_refusal(request);
    else if (request->bytes.len)
        seed_fail("@%u reads too few bytes", number_of(request));
}

static ObjectRequest *get(unsigned via, unsigned key, ObjectRange range) {
    static const ObjectReaderOps ops = {.on_open = on_open, .on_data = on_data, .on_end = on_read};
    ObjectRequest *request = begin_on_key(via, "get", key, ALWAYS);

    request->is_read = true;
    request->reader =
        object_reader_open(&request->access, MAY_GET, NAMES[key], range, &ops, request);
    return request;
}

ObjectRequest *objects_get(unsigned via, unsigned key) {
    return get(via, key,
               pick(4) ? OBJECT_WHOLE : (ObjectRange){RANGE_SUFFIX, 0, 1 + pick(200 * 1000)});
}

/* ---- the bucket ---- */

static void on_bucket_done(BucketOp *op, ObjectResult result) {
    (void)end(CONTAINER_OF(op, ObjectRequest, bucket), result);
}

static ObjectRequest *begin_on_bucket(unsigned via, const char *what) {
    ObjectRequest *request = begin(via, what);

    request->bucket = (BucketOp){&request->access, request->arena, on_bucket_done};
    return request;
}

ObjectRequest *objects_delete_bucket(unsigned via) {
    ObjectRequest *request = begin_on_bucket(via, "delete the bucket");

    may_lack_bucket = true;
    (void)bucket_delete(&request->bucket);
    return request;
}

ObjectRequest *objects_create_bucket(unsigned via) {
    ObjectRequest *request = begin_on_bucket(via, "create the bucket");

    (void)bucket_create(&request->bucket, 0);
    return request;
}

ObjectRequest *objects_configure_bucket(unsigned via, BucketSetting setting, const char *value) {
    ObjectRequest *request = begin_on_bucket(via, "configure the bucket");

    is_versioned |= setting == BUCKET_VERSIONING;
    request->bucket.wanted.settings[setting] = slice_of_text(value);
    (void)bucket_configure(&request->bucket, setting);
    return request;
}

ObjectRequest *objects_tag_bucket(unsigned via, const char *tags) {
    return objects_configure_bucket(via, BUCKET_TAGS, tags);
}

ObjectRequest *objects_read_bucket(unsigned via) {
    ObjectRequest *request = begin_on_bucket(via, "read the bucket");

    bucket_peek(&request->bucket);
    return request;
}

const BucketOp *objects_bucket_op(const ObjectRequest *request) {
    return &request->bucket;
}

/* ---- judging ---- */

ObjectStatus objects_wait(const ObjectRequest *request) {
    for (uint64_t until_ms = world.now_ms + ANSWER_MS;
         request->state == OPEN && world.now_ms < until_ms;)
        world_step(ANSWER_MS);
    if (request->state != ANSWERED)
        seed_fail("@%u gets no answer", number_of(request));
    return request->status;
}

void objects_expect(const ObjectRequest *request, ObjectStatus status) {
    if (objects_wait(request) != status)
        seed_fail("@%u ends with status %d, not %d", number_of(request), request->status, status);
}

bool objects_have_room(unsigned key) {
    const History *history = &histories[key];
    unsigned open = 0;

    for (unsigned i = 0; i < history->len; i++)
        open += requests[history->ops[i].request].state == OPEN;
    return open < OPEN_PER_KEY_MAX && history->len + AUDIT_OPS < HISTORY_OPS_MAX;
}

static void check_history(unsigned key) {
    const HistoryOp *op =
        is_versioned && key == UNDONE_KEY ? NULL : history_find_violation(&histories[key]);

    if (op)
        seed_fail("key %u is not linearizable: nothing explains the answer to @%u", key,
                  op->request);
}

void objects_audit(void) {
    for (const ObjectRequest *request = requests; request < requests + request_count; request++)
        if (request->state == OPEN)
            (void)objects_wait(request);
    for (unsigned key = 0; key < OBJECT_KEYS; key++) {
        for (unsigned n = 0; n < world.count; n++) {
            const ObjectRequest *request = get(n, key, OBJECT_WHOLE);
            if (objects_wait(request) != OBJECT_NOT_FOUND)
                objects_expect(request, OBJECT_OK);
        }
        check_history(key);
    }
    for (unsigned n = 0; n < world.count; n++)
        objects_expect(objects_put(n, 0, ALWAYS, 0), OBJECT_OK);
}

/* ---- in regions, and with losses ---- */

void objects_set_book(const Book *book) {
    bucket_book = book;
}

void objects_on_cut_off(unsigned n) {
    for (ObjectRequest *request = requests; request < requests + request_count; request++) {
        if (request->state != OPEN || !request->is_read ||
            regions_of(request->via) != regions_of(n))
            continue;
        request->may_be_stale = true;
        if (request->op)
            request->op->begin = 0;
    }
}

/* The survivor commits its whole log. That may hold an attempt which a later leader had discarded
 * before it refused the write. */
static void doubt_answer(ObjectRequest *request) {
    request->version_id = 0;
    if (request->is_write) {
        expect_write(request);
        if (request->status != OBJECT_OK)
            request->op->end = history_now();
    } else if (request->op) {
        request->op->need = NEEDS_NOTHING;
    }
}

void objects_go_back_to(const Book *book, uint64_t last_seq) {
    if (book != bucket_book)
        return;
    for (unsigned n = 0; n < world.count; n++)
        if (world.servers[n].is_up) {
            (void)server_enter(n);
            objects_on_server_end(n);
        }
    for (unsigned key = 0; key < OBJECT_KEYS; key++)
        check_history(key);
    for (ObjectRequest *request = requests; request < requests + request_count; request++) {
        if (request->last_seq + (request->status == OBJECT_OUTCOME_UNKNOWN) > last_seq)
            doubt_answer(request);
        /* The deletion of a version need not add a message. */
        if (request->last_seq >= last_seq && !request->is_read && request->maker)
            request->maker->removal = MAYBE_REMOVED;
    }
}

/* ---- versions ---- */

static ObjectRequest *begin_on_version(unsigned via, const char *what, unsigned key, uint64_t id) {
    ObjectRequest *request = begin(via, what);

    request->key = key;
    request->access.version = id;
    for (ObjectRequest *other = requests; other < request; other++)
        if (other->version_id == id && other->key == key)
            request->maker = other;
    seed_tell("@%u is for key %u, version %llx\n", number_of(request), key, (unsigned long long)id);
    return request;
}

static void on_version_read(void *cookie, ObjectResult result) {
    ObjectRequest *request = cookie;
    const bool is_gone = result.status == OBJECT_NOT_FOUND || result.status == OBJECT_CHANGED;
    const bool may_be_gone = request->may_be_stale || request->key == PRUNED_KEY ||
                             (request->maker && request->maker->removal);

    if (!end(request, result) || is_not_done(request) || (is_gone && may_be_gone))
        return;
    if (result.status != OBJECT_OK || request->bytes.len)
        seed_fail("@%u cannot read a version: status %d", number_of(request), result.status);
}

static void on_version_open(void *cookie, ObjectResult result, const ObjectInfo *info,
                            ObjectRange range) {
    ObjectRequest *request = cookie;

    if (result.status != OBJECT_OK)
        return on_version_read(request, result);
    const unsigned value = identify(request, info);
    if (request->maker && request->maker->value != value)
        seed_fail("@%u finds another version", number_of(request));
    request->bytes = requests[value].bytes;
}

static ObjectRequest *get_version(unsigned via, unsigned key, uint64_t id) {
    static const ObjectReaderOps ops = {on_version_open, on_data, on_version_read};
    ObjectRequest *request = begin_on_version(via, "get a version", key, id);

    request->is_read = true;
    request->reader = object_reader_open(&request->access, MAY_GET_VERSION, NAMES[key],
                                         OBJECT_WHOLE, &ops, request);
    return request;
}

static void on_version_deleted(ObjectChange *change, ObjectResult result, int64_t time_ns) {
    ObjectRequest *request = CONTAINER_OF(change, ObjectRequest, change);

    if (end(request, result) && result.status == OBJECT_OK)
        request->maker->removal = REMOVED;
}

static void delete_version(unsigned via, ObjectRequest *maker) {
    ObjectRequest *request =
        begin_on_version(via, "delete a version", maker->key, maker->version_id);

    maker->removal = MAYBE_REMOVED;
    request->change.done = on_version_deleted;
    (void)object_delete(&request->change, &request->access, NAMES[maker->key],
                        (ObjectCondition){0});
}

static void on_copied(ObjectChange *change, ObjectResult result, int64_t time_ns) {
    ObjectRequest *request = CONTAINER_OF(change, ObjectRequest, change);

    note_version(request, result, &change->report);
    (void)end(request, result);
}

/* It works only while the object is current, so the key's value stays. */
static void copy_onto_itself(unsigned via, ObjectRequest *put) {
    ObjectRequest *request = begin(via, "copy an object onto itself");

    put->copies++;
    request->key = put->key;
    request->value = put->value;
    request->change.done = on_copied;
    (void)object_set_attributes(&request->change, &request->access, NAMES[put->key], put->info.nuid,
                                &(ObjectAttributes){0});
}

/* A NATS client purges the chunks of an object, and may describe them again, as the console does.
 */
static void use_as_nats_client(unsigned via, ObjectRequest *put) {
    static Book bucket = {.name = OBJECTS_STREAM};
    Buf json = {0};

    buf_printf(&json, "{\"filter\":\"$O.b.C.%.*s\"}", SLICE_ARG(put->info.nuid));
    (void)client_ask(via, &bucket, "$JS.API.STREAM.PURGE." OBJECTS_STREAM, buf_text(&json));
    buf_clear(&json);
    if (put->key == UNDONE_KEY) {
        put->copies++;
        object_info_write(&json, LIT("b"), &put->info);
        (void)client_ask(via, &bucket, pick(2) ? "$O.b.M.w6k=" : "$O.b.M.6Q==", buf_text(&json));
    }
    buf_done(&json);
}

void objects_use_version(unsigned via, unsigned key) {
    ObjectRequest *maker = NULL;
    uint64_t newest = 0;

    for (ObjectRequest *other = requests; other < requests + request_count; other++) {
        if (!other->version_id || other->key != key)
            continue;
        if (!maker || pick(2))
            maker = other;
        newest = other->version_id > newest ? other->version_id : newest;
    }
    if (!maker || request_count > REQUESTS_MAX / 3) /* the audit reads each version */
        return;
    ObjectRequest *put = &requests[maker->value];
    const bool may_delete = key == UNDONE_KEY || (key != PRUNED_KEY && maker->version_id < newest);
    if (may_delete && maker->removal != REMOVED && pick(2))
        delete_version(via, maker);
    else if (put->info.nuid.len && pick(3))
        (pick(2) ? copy_onto_itself : use_as_nats_client)(via, put);
    else if (maker->value != NO_OBJECT)
        (void)get_version(via, key, maker->version_id);
}

static VEC(ListEntry) listed; /* without their texts */
static bool has_more_listed;

static void on_listed(void *cookie, ObjectResult result, const ListPage *page) {
    for (size_t i = 0; page && i < page->count; i++)
        vec_push(&listed, page->entries[i]);
    has_more_listed = page && page->has_more;
    (void)end(cookie, result);
}

static void list_versions(unsigned key) {
    ListQuery query = {.prefix = NAMES[key], .max = 8 + pick(20), .scope = LIST_VERSIONS};

    vec_clear(&listed);
    do {
        ObjectRequest *request = begin(pick(world.count), "list versions");
        request->list =
            object_list_open(&request->access, MAY_LIST_VERSIONS, &query, on_listed, request);
        objects_expect(request, OBJECT_OK);
        query.after = NAMES[key];
        query.after_version = listed.len ? listed.at[listed.len - 1].version : 0;
    } while (has_more_listed);
}

static void audit_acknowledged(const ObjectRequest *maker) {
    size_t newer = 0;

    while (newer < listed.len && listed.at[newer].version > maker->version_id)
        newer++;
    const bool is_listed = newer < listed.len && listed.at[newer].version_id == maker->version_id;
    const bool is_pruned = maker->key == PRUNED_KEY && newer >= OBJECT_VERSIONS_KEPT;
    if (is_listed && (maker->removal == REMOVED || is_pruned))
        seed_fail("the version of @%u is still there", number_of(maker));
    if (!is_listed && !maker->removal && !is_pruned && !may_expire)
        seed_fail("the version of @%u is lost", number_of(maker));
}

static void audit_versions_of(unsigned key) {
    unsigned counts[REQUESTS_MAX] = {0}, deletes = 0;

    list_versions(key);
    for (const ObjectRequest *request = requests; request < requests + request_count; request++) {
        if (request->key == key && request->version_id)
            audit_acknowledged(request);
        deletes += request->key == key && request->op && request->op->effect != WRITES_NOTHING &&
                   request->value == NO_OBJECT;
    }
    for (size_t i = 0; i < listed.len; i++) {
        const ListEntry *entry = &listed.at[i];
        const unsigned value = entry->size % REQUESTS_MAX;
        const ObjectRequest *put = &requests[value];
        if (entry->is_noncurrent != (i > 0) || (i > 0 && entry->version >= entry[-1].version))
            seed_fail("the versions of key %u are out of order", key);
        if (entry->kind != LIST_MARKER)
            objects_expect(get_version(pick(world.count), key, entry->version_id), OBJECT_OK);
        if (++counts[value] >
            (value ? (put->op->effect != WRITES_NOTHING) + put->copies : deletes + may_expire))
            seed_fail("key %u has too many versions of @%u", key, value);
        needed_chunks += counts[value] == 1 ? put->info.chunks : 0;
    }
}

size_t objects_audit_versions(void) {
    size_t count = 0;

    needed_chunks = 0;
    for (unsigned key = 0; key < OBJECT_KEYS; key++) {
        audit_versions_of(key);
        count += listed.len;
    }
    return count;
}

uint64_t objects_needed_chunks(void) {
    return needed_chunks;
}

void objects_allow_expiry(void) {
    may_expire = true;
}
