/* Findings about access keys: applications that are locked out, or soon will be. */
#include "catalog/health/own_check.h"
#include "catalog/keys/key_cache.h"
#include "proto/timefmt.h"

#define MINUTE_NS ((int64_t)60 * NS_PER_S)
/* The end of a key is announced in the last quarter of its life, but no earlier than this. */
#define KEY_NOTICE_NS_MAX (MINUTE_NS * 60 * 24 * 14)
/* A key is in use if its last use is more recent than that notice is long, or than this. */
#define KEY_IDLE_NS_MIN (5 * MINUTE_NS)
/* Fewer refusals may be somebody's slips in typing. */
enum { REFUSALS_MIN = 5 };

/* The text lives as long as the findings. */
static const char *format_time(OwnCheck *check, int64_t time_ns) {
    Buf text = {0};

    time_write(&text, time_ns / NS_PER_S * NS_PER_S);
    const Slice kept = OWN_TEXT(check, "%s", buf_text(&text));
    buf_done(&text);
    return kept.ptr;
}

static void check_expiry(OwnCheck *check, const StoredKey *key, int64_t used_ns, int64_t now_ns) {
    const int64_t quarter_ns = (key->expires_ns - key->created_ns) / 4;
    const int64_t notice_ns = quarter_ns < KEY_NOTICE_NS_MAX ? quarter_ns : KEY_NOTICE_NS_MAX;
    const bool is_expired = stored_key_is_expired(key, now_ns);

    if (!key->expires_ns || now_ns < key->expires_ns - notice_ns ||
        now_ns - used_ns > (notice_ns > KEY_IDLE_NS_MIN ? notice_ns : KEY_IDLE_NS_MIN))
        return;
    const char *name = findings_format_word(&check->findings, key->name);
    own_check_add(check, is_expired ? FINDING_KEY_EXPIRED : FINDING_KEY_EXPIRING,
                  OWN_TEXT(check, "key %.*s %s at %s", SLICE_ARG(key->name),
                           is_expired ? "was in use, and expired" : "is in use, and expires",
                           format_time(check, key->expires_ns)),
                  OWN_TEXT(check,
                           "Extend it with `holdwater key update %s --expires 90d`, or end it with "
                           "`holdwater key revoke %s`.",
                           name, name));
}

static void check_old_secret(OwnCheck *check, const StoredKey *key, const KeyUse *use,
                             int64_t now_ns) {
    if (!use->old_secret_ends_ns)
        return;
    const OldSecrets old = stored_key_old_secrets(key, now_ns);
    for (size_t i = 0; i < old.len; i++) {
        if (old.at[i].expires_ns != use->old_secret_ends_ns)
            continue;
        own_check_add(check, FINDING_OLD_SECRET_IN_USE,
                      OWN_TEXT(check, "key %.*s is in use with an old secret, which ends at %s",
                               SLICE_ARG(key->name), format_time(check, old.at[i].expires_ns)),
                      LIT("Restart its applications with the new secret before then. `holdwater "
                          "key list` counts the connections that have an old one."));
    }
}

/* The text has no count, as all servers are to tell the same. */
static void check_refusals(OwnCheck *check, const StoredKey *key, const KeyUse *use) {
    if (use->refusals < REFUSALS_MIN)
        return;
    own_check_add(
        check, FINDING_KEY_REFUSED,
        OWN_TEXT(check,
                 "key %.*s is refused again and again, as its secret is wrong or was replaced",
                 SLICE_ARG(key->name)),
        OWN_TEXT(check,
                 "The server's log has the clients' addresses. Restart them with the current "
                 "secret. If that is lost, `holdwater key rotate %s --keep 1h` makes a new one. "
                 "This finding ends two minutes after the last refusal.",
                 findings_format_word(&check->findings, key->name)));
}

static void check_key(void *cookie, const StoredKey *key, const KeyUse *use, int64_t now_ns) {
    check_expiry(cookie, key, use->last_ns, now_ns);
    check_old_secret(cookie, key, use, now_ns);
    check_refusals(cookie, key, use);
}

void own_check_keys(OwnCheck *check, const JetStream *js) {
    key_cache_each_used(js->keys, check_key, check);
}
