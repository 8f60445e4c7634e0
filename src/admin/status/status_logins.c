#include "admin/status/status_logins.h"

#include <string.h>

#include "admin/side.h"

typedef struct LoginKind {
    const char *member, *what;
    bool is_regional; /* each region may have its own */
} LoginKind;

static const LoginKind KINDS[] = {
    {"users", "users, passwords or permissions", false},
    {"s3", "keys in the s3 block", true},
    {"monitor", "monitoring token", true},
    {"route", "password for routes", true},
};

static const json_t *sum_of(const json_t *server, const LoginKind *kind) {
    return json_object_get(json_object_get(server, "logins"), kind->member);
}

static bool are_comparable(const json_t *a, const json_t *b, const LoginKind *kind) {
    return sum_of(a, kind) && sum_of(b, kind) &&
           (!kind->is_regional || strcmp(text_of(a, "cluster"), text_of(b, "cluster")) == 0);
}

static bool lacks_majority(const json_t *server, const json_t *servers, const LoginKind *kind) {
    size_t all = 0, equal = 0;

    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *other = json_array_get(servers, i);
        if (!are_comparable(server, other, kind))
            continue;
        all++;
        equal += json_equal(sum_of(server, kind), sum_of(other, kind)) != 0;
    }
    return all > 0 && 2 * equal <= all;
}

static void warn_of_kind(json_t *warnings, const json_t *servers, const LoginKind *kind) {
    json_auto_t *names = json_array();

    for (size_t i = 0; i < json_array_size(servers); i++)
        if (lacks_majority(json_array_get(servers, i), servers, kind))
            json_array_append(names, json_object_get(json_array_get(servers, i), "name"));
    if (json_array_size(names) == 0)
        return;
    json_t *text = json_sprintf("the logins differ from other servers' (%s), so an old one may "
                                "still work. Give all servers the same, and reload them",
                                kind->what);
    json_array_append_new(warnings, json_pack("{sOso}", "servers", names, "text", text));
}

void status_warn_of_logins(json_t *warnings, json_t *servers) {
    for (size_t i = 0; i < sizeof KINDS / sizeof KINDS[0]; i++)
        warn_of_kind(warnings, servers, &KINDS[i]);
    for (size_t i = 0; i < json_array_size(servers); i++)
        json_object_del(json_array_get(servers, i), "logins");
}
