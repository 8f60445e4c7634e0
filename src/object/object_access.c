/* Who may do what with a bucket: by the key's grants and the user's permissions, or by its policy.
 */
#include "object/object_access.h"

#include "bus/extensions.h"
#include "bus/rights.h"
#include "catalog/bucket_settings.h"
#include "proto/bucket.h"
#include "proto/grants/bucket_grants.h"
#include "stream/call/restriction.h"
#include "stream/client/requests.h"
#include "stream/config/s3_metadata.h"
#include "stream/config/versioning.h"

/* A copy of an ObjectAccess may have gone on to another bucket. */
static bool has_rules(const ObjectAccess *access) {
    return slice_equal(access->rules.bucket, access->bucket);
}

/* ---- the user's own rights ---- */

/* Grants and subjects know only reading and writing. */
static ObjectRight coarse_right(ObjectRight right) {
    switch (right) {
    case MAY_GET:
    case MAY_GET_VERSION:
    case MAY_GET_TAGS:
    case MAY_GET_VERSION_TAGS:
    case MAY_LIST_PARTS:
    case MAY_LIST:
    case MAY_LIST_VERSIONS:
    case MAY_LIST_UPLOADS:
    case MAY_GET_LOCATION:
        return MAY_READ;
    case MAY_PUT:
    case MAY_PUT_TAGS:
    case MAY_PUT_VERSION_TAGS:
    case MAY_DELETE:
    case MAY_DELETE_VERSION:
    case MAY_DELETE_TAGS:
    case MAY_DELETE_VERSION_TAGS:
    case MAY_ABORT_UPLOAD:
        return MAY_WRITE;
    default:
        return right;
    }
}

/* Unless versioning is enabled, each put or delete may destroy the null version. */
static bool keeps_all_versions(const ObjectAccess *access) {
    return has_rules(access) && access->rules.keeps_versions && !access->version;
}

static bool key_permits(const ObjectAccess *access, ObjectRight right) {
    const unsigned granted = bucket_grants_find(access->grants, access->bucket);

    switch (right) {
    case MAY_READ:
        return granted & BUCKET_ACCESS_READ;
    case MAY_WRITE:
        return granted & BUCKET_ACCESS_WRITE ||
               (granted & BUCKET_ACCESS_APPEND && keeps_all_versions(access));
    case MAY_CREATE_BUCKET:
        return granted & BUCKET_ACCESS_WRITE;
    case MAY_DELETE_BUCKET:
    case MAY_CONFIGURE_BUCKET:
        return granted & BUCKET_ACCESS_OWN;
    case MAY_LIST_BUCKETS:
        return true;
    case MAY_SEE_BUCKET:
        return granted != 0;
    default:
        return false;
    }
}

typedef struct Check {
    const ObjectAccess *access;
    Slice refused; /* the last subject that the user may not publish to */
} Check;

static bool may_publish(Check *check, Slice subject) {
    if (extensions_may_publish(check->access->user, subject))
        return true;
    check->refused = subject;
    return false;
}

static bool may_request(Check *check, const char *verb, const char *rest) {
    return may_publish(check, turn_printf(check->access->user->home,
                                          "$JS.API.%s." OBJECT_STREAM_PREFIX "%.*s%s", verb,
                                          SLICE_ARG(check->access->bucket), rest));
}

static bool user_permits(Check *check, ObjectRight right, Slice name) {
    const ObjectAccess *access = check->access;
    Worker *home = access->user->home;

    switch (right) {
    case MAY_READ:
        return (has_rules(access) && access->rules.allows_direct &&
                may_request(check, "DIRECT.GET", "")) ||
               may_request(check, "CONSUMER.CREATE", ".>") ||
               may_request(check, "STREAM.MSG.GET", "");
    case MAY_WRITE:
        return may_publish(
                   check, name.len ? object_description_subject(home->turn, access->bucket, name)
                                   : turn_printf(home, "$O.%.*s.M.*", SLICE_ARG(access->bucket))) &&
               may_publish(check, object_chunk_subject(home->turn, access->bucket, LIT("*")));
    case MAY_CREATE_BUCKET:
        return may_request(check, "STREAM.CREATE", "");
    case MAY_DELETE_BUCKET:
        return may_request(check, "STREAM.DELETE", "");
    case MAY_CONFIGURE_BUCKET:
        return may_request(check, "STREAM.UPDATE", "");
    case MAY_LIST_BUCKETS:
    case MAY_SEE_BUCKET:
        return access->grants.len || may_publish(check, LIT("$JS.API.STREAM.NAMES"));
    default:
        return false;
    }
}

static bool has_own_right(Check *check, ObjectRight right, Slice name) {
    const ObjectAccess *access = check->access;

    return !access->is_anonymous && (!access->grants.len || key_permits(access, right)) &&
           (!port_rights(access->user) || user_permits(check, right, name));
}

/* ---- the decision ---- */

static ObjectRight right_for_version(ObjectRight right) {
    switch (right) {
    case MAY_GET:
        return MAY_GET_VERSION;
    case MAY_GET_TAGS:
        return MAY_GET_VERSION_TAGS;
    case MAY_PUT_TAGS:
        return MAY_PUT_VERSION_TAGS;
    case MAY_DELETE:
        return MAY_DELETE_VERSION;
    case MAY_DELETE_TAGS:
        return MAY_DELETE_VERSION_TAGS;
    default:
        return right;
    }
}

static bool policy_permits(const ObjectAccess *access, ObjectRight right, Slice name) {
    if (!has_rules(access) || !access->rules.policy)
        return false;
    const PolicyRequest request = {.principal = access->principal,
                                   .may_be_public =
                                       bucket_may_be_public(access->js, access->account),
                                   .right = access->version ? right_for_version(right) : right,
                                   .name = name};
    return bucket_policy_allows(access->rules.policy, &request);
}

static bool decide(Check *check, ObjectRight right, Slice name) {
    return has_own_right(check, coarse_right(right), name) ||
           (right == MAY_LIST_PARTS && has_own_right(check, MAY_WRITE, name)) ||
           policy_permits(check->access, right, name);
}

bool object_would_be_permitted(const ObjectAccess *access, ObjectRight right, Slice name) {
    return decide(&(Check){access}, right, name);
}

/* For a key with buckets, on_refused gets the missing grant in place of a subject. */
static void report_missing_grant(const ObjectAccess *access, ObjectRight right) {
    Port *user = access->user;
    const unsigned needed = right == MAY_DELETE_BUCKET || right == MAY_CONFIGURE_BUCKET
                                ? BUCKET_ACCESS_OWN
                            : right == MAY_WRITE || right == MAY_CREATE_BUCKET ? BUCKET_ACCESS_WRITE
                                                                               : BUCKET_ACCESS_READ;
    const Slice name =
        access->principal.user.len ? access->principal.user : access->principal.key_id;

    if (!user || !user->ops->rights || !user->ops->rights->on_refused)
        return;
    Buf why = {0};
    buf_append(&why,
               restriction_lack(user->home, name,
                                bucket_object_stream(user->home->turn, access->bucket), needed));
    if (right == MAY_WRITE && !access->version &&
        bucket_grants_find(access->grants, access->bucket) & BUCKET_ACCESS_APPEND)
        buf_append_lit(&why, "; its access a is enough if you enable the bucket's versioning");
    user->ops->rights->on_refused(user, buf_slice(&why));
    buf_done(&why);
}

bool object_is_permitted(const ObjectAccess *access, ObjectRight right, Slice name) {
    Check check = {access};

    if (decide(&check, right, name))
        return true;
    if (check.refused.len && port_rights(access->user)->on_refused)
        port_rights(access->user)->on_refused(access->user, check.refused);
    else if (access->grants.len)
        report_missing_grant(access, coarse_right(right));
    return false;
}

/* ---- the bucket's rules ---- */

bool object_needs_rules(const ObjectAccess *access, ObjectRight right, Slice name) {
    return !has_rules(access) && !object_would_be_permitted(access, right, name);
}

static void read_rules(ObjectAccess *access, const StreamConfig *config, Arena *arena) {
    access->rules.allows_direct = config->allow_direct;
    access->rules.keeps_versions = versioning_of(config) == VERSIONING_ENABLED;
    access->rules.policy = bucket_policy_load(s3_metadata_get(config, S3_POLICY_KEY),
                                              account_name(access->account), access->bucket, arena);
}

/* Such a user is told what is wrong with the bucket, like any other reader. */
static bool needs_only_allow_direct(const RulesFetch *fetch) {
    ObjectAccess access = fetch->access;

    access.rules.allows_direct = true;
    return object_would_be_permitted(&access, fetch->right, (Slice){0});
}

static void on_config(RulesWait *wait, ObjectResult result, const StreamConfig *config) {
    RulesFetch *fetch = CONTAINER_OF(wait, RulesFetch, wait);

    fetch->access.rules = (BucketRules){.bucket = fetch->access.bucket};
    if (result.status == OBJECT_OK)
        read_rules(&fetch->access, config, fetch->arena);
    else if ((result.status == OBJECT_NO_BUCKET || result.status == OBJECT_UNSUPPORTED) &&
             !needs_only_allow_direct(fetch))
        result = (ObjectResult){OBJECT_OK};
    fetch->done(fetch, result);
}

void object_fetch_rules(RulesFetch *fetch, const ObjectAccess *access, ObjectRight right,
                        Arena *arena) {
    fetch->access = *access;
    fetch->right = right;
    fetch->arena = arena;
    fetch->wait.done = on_config;
    rules_wait_begin(&fetch->wait, access);
}
