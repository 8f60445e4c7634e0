#include "proto/renaming.h"

#include "base/mem.h"
#include "proto/subject.h"
#include "proto/transform.h"

typedef struct Side {
    Buf pattern;
    size_t prefix_len;    /* of what stands before its first wildcard */
    Transform *transform; /* from the other side; NULL: only the prefixes differ */
} Side;

struct Renaming {
    bool is_same, is_literal; /* is_literal: the remote name is */
    Side remote, local;
};

static void append_token(Buf *out, Slice token) {
    if (out->len)
        buf_append_char(out, '.');
    buf_append(out, token);
}

/* Writes the i-th star as mark and i. */
static void number_stars(Slice pattern, char mark, Buf *out) {
    Slice token;
    for (uint64_t stars = 0; slice_cut(&pattern, '.', &token);) {
        bool is_star = slice_equal(token, LIT("*"));
        append_token(out, is_star ? slice_from(&mark, 1) : token);
        if (is_star)
            buf_append_u64(out, ++stars);
    }
}

/* No valid subject holds a blank: in a probe it marks the place of a star. */
static bool is_marked(Slice token) {
    return token.len > 0 && token.ptr[0] == ' ';
}

/* Counted from 1 among the marked tokens; 0: it is not there. */
static uint64_t rank_of(Slice probe, Slice wanted) {
    Slice token;
    for (uint64_t rank = 0; slice_cut(&probe, '.', &token);) {
        rank += is_marked(token);
        if (slice_equal(token, wanted))
            return rank;
    }
    return 0;
}

/* The way back is written as a destination, where a literal token of the remote name, such as "$1",
 * would be a reference: the importer could then reach subjects that were not exported. */
static Status check_way_back(const Transform *back, Slice sent, Slice arrived, Buf *error) {
    Buf returned = {0};
    bool is_same =
        transform_apply(back, arrived, NULL, &returned) && slice_equal(buf_slice(&returned), sent);
    buf_done(&returned);
    if (!is_same && error)
        buf_append_lit(error, "invalid mapping destination: a token of the imported subject "
                              "looks like a reference to a wildcard");
    return is_same ? OK : ERR_SYNTAX;
}

/* Sends a probe with numbered stars through the transform, and reads from where they arrive what
 * the local pattern and the way back are. */
static Status invert(Renaming *renaming, Buf *error) {
    Side *remote = &renaming->remote, *local = &renaming->local;
    Buf sent = {0}, arrived = {0}, back = {0};
    Slice token;
    number_stars(buf_slice(&remote->pattern), ' ', &sent);
    (void)transform_apply(local->transform, buf_slice(&sent), NULL, &arrived);
    for (Slice rest = buf_slice(&arrived); slice_cut(&rest, '.', &token);)
        append_token(&local->pattern, is_marked(token) ? LIT("*") : token);
    for (Slice rest = buf_slice(&sent); slice_cut(&rest, '.', &token);) {
        uint64_t rank = is_marked(token) ? rank_of(buf_slice(&arrived), token) : 0;
        append_token(&back, rank ? LIT("$") : token); /* a star that got lost is refused below */
        if (rank)
            buf_append_u64(&back, rank);
    }
    remote->prefix_len = subject_literal_begin(buf_slice(&remote->pattern)).len;
    local->prefix_len = subject_literal_begin(buf_slice(&local->pattern)).len;
    Status status = OK;
    if (slice_equal(slice_from_at(buf_slice(&sent), remote->prefix_len),
                    slice_from_at(buf_slice(&arrived), local->prefix_len))) {
        transform_free(local->transform);
        local->transform = NULL;
    } else {
        status = transform_new(buf_slice(&local->pattern), buf_slice(&back), true, error,
                               &remote->transform);
        if (status == OK)
            status =
                check_way_back(remote->transform, buf_slice(&sent), buf_slice(&arrived), error);
    }
    buf_done(&sent);
    buf_done(&arrived);
    buf_done(&back);
    return status;
}

Status renaming_new(Slice remote, Slice local, Buf *out_error, Renaming **out_renaming) {
    Renaming *renaming = mem_zalloc(sizeof *renaming);
    Status status = OK;
    renaming->is_same = slice_equal(remote, local);
    renaming->is_literal = !subject_has_wildcard(remote);
    buf_append(&renaming->remote.pattern, remote);
    if (renaming->is_same || renaming->is_literal) {
        buf_append(&renaming->local.pattern, local);
    } else {
        Buf dest = {0};
        number_stars(local, '$', &dest);
        status =
            transform_new(remote, buf_slice(&dest), true, out_error, &renaming->local.transform);
        if (status == OK)
            status = invert(renaming, out_error);
        buf_done(&dest);
    }
    if (status == OK)
        *out_renaming = renaming;
    else
        renaming_free(renaming);
    return status;
}

void renaming_free(Renaming *renaming) {
    if (renaming == NULL)
        return;
    transform_free(renaming->remote.transform);
    transform_free(renaming->local.transform);
    buf_done(&renaming->remote.pattern);
    buf_done(&renaming->local.pattern);
    mem_free(renaming);
}

Slice renaming_local_pattern(const Renaming *renaming) {
    return buf_slice(&renaming->local.pattern);
}

static inline Slice rename_subject(const Renaming *renaming, const Side *from, const Side *to,
                                   Slice subject, Buf *room) {
    if (renaming->is_same)
        return subject;
    if (renaming->is_literal)
        return buf_slice(&to->pattern);
    buf_clear(room);
    if (to->transform) {
        (void)transform_apply(to->transform, subject, NULL, room);
    } else {
        const Slice rest = slice_from_at(subject, from->prefix_len);
        char *name = buf_reserve(room, to->prefix_len + rest.len);
        room->len = to->prefix_len + rest.len;
        memcpy(name, to->pattern.ptr, to->prefix_len);
        memcpy(name + to->prefix_len, rest.ptr, rest.len);
    }
    return buf_slice(room);
}

Slice renaming_to_local(const Renaming *renaming, Slice subject, Buf *room) {
    return rename_subject(renaming, &renaming->remote, &renaming->local, subject, room);
}

Slice renaming_to_remote(const Renaming *renaming, Slice subject, Buf *room) {
    return rename_subject(renaming, &renaming->local, &renaming->remote, subject, room);
}
