/* The subjects of objects, and who may use them. */
#include "jetstream/object/object.h"

#include "base/nuid.h"
#include "base/utf8.h"
#include "bus/extensions.h"
#include "bus/rights.h"
#include "proto/base64.h"
#include "proto/bucket.h"
#include "proto/bucket_grants.h"

static Slice take(Arena *arena, Buf *text) {
    const Slice copy = arena_copy(arena, buf_slice(text));
    buf_done(text);
    return copy;
}

Slice object_new_nuid(Worker *worker, Arena *arena) {
    char nuid[NUID_LEN];
    nuid_write(&worker->rand, nuid, sizeof nuid);
    return arena_copy(arena, slice_from(nuid, sizeof nuid));
}

Slice object_chunk_subject(Arena *arena, Slice bucket, Slice nuid) {
    Buf subject = {0};
    object_subject_write(&subject, bucket, OBJECT_CHUNK, nuid);
    return take(arena, &subject);
}

Slice object_description_subject(Arena *arena, Slice bucket, Slice name) {
    Buf subject = {0};
    object_subject_write(&subject, bucket, OBJECT_META, LIT(""));
    base64_write_url(&subject, name);
    return take(arena, &subject);
}

Slice object_latin1_subject(Arena *arena, Slice bucket, Slice name) {
    char *bytes = arena_alloc(arena, name.len);
    size_t count = 0;

    while (name.len) {
        uint32_t rune;
        const size_t len = utf8_cut_rune(name, &rune);
        if (len == 0 || rune > UINT8_MAX)
            return (Slice){0};
        bytes[count++] = (char)rune;
        name = slice_from_at(name, len);
    }
    const Slice latin1 = slice_from(bytes, count);
    return utf8_is_valid(latin1) ? (Slice){0} : object_description_subject(arena, bucket, latin1);
}

/* ---- permissions ---- */

/* "$JS.API.<verb>.OBJ_<bucket><rest>". */
static Slice request_subject(const ObjectAccess *access, const char *verb, const char *rest) {
    Buf subject = {0};
    buf_printf(&subject, "$JS.API.%s." OBJECT_STREAM_PREFIX "%.*s%s", verb,
               SLICE_ARG(access->bucket), rest);
    return take(access->user->home->turn, &subject);
}

/* A refusal is reported as a permissions violation. */
static bool demand(const ObjectAccess *access, Slice subject) {
    const Rights *rights = port_rights(access->user);

    if (extensions_may_publish(access->user, subject))
        return true;
    if (rights->on_refused)
        rights->on_refused(access->user, subject);
    return false;
}

bool object_read_needs_direct(const ObjectAccess *access) {
    return port_rights(access->user) &&
           !extensions_may_publish(access->user, request_subject(access, "STREAM.MSG.GET", "")) &&
           !extensions_may_publish(access->user, request_subject(access, "CONSUMER.CREATE", ".>"));
}

static bool key_permits(const ObjectAccess *access, ObjectRight right) {
    const unsigned granted = bucket_grants_find(access->grants, access->bucket);

    switch (right) {
    case MAY_READ:
        return granted & BUCKET_ACCESS_READ;
    case MAY_WRITE:
    case MAY_CREATE_BUCKET:
        return granted & BUCKET_ACCESS_WRITE;
    case MAY_DELETE_BUCKET:
    case MAY_CONFIGURE_BUCKET:
        return granted & BUCKET_ACCESS_OWN;
    case MAY_LIST_BUCKETS:
        return true;
    case MAY_SEE_BUCKET:
        return granted != 0;
    }
    return false;
}

static bool user_permits(const ObjectAccess *access, ObjectRight right, Slice name) {
    if (!port_rights(access->user))
        return true;
    Arena *turn = access->user->home->turn;

    switch (right) {
    case MAY_READ:
        return extensions_may_publish(access->user, request_subject(access, "DIRECT.GET", "")) ||
               extensions_may_publish(access->user,
                                      request_subject(access, "CONSUMER.CREATE", ".>")) ||
               demand(access, request_subject(access, "STREAM.MSG.GET", ""));
    case MAY_WRITE:
        return demand(access, object_description_subject(turn, access->bucket, name)) &&
               demand(access, object_chunk_subject(turn, access->bucket, LIT("*")));
    case MAY_CREATE_BUCKET:
        return demand(access, request_subject(access, "STREAM.CREATE", ""));
    case MAY_DELETE_BUCKET:
        return demand(access, request_subject(access, "STREAM.DELETE", ""));
    case MAY_CONFIGURE_BUCKET:
        return demand(access, request_subject(access, "STREAM.UPDATE", ""));
    case MAY_LIST_BUCKETS:
    case MAY_SEE_BUCKET:
        return access->grants.len || demand(access, LIT("$JS.API.STREAM.NAMES"));
    }
    return false;
}

bool object_is_permitted(const ObjectAccess *access, ObjectRight right, Slice name) {
    return (!access->grants.len || key_permits(access, right)) && user_permits(access, right, name);
}
