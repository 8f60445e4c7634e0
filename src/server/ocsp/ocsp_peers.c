#include "server/ocsp/ocsp_peers.h"

#include "base/log.h"
#include "base/map.h"
#include "base/mem.h"
#include "proto/base64.h"
#include "proto/json_members.h"
#include "server/ocsp/ocsp_cache.h"
#include "server/ocsp/ocsp_fetch.h"
#include "server/ocsp/staples.h"
#include "tls/tls_names.h"
#include "tls/tls_peer_check.h"

enum {
    THREADS = 8,
    WAITING_MAX = 4096, /* connections that wait for responders; more are refused */
};

struct OcspPeers {
    Worker *home;
    OcspAdvise *advise;
    void *cookie;
    Offload *offload; /* NULL, like cache, until a tls block has ocsp_peer */
    OcspCache *cache;
    Map lookups; /* fingerprint -> Lookup, while a responder is asked */
    size_t waiting;
};

/* The OCSP status of one link of a certificate chain. */
typedef struct Lookup {
    OffloadJob job; /* first */
    OcspPeers *peers;
    TlsLink link; /* borrowed from the first check */
    double timeout_s;
    Buf fingerprint, subject;
    VEC(TlsPeerCheck *) checks;
    bool was_revoked; /* by a cached response, even an outdated one */
    /* Only the job touches these while it runs. */
    Status status; /* of ocsp_fetch, then of tls_ocsp_verify */
    TlsOcspResponse response;
    Buf der, why;
} Lookup;

static void judge(TlsPeerCheck *check);

/* ---- advisories ---- */

static void write_fingerprint(X509 *cert, Buf *out) {
    unsigned char hash[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    (void)X509_digest(cert, EVP_sha256(), hash, &len);
    base64_write(out, slice_from(hash, len));
}

static void write_der(X509 *cert, Buf *out) {
    unsigned char *der = NULL;
    int len = i2d_X509(cert, &der);
    base64_write(out, slice_from(der, len > 0 ? (size_t)len : 0));
    OPENSSL_free(der);
}

static void add_cert(Buf *out, const char *name, X509 *cert) {
    static const struct {
        const char *name;
        void (*write)(X509 *cert, Buf *out);
    } members[] = {{"subject", tls_write_subject},
                   {"issuer", tls_write_issuer},
                   {"fingerprint", write_fingerprint},
                   {"raw", write_der}};
    buf_printf(out, ",\"%s\":{", name);
    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++) {
        Buf text = {0};
        members[i].write(cert, &text);
        json_add_text_unless_empty(out, members[i].name, buf_slice(&text));
        buf_done(&text);
    }
    buf_append_char(out, '}');
}

/* Takes check. reason: what is wrong with the link at its position. */
static void refuse(TlsPeerCheck *check, Slice reason) {
    const OcspPeers *peers = check->judge.cookie;
    Buf members = {0};
    add_cert(&members, "link", sk_X509_value(check->chain, check->position));
    add_cert(&members, "peer", sk_X509_value(check->chain, 0));
    json_add_text(&members, "reason", reason);
    peers->advise(peers->cookie, LIT("OCSP.PEER.LINK.INVALID"), "ocsp_peer_link_invalid",
                  buf_slice(&members));
    buf_clear(&members);
    buf_printf(&members, ",\"kind\":\"%s\"", check->judge.kind);
    add_cert(&members, "peer", sk_X509_value(check->chain, 0));
    json_add_text(&members, "reason", slice_of_text(check->refusal));
    peers->advise(peers->cookie, LIT("OCSP.PEER.CONN.REJECT"), "ocsp_peer_reject",
                  buf_slice(&members));
    buf_done(&members);
    tls_peer_check_answer(check, false);
}

/* ---- judging ---- */

static bool is_usable(const Lookup *lookup, const OcspPeerOptions *options) {
    return lookup->status == OK &&
           tls_ocsp_is_current(&lookup->response, options->skew_s, options->ttl_s);
}

/* Writes why the link fails; nothing when it passes. */
static void write_fault(Lookup *lookup, const OcspPeerOptions *options, Buf *out) {
    const TlsOcspStatus status = lookup->response.status;
    if (lookup->status == ERR_IO) {
        if (!options->allow_when_unreachable || lookup->was_revoked)
            buf_append_lit(out, "Failed OCSP response fetch");
    } else if (lookup->status == ERR_DENIED) {
        buf_printf(out, "Invalid OCSP response delegation: %s", buf_text(&lookup->subject));
    } else if (lookup->status != OK) {
        buf_append_lit(out, "Failed OCSP response parse");
    } else if (!is_usable(lookup, options)) {
        buf_append_lit(out, "OCSP response not in effectivity window");
    } else if (status == TLS_OCSP_REVOKED ||
               (status == TLS_OCSP_UNKNOWN && !options->unknown_is_good)) {
        buf_printf(out, "Invalid OCSP response status: %s", tls_ocsp_status_text(status));
    }
}

/* Takes check: refuses it, or goes on with its next link. */
static void decide(TlsPeerCheck *check, Lookup *lookup) {
    const bool warns_only = check->judge.options.warn_only;
    Buf fault = {0};
    write_fault(lookup, &check->judge.options, &fault);
    if (fault.len)
        LOG_WARNING("OCSP verify fail for", "[%s]%s: %s", buf_text(&lookup->subject),
                    warns_only ? " but WarnOnly is true so allowing" : "", buf_text(&fault));
    if (fault.len && !warns_only) {
        refuse(check, buf_slice(&fault));
    } else {
        check->position++;
        judge(check);
    }
    buf_done(&fault);
}

static void lookup_free(Lookup *lookup) {
    buf_done(&lookup->fingerprint);
    buf_done(&lookup->subject);
    buf_done(&lookup->der);
    buf_done(&lookup->why);
    vec_done(&lookup->checks);
    mem_free(lookup);
}

static void fetch(OffloadJob *job) {
    Lookup *lookup = CONTAINER_OF(job, Lookup, job);
    lookup->status =
        ocsp_fetch(lookup->link, NULL, 0, lookup->timeout_s, &lookup->why, &lookup->der);
    if (lookup->status == OK)
        lookup->status = tls_ocsp_verify(lookup->link, buf_slice(&lookup->der), &lookup->response);
}

static void on_fetched(Worker *here, OffloadJob *job) {
    Lookup *lookup = CONTAINER_OF(job, Lookup, job);
    OcspPeers *peers = lookup->peers;
    (void)map_remove(&peers->lookups, buf_slice(&lookup->fingerprint));
    peers->waiting -= lookup->checks.len;
    if (lookup->status == ERR_IO)
        LOG_WARNING("Attempt to obtain OCSP response from CA responder for", "[%s] failed: %s",
                    buf_text(&lookup->subject), buf_text(&lookup->why));
    if (is_usable(lookup, &lookup->checks.at[0]->judge.options))
        ocsp_cache_put(peers->cache, buf_slice(&lookup->fingerprint), buf_slice(&lookup->subject),
                       buf_slice(&lookup->der), &lookup->response);
    for (size_t i = 0; i < lookup->checks.len; i++)
        decide(lookup->checks.at[i], lookup);
    lookup_free(lookup);
}

/* A lookup for the link at the position of check, filled from the cache. */
static Lookup *lookup_new(OcspPeers *peers, const TlsPeerCheck *check) {
    Lookup *lookup = mem_zalloc(sizeof *lookup);
    lookup->job = (OffloadJob){.run = fetch, .done = on_fetched, .home = peers->home};
    lookup->peers = peers;
    lookup->link = (TlsLink){sk_X509_value(check->chain, check->position),
                             sk_X509_value(check->chain, check->position + 1)};
    lookup->timeout_s = check->judge.options.timeout_s < 1 ? 1 : check->judge.options.timeout_s;
    write_fingerprint(lookup->link.cert, &lookup->fingerprint);
    tls_write_subject(lookup->link.cert, &lookup->subject);
    lookup->status =
        tls_ocsp_verify(lookup->link, ocsp_cache_get(peers->cache, buf_slice(&lookup->fingerprint)),
                        &lookup->response);
    lookup->was_revoked = lookup->status == OK && lookup->response.status == TLS_OCSP_REVOKED;
    return lookup;
}

/* Takes both. */
static void wait_for_responder(OcspPeers *peers, TlsPeerCheck *check, Lookup *lookup) {
    Lookup *running = map_get(&peers->lookups, buf_slice(&lookup->fingerprint));
    peers->waiting++;
    if (running) {
        vec_push(&running->checks, check);
        lookup_free(lookup);
        return;
    }
    vec_push(&lookup->checks, check);
    (void)map_put(&peers->lookups, buf_slice(&lookup->fingerprint), lookup);
    offload_submit(peers->offload, &lookup->job);
}

static void judge(TlsPeerCheck *check) {
    OcspPeers *peers = check->judge.cookie;
    const int authority = sk_X509_num(check->chain) - 1;
    while (check->position < authority &&
           !tls_ocsp_has_responder(sk_X509_value(check->chain, check->position)))
        check->position++;
    if (check->position >= authority) {
        tls_peer_check_answer(check, true);
        return;
    }
    Lookup *lookup = lookup_new(peers, check);
    if (is_usable(lookup, &check->judge.options)) {
        ocsp_cache_hit(peers->cache);
        decide(check, lookup);
        lookup_free(lookup);
    } else if (peers->waiting < WAITING_MAX) {
        ocsp_cache_miss(peers->cache, buf_slice(&lookup->fingerprint));
        wait_for_responder(peers, check, lookup);
    } else {
        refuse(check, LIT("Too many connections wait for OCSP responses"));
        lookup_free(lookup);
    }
}

/* ---- set-up ---- */

OcspPeers *ocsp_peers_new(Worker *main, OcspAdvise *advise, void *cookie) {
    OcspPeers *peers = mem_zalloc(sizeof *peers);
    peers->home = main;
    peers->advise = advise;
    peers->cookie = cookie;
    return peers;
}

static bool is_for_members(const Options *options, const TlsOptions *tls) {
    for (size_t i = 0; i < options->gateway.remote_count; i++)
        if (tls == &options->gateway.remotes[i].tls)
            return true;
    return tls == &options->cluster.tls || tls == &options->gateway.link.tls;
}

/* Servers of a cluster that staple refuse a revoked member. The one that dials cannot show a staple
 * with OpenSSL, so its responder is asked; an outage of that must not split the cluster. */
static OcspPeerOptions options_of(const Options *options, const TlsOptions *tls) {
    OcspPeerOptions implied = OCSP_PEER_DEFAULTS;
    if (tls->ocsp_peer.verify || !is_for_members(options, tls) || tls->is_insecure ||
        !staples_are_wanted(&options->ocsp, tls->context))
        return tls->ocsp_peer;
    implied.verify = implied.allow_when_unreachable = true;
    implied.timeout_s = 1;
    return implied;
}

void ocsp_peers_configure(OcspPeers *peers, const Options *options) {
    OcspCacheOptions cache = options->ocsp_cache;
    bool is_needed = false, is_configured = false;
    TlsSection section;
    for (size_t i = 0; options_tls_at(options, i, &section); i++) {
        const TlsPeerJudge own = {peers->home, judge, peers, section.kind,
                                  options_of(options, section.tls)};
        if (own.options.verify)
            tls_context_set_judge(section.tls->context, &own);
        is_needed = is_needed || own.options.verify;
        is_configured = is_configured || section.tls->ocsp_peer.verify;
    }
    if (is_needed && !peers->offload) {
        peers->offload = offload_new(THREADS);
        peers->cache = ocsp_cache_new(peers->home, peers->offload);
    }
    cache.is_off = cache.is_off || !is_configured;
    if (peers->cache)
        ocsp_cache_configure(peers->cache, &cache);
}

void ocsp_peers_write_varz(const OcspPeers *peers, Buf *out) {
    if (peers && peers->cache)
        ocsp_cache_write_varz(peers->cache, out);
}

void ocsp_peers_free(OcspPeers *peers) {
    Slice fingerprint;
    void *value;
    if (!peers)
        return;
    offload_stop(peers->offload);
    ocsp_cache_close(peers->cache);
    for (size_t i = 0; map_next(&peers->lookups, &i, &fingerprint, &value);) {
        Lookup *lookup = value;
        for (size_t k = 0; k < lookup->checks.len; k++)
            tls_peer_check_free(lookup->checks.at[k]);
        lookup_free(lookup);
    }
    map_done(&peers->lookups);
    mem_free(peers);
}
