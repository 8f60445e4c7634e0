#include "auth/template.h"

#include "base/vec.h"
#include "proto/subject.h"

/* What one template may become: tags of a name multiply. More are refused. */
enum { SUBJECTS_MAX = 4096 };

typedef struct Filling {
    const UserClaims *user;
    const AccountClaims *account;
    Arena *arena;
    Buf *error;
} Filling;

typedef VEC(Slice) SliceVec;

/* "region:eu" and "region:us" for {{tag(region)}}; names without regard to case. */
static void add_tags(const ClaimList *tags, Slice name, SliceVec *out) {
    for (size_t i = 0; i < tags->count; i++) {
        Slice tag = tags->at[i];
        size_t colon = slice_find(tag, ':');
        if (colon < tag.len && slice_equal_ignoring_case(slice_first(tag, colon), name))
            vec_push(out, slice_from_at(tag, colon + 1));
    }
}

/* "tag(x)": x. */
static bool take_argument(Slice function, Slice name, Slice *out) {
    if (function.len <= name.len + 2 || function.ptr[name.len] != '(' ||
        function.ptr[function.len - 1] != ')' ||
        !slice_equal_ignoring_case(slice_first(function, name.len), name))
        return false;
    *out = slice_trim(slice_from(function.ptr + name.len + 1, function.len - name.len - 2));
    return true;
}

/* No user widens its permissions by its name or tags. */
static bool is_plain(Slice value) {
    Slice rest = value, token;
    for (size_t i = 0; i < value.len; i++)
        if ((unsigned char)value.ptr[i] <= ' ')
            return false;
    while (slice_cut(&rest, '.', &token))
        if (token.len == 0 || slice_equal(token, LIT("*")) || slice_equal(token, LIT(">")))
            return false;
    return true;
}

static Status find_values(const Filling *filling, Slice function, SliceVec *out) {
    const Jwt *user = &filling->user->jwt, *account = &filling->account->jwt;
    const struct {
        Slice name, value;
    } plain[] = {{LIT("name()"), user->name},
                 {LIT("subject()"), user->subject},
                 {LIT("account-name()"), account->name},
                 {LIT("account-subject()"), account->subject}};
    Slice argument;
    for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++)
        if (slice_equal_ignoring_case(function, plain[i].name)) {
            vec_push(out, plain[i].value);
            return OK;
        }
    if (take_argument(function, LIT("tag"), &argument)) {
        add_tags(&filling->user->tags, argument, out);
        return OK;
    }
    if (take_argument(function, LIT("account-tag"), &argument)) {
        add_tags(&filling->account->tags, argument, out);
        return OK;
    }
    if (filling->error)
        buf_printf(filling->error, "template operation {{%.*s}} is not defined",
                   SLICE_ARG(slice_first(function, 256)));
    return ERR_DENIED;
}

static Slice join(Arena *arena, Slice before, Slice token) {
    if (before.ptr == NULL)
        return arena_copy(arena, token);
    char *text = arena_alloc(arena, before.len + 1 + token.len);
    if (before.len)
        memcpy(text, before.ptr, before.len);
    text[before.len] = '.';
    if (token.len)
        memcpy(text + before.len + 1, token.ptr, token.len);
    return slice_from(text, before.len + 1 + token.len);
}

static bool is_function(Slice token) {
    return token.len >= 4 && slice_starts_with(token, LIT("{{")) &&
           slice_ends_with(token, LIT("}}"));
}

/* Each beginning goes on with each value. */
static Status append_token(const Filling *filling, Slice token, SliceVec *texts) {
    SliceVec values = {0}, longer = {0};
    Status status = OK;
    if (is_function(token))
        status =
            find_values(filling, slice_trim(slice_from(token.ptr + 2, token.len - 4)), &values);
    else
        vec_push(&values, token);
    if (status == OK && texts->len * values.len > SUBJECTS_MAX)
        status = ERR_DENIED;
    for (size_t i = 0; status == OK && i < texts->len; i++)
        for (size_t k = 0; k < values.len; k++)
            if (!is_function(token) || is_plain(values.at[k]))
                vec_push(&longer, join(filling->arena, texts->at[i], values.at[k]));
    vec_done(&values);
    vec_done(texts);
    *texts = longer;
    return status;
}

/* "subject" or "subject queue": what is behind the blank stays. */
static Status fill_one(const Filling *filling, Slice template, SliceVec *out) {
    size_t blank = slice_find(template, ' ');
    Slice rest = slice_first(template, blank), queue = slice_from_at(template, blank), token;
    Status status = OK;
    vec_push(out, ((Slice){0}));
    while (status == OK && slice_cut(&rest, '.', &token))
        status = append_token(filling, token, out);
    for (size_t i = 0; queue.len && i < out->len; i++) {
        char *text = arena_alloc(filling->arena, out->at[i].len + queue.len);
        memcpy(text, out->at[i].ptr, out->at[i].len);
        memcpy(text + out->at[i].len, queue.ptr, queue.len);
        out->at[i] = slice_from(text, out->at[i].len + queue.len);
    }
    return status;
}

static bool is_good(Slice subject) {
    return subject_is_valid(slice_first(subject, slice_find(subject, ' ')));
}

static Status fill_list(const Filling *filling, const Slice *list, size_t count, bool is_denied,
                        const Slice **out_list, size_t *out_count) {
    SliceVec all = {0};
    Status status = OK;
    for (size_t i = 0; status == OK && i < count; i++) {
        SliceVec some = {0};
        status = fill_one(filling, list[i], &some);
        bool is_whole = status == OK && some.len > 0;
        for (size_t k = 0; status == OK && k < some.len; k++) {
            if (is_good(some.at[k]))
                vec_push(&all, some.at[k]);
            else
                is_whole = false;
        }
        vec_done(&some);
        if (status == OK && ((is_denied && !is_whole) || all.len > SUBJECTS_MAX)) {
            if (filling->error)
                buf_printf(filling->error, "generated invalid subject from \"%.*s\"",
                           SLICE_ARG(slice_first(list[i], 256)));
            status = ERR_DENIED;
        }
    }
    Slice *kept = arena_alloc(filling->arena, (all.len + 1) * sizeof *kept);
    if (all.len)
        memcpy(kept, all.at, all.len * sizeof *kept);
    *out_list = kept;
    *out_count = all.len;
    vec_done(&all);
    return status;
}

static Status fill_rules(const Filling *filling, const SubjectRules *from, SubjectRules *out) {
    out->has_allow = from->has_allow; /* of an empty list nothing is allowed */
    Status status =
        fill_list(filling, from->allow, from->allow_count, false, &out->allow, &out->allow_count);
    if (status == OK)
        status =
            fill_list(filling, from->deny, from->deny_count, true, &out->deny, &out->deny_count);
    return status;
}

Status template_fill(const PermissionsOptions *scope, const UserClaims *user,
                     const AccountClaims *account, Arena *arena, Buf *out_error,
                     PermissionsOptions *out) {
    const Filling filling = {user, account, arena, out_error};
    PermissionsOptions filled = *scope;
    Status status = fill_rules(&filling, &scope->publish, &filled.publish);
    if (status == OK)
        status = fill_rules(&filling, &scope->subscribe, &filled.subscribe);
    if (status == OK)
        *out = filled;
    return status;
}
