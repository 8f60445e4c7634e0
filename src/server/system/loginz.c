#include "server/system/loginz.h"

#include "base/hash.h"
#include "proto/json_members.h"
#include "server/system/varz.h"

static uint64_t chain(uint64_t sum, Slice text) {
    const uint64_t both[] = {sum, text.len ? hash_checksum(text.ptr, text.len) : 0};
    return hash_checksum(both, sizeof both);
}

/* Sums do not depend on the order in the file. */
static uint64_t sum_list(Slice name, const Slice *texts, size_t count) {
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++)
        sum += chain(chain(0, name), texts[i]);
    return sum;
}

static uint64_t sum_rules(Slice name, const SubjectRules *rules) {
    return chain(sum_list(LIT("allow"), rules->allow, rules->allow_count) +
                     sum_list(LIT("deny"), rules->deny, rules->deny_count),
                 name);
}

static uint64_t sum_permissions(const PermissionsOptions *permissions) {
    return sum_rules(LIT("publish"), &permissions->publish) +
           sum_rules(LIT("subscribe"), &permissions->subscribe);
}

static uint64_t sum_users(const Options *options) {
    const AuthorizationOptions *auth = &options->authorization;
    uint64_t sum = chain(chain(sum_permissions(&auth->default_permissions), auth->token),
                         options->no_auth_user);

    for (size_t i = 0; i < auth->users.len; i++) {
        const UserOptions *user = &auth->users.at[i];
        const uint64_t rights =
            chain(sum_permissions(&user->permissions), options->accounts.at[user->account].name);
        if (!slice_equal(user->name, LIT(AUTH_IMPLICIT_USER)))
            sum += chain(chain(rights, user->name), user->password);
        if (user->prev_password.len)
            sum += chain(chain(rights, user->name), user->prev_password);
    }
    return sum;
}

/* 24 bits show a difference, and say little about a strong password. */
static void set_sum(LoginSums *sums, LoginPart part, uint64_t sum) {
    sums->of[part].value = (uint32_t)(sum >> 40);
    sums->of[part].is_set = true;
}

LoginSums loginz_sums(const Options *options) {
    LoginSums sums = {0};

    set_sum(&sums, LOGIN_USERS, sum_users(options));
    if (!options->cluster.prev_password.len) /* else the servers are meant to differ */
        set_sum(&sums, LOGIN_ROUTE,
                chain(chain(0, options->cluster.user), options->cluster.password));
    if (options->s3.port)
        set_sum(&sums, LOGIN_S3, options->s3.keys_digest);
    if (options->monitor_token.len)
        set_sum(&sums, LOGIN_MONITOR, chain(0, options->monitor_token));
    return sums;
}

void loginz_page(Page *page, void *cookie) {
    static const char *const names[LOGIN_PARTS] = {[LOGIN_USERS] = "users",
                                                   [LOGIN_S3] = "s3",
                                                   [LOGIN_MONITOR] = "monitor",
                                                   [LOGIN_ROUTE] = "route"};
    const LoginSums sums = loginz_sums(((const VarzFacts *)cookie)->options);
    Buf *out = &page->body;

    buf_append_char(out, '{');
    for (LoginPart part = 0; part < LOGIN_PARTS; part++)
        if (sums.of[part].is_set)
            json_add_u64(out, names[part], sums.of[part].value);
    buf_append_char(out, '}');
    page_finish(page);
}
