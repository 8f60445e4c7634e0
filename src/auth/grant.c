#include "auth/grant.h"

#include "proto/subject.h"

Grant grant_of_rules(const SubjectRules *rules, Slice pattern) {
    Grant grant = rules->has_allow ? GRANT_UNLISTED : GRANT_ALLOWED;

    for (size_t i = 0; i < rules->deny_count; i++)
        if (subject_overlaps(slice_trim(rules->deny[i]), pattern))
            return GRANT_DENIED;
    for (size_t i = 0; i < rules->allow_count && grant != GRANT_NAMED; i++)
        if (subject_is_subset(pattern, slice_trim(rules->allow[i])))
            grant = rule_names_extensions(rules->allow[i]) ? GRANT_NAMED : GRANT_ALLOWED;
    return grant;
}
