#include "auth/send_only.h"

#include "auth/jwt_user.h"
#include "proto/bucket.h"
#include "proto/subject.h"

/* rule: a subject, and perhaps a queue. */
static bool is_usable(const Permissions *permissions, Slice rule) {
    const size_t blank = slice_find(slice_first(rule, slice_find(rule, '\t')), ' ');
    const Slice subject = slice_first(rule, blank), queue = slice_trim(slice_from_at(rule, blank));

    if (!slice_equal(subject, LIT(">")))
        return permissions_may_subscribe(permissions, subject, queue);
    return permissions_may_subscribe(permissions, LIT("*"), queue) ||
           permissions_may_subscribe(permissions, LIT("*.>"), queue);
}

bool user_is_send_only(const AuthUser *user) {
    if (user->token && user->token->subs_max == 0)
        return true;
    if (!user->permissions)
        return false;
    const SubjectRules *rules = &permissions_options(user->permissions)->subscribe;
    for (size_t i = 0; i < rules->allow_count; i++)
        if (is_usable(user->permissions, slice_trim(rules->allow[i])))
            return false;
    return rules->has_allow || !is_usable(user->permissions, LIT(">"));
}

static bool contains(Slice text, Slice part) {
    return slice_find_slice(text, part) < text.len;
}

static bool is_named(const SubjectRules *publish, Slice pattern, Slice verb) {
    for (size_t i = 0; i < publish->allow_count; i++) {
        const Slice rule = slice_trim(publish->allow[i]);
        if (subject_is_subset(pattern, rule) &&
            (contains(rule, verb) || contains(rule, LIT("." OBJECT_STREAM_PREFIX))))
            return true;
    }
    return false;
}

bool send_only_may_request(const SubjectRules *publish, Slice pattern) {
    static const Slice READS[] = {LIT(".STREAM.MSG.GET."), LIT(".DIRECT.GET."),
                                  LIT(".CONSUMER.CREATE."), LIT(".STREAM.NAMES")};

    for (size_t i = 0; i < sizeof READS / sizeof READS[0]; i++)
        if (contains(pattern, READS[i]))
            return is_named(publish, pattern, READS[i]);
    return true;
}
