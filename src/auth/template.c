#include "auth/template.h"

#include "base/limits.h"
#include "base/vec.h"
#include "proto/subject.h"

/* A user is refused beyond these. */
enum {
    SUBJECTS_MAX = 4096, /* of one list: the tags of a name multiply a template */
    FUNCTIONS_MAX = 32,  /* different ones in a template */
};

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
    return value.len > 0;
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

/* A function has one value at all its places in a subject. */
typedef struct Function {
    Slice text; /* between its braces */
    SliceVec values;
    Slice value; /* in the subject that is being written */
} Function;

typedef struct Template {
    Slice text;
    Function functions[FUNCTIONS_MAX];
    size_t function_count;
    size_t subject_count; /* one for each combination of values */
} Template;

/* Cuts the next {{function}}, and the text before it. False: rest has none. */
static bool cut_function(Slice *rest, Slice *out_before, Slice *out_function) {
    const size_t open = slice_find_slice(*rest, LIT("{{"));
    const Slice inner = slice_from_at(*rest, open + 2);
    const size_t close = slice_find_slice(inner, LIT("}}"));
    if (close == inner.len)
        return false;
    *out_before = slice_first(*rest, open);
    *out_function = slice_first(inner, close);
    *rest = slice_from_at(inner, close + 2);
    return true;
}

/* function_count: it has no such function. */
static size_t find_function(const Template *template, Slice text) {
    size_t i = 0;
    while (i < template->function_count && !slice_equal(template->functions[i].text, text))
        i++;
    return i;
}

static Status refuse(const Filling *filling, Slice template) {
    if (filling->error)
        buf_printf(filling->error, "generated invalid subject from \"%.*s\"",
                   SLICE_ARG(slice_first(template, 256)));
    return ERR_DENIED;
}

static Status read_functions(const Filling *filling, Template *template) {
    Slice rest = template->text, before, text;
    while (cut_function(&rest, &before, &text)) {
        if (find_function(template, text) < template->function_count)
            continue;
        if (template->function_count == FUNCTIONS_MAX)
            return refuse(filling, template->text);
        Function *function = &template->functions[template->function_count++];
        function->text = text;
        if (find_values(filling, slice_trim(text), &function->values) != OK)
            return ERR_DENIED;
        template->subject_count *= function->values.len;
        if (template->subject_count > SUBJECTS_MAX)
            return refuse(filling, template->text);
    }
    return OK;
}

/* "subject" or "subject queue". */
static bool is_rule(Slice text) {
    const size_t blank = slice_find(text, ' ');
    const Slice queue = slice_trim(slice_from_at(text, blank));
    return text.len <= LIMIT_CONTROL_LINE_BYTES && subject_is_valid(slice_first(text, blank)) &&
           (queue.len == 0 || subject_is_valid(queue));
}

/* Writes the combination of values with that number. False: it makes no permission. */
static bool write_subject(Template *template, size_t number, Buf *out) {
    Slice rest = template->text, before, text;
    for (size_t i = template->function_count; i-- > 0;) {
        Function *function = &template->functions[i];
        function->value = function->values.at[number % function->values.len];
        number /= function->values.len;
        if (!is_plain(function->value))
            return false;
    }
    buf_clear(out);
    while (out->len <= LIMIT_CONTROL_LINE_BYTES && cut_function(&rest, &before, &text)) {
        buf_append(out, before);
        buf_append(out, template->functions[find_function(template, text)].value);
    }
    buf_append(out, rest);
    return is_rule(buf_slice(out));
}

static Status fill_one(const Filling *filling, Slice text, bool is_denied, SliceVec *out) {
    Template template = {.text = text, .subject_count = 1};
    Buf subject = {0};
    Status status = read_functions(filling, &template);
    bool is_whole = template.subject_count > 0;
    for (size_t i = 0; status == OK && i < template.subject_count; i++) {
        if (write_subject(&template, i, &subject))
            vec_push(out, arena_copy(filling->arena, buf_slice(&subject)));
        else
            is_whole = false;
    }
    if (status == OK && ((is_denied && !is_whole) || out->len > SUBJECTS_MAX))
        status = refuse(filling, text);
    for (size_t i = 0; i < template.function_count; i++)
        vec_done(&template.functions[i].values);
    buf_done(&subject);
    return status;
}

static Status fill_list(const Filling *filling, const Slice *list, size_t count, bool is_denied,
                        const Slice **out_list, size_t *out_count) {
    SliceVec all = {0};
    Status status = OK;
    for (size_t i = 0; status == OK && i < count; i++)
        status = fill_one(filling, list[i], is_denied, &all);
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
