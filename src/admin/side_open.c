/* Connects a side. libnats 3.4 decodes no URLs and sends no SNI, so this file does. */
#include <openssl/ssl.h>
#include <string.h>
#include <sys/socket.h>

#include "admin/side.h"
#include "base/mem.h"
#include "base/vec.h"
#include "io/disk.h"
#include "proto/url.h"

enum {
    NKEY_FILE_BYTES_MAX = 64 * 1024,
    FIRST_CONNECT_MS = 3000, /* then the next server is tried; a second round waits longer */
    PING_INTERVAL_MS = 2000,
    /* After so many pings without an answer, the next server is tried. They may wait behind a
     * snapshot, which a new connection would have to begin again. */
    PINGS_OUT_MAX = 20,
    PERSISTENT_PINGS_OUT_MAX = 3,
    PERSISTENT_RECONNECT_MS = 200,
};

typedef enum Spelling { URLS_DECODED, URLS_AS_TYPED } Spelling;

typedef struct Attempt {
    const char *urls;
    Spelling spelling;
    int wait_ms;
    bool ignores_discovered;
} Attempt;

/* libnats blocks in the handshake without a time limit. The limit of another library stays. */
static void limit_handshake(int fd) {
    struct timeval limit;
    socklen_t size = sizeof limit;

    if (getsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, &size) != 0 || limit.tv_sec ||
        limit.tv_usec)
        return;
    limit.tv_sec = SIDE_ANSWER_MS / 1000;
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
}

/* libnats takes "[::1]" for a DNS name. */
static void expect_ipv6(X509_VERIFY_PARAM *expected, const char *host) {
    char *address = slice_to_text(slice_from(host + 1, strcspn(host + 1, "]")));
    if (X509_VERIFY_PARAM_set1_ip_asc(expected, address) == 1)
        (void)X509_VERIFY_PARAM_set1_host(expected, NULL, 0);
    mem_free(address);
}

static void on_tls_state(const SSL *state, int where, int result) {
    SSL *ssl = (SSL *)(uintptr_t)state;
    if (!(where & SSL_CB_HANDSHAKE_START))
        return;
    limit_handshake(SSL_get_fd(ssl));
    /* The name that the certificate must have. OpenSSL keeps an IPv4 address elsewhere. */
    char *host = X509_VERIFY_PARAM_get0_host(SSL_get0_param(ssl), 0);
    if (host && host[0] == '[')
        expect_ipv6(SSL_get0_param(ssl), host);
    else if (host)
        (void)SSL_set_tlsext_host_name(ssl, host);
}

static void on_tls_new(void *ssl, void *value, CRYPTO_EX_DATA *data, int index, long number,
                       void *cookie) {
    SSL_set_info_callback(ssl, on_tls_state);
}

/* libnats hides its TLS sessions, but OpenSSL reports each new one of the process. */
void sides_prepare_tls(void) {
    (void)SSL_get_ex_new_index(0, NULL, on_tls_new, NULL, NULL);
}

/* libnats copies user and password into its JSON as they are, so they are escaped for that. */
static void write_escaped(Buf *out, Slice text) {
    for (size_t i = 0; i < text.len; i++) {
        const unsigned char c = (unsigned char)text.ptr[i];
        if (c <= ' ' || strchr("\"\\:%", c))
            buf_printf(out, "\\u%04x", c);
        else
            buf_append_char(out, (char)c);
    }
}

static const char *with_decoded_login(const char *url, Arena *arena) {
    const char *scheme_end = strstr(url, "://"), *login = scheme_end ? scheme_end + 3 : url;
    const char *at = strrchr(login, '@');
    Buf out = {0};

    if (!at)
        return url;
    const Slice both = slice_from(login, (size_t)(at - login));
    const size_t colon = slice_find(both, ':');
    buf_printf(&out, "%.*s", (int)(login - url), url);
    write_escaped(&out, url_unescape(slice_first(both, colon), false, arena));
    if (colon < both.len)
        buf_append_char(&out, ':');
    write_escaped(&out, url_unescape(slice_from_at(both, colon + 1), false, arena));
    buf_append(&out, slice_of_text(at));
    url = arena_copy(arena, buf_slice(&out)).ptr;
    buf_done(&out);
    return url;
}

static natsStatus set_servers(natsOptions *options, const char *urls, Spelling spelling) {
    VEC(const char *) list = {0};
    Arena *arena = arena_new_small();
    char *text = slice_to_text(slice_of_text(urls)), *rest = text;

    for (const char *url; (url = strsep(&rest, ", ")) != NULL;)
        if (url[0])
            vec_push(&list, spelling == URLS_DECODED ? with_decoded_login(url, arena) : url);
    natsStatus status = /* without any the library would take a default */
        list.len ? natsOptions_SetServers(options, list.at, (int)list.len) : NATS_NO_SERVER;
    vec_done(&list);
    arena_free(arena);
    mem_free(text);
    return status;
}

static natsStatus set_login(const Side *side, natsOptions *options) {
    natsStatus status = NATS_OK;
    Buf user = {0}, secret = {0};

    if (side->user) {
        write_escaped(&user, slice_of_text(side->user));
        write_escaped(&secret, slice_of_text(side->password));
        status = natsOptions_SetUserInfo(options, buf_text(&user), buf_text(&secret));
    } else if (side->token) {
        write_escaped(&secret, slice_of_text(side->token));
        status = natsOptions_SetToken(options, buf_text(&secret));
    }
    buf_done(&user);
    buf_done(&secret);
    return status;
}

static bool read_seed(Side *side) {
    bool is_found = false;
    char *text;
    size_t len;

    const Status status = disk_read_file(side->nkey, NKEY_FILE_BYTES_MAX, &text, &len);
    if (status != OK) /* without the name, which may be the seed itself */
        return side_fail(side, "cannot read the nkey file: %s", status_text(status));
    for (Slice rest = slice_from(text, len), line; !is_found && slice_cut(&rest, '\n', &line);)
        is_found = nkey_parse_seed(slice_trim(line), NKEY_USER, side->seed) == OK;
    explicit_bzero(text, len);
    mem_free(text);
    return is_found || side_fail(side, "%s has no line with a user's seed (SU...)", side->nkey);
}

/* libnats frees the signature. */
static natsStatus sign(char **out_error, unsigned char **out_signature, int *out_len,
                       const char *nonce, void *seed) {
    *out_len = NKEY_SIGNATURE_BYTES;
    *out_signature = mem_alloc(NKEY_SIGNATURE_BYTES);
    return nkey_sign(seed, slice_of_text(nonce ? nonce : ""), *out_signature) ? NATS_ERR : NATS_OK;
}

static natsStatus set_nkey(Side *side, natsOptions *options) {
    char key[NKEY_TEXT_LEN + 1];
    if (nkey_public_of_seed(NKEY_USER, side->seed, key) != OK)
        return NATS_ERR;
    return natsOptions_SetNKey(options, key, sign, side->seed);
}

/* libnats cannot ping while a write blocks, so writes have the same limit. */
static natsStatus set_patience(const Side *side, natsOptions *options) {
    const int pings = side->is_persistent ? PERSISTENT_PINGS_OUT_MAX : PINGS_OUT_MAX;
    natsStatus status = natsOptions_SetPingInterval(options, PING_INTERVAL_MS);

    if (status == NATS_OK)
        status = natsOptions_SetMaxPingsOut(options, pings);
    if (status == NATS_OK)
        status = natsOptions_SetWriteDeadline(options, (int64_t)(pings + 1) * PING_INTERVAL_MS);
    if (status == NATS_OK && side->is_persistent)
        status = natsOptions_SetMaxReconnect(options, -1);
    if (status == NATS_OK && side->is_persistent)
        status = natsOptions_SetReconnectWait(options, PERSISTENT_RECONNECT_MS);
    return status;
}

static natsStatus configure(Side *side, natsOptions *options, Attempt attempt) {
    natsStatus status = set_servers(options, attempt.urls, attempt.spelling);

    if (status == NATS_OK)
        status = natsOptions_SetName(options, side->program);
    if (status == NATS_OK)
        status = natsOptions_SetTimeout(options, attempt.wait_ms);
    if (status == NATS_OK)
        status = natsOptions_SetIgnoreDiscoveredServers(options, attempt.ignores_discovered);
    if (status == NATS_OK)
        status = set_login(side, options);
    if (status == NATS_OK)
        status = set_patience(side, options);
    if (status == NATS_OK && side->nkey)
        status = set_nkey(side, options);
    if (status == NATS_OK && side->creds)
        status = natsOptions_SetUserCredentialsFromFiles(options, side->creds, NULL);
    if (status == NATS_OK && (side->tls_ca || side->tls_cert || strcasestr(side->urls, "tls://")))
        status = natsOptions_SetSecure(options, true);
    if (status == NATS_OK && side->tls_ca)
        status = natsOptions_LoadCATrustedCertificates(options, side->tls_ca);
    if (status == NATS_OK && side->tls_name)
        status = natsOptions_SetExpectedHostname(options, side->tls_name);
    if (status == NATS_OK && side->tls_cert)
        status = natsOptions_LoadCertificatesChain(options, side->tls_cert,
                                                   side->tls_key ? side->tls_key : side->tls_cert);
    return status;
}

static natsStatus connect_with(Side *side, Attempt attempt) {
    natsOptions *options = NULL;
    natsStatus status = natsOptions_Create(&options);

    if (status == NATS_OK)
        status = configure(side, options, attempt);
    if (status == NATS_OK)
        status = natsConnection_Connect(&side->connection, options);
    natsOptions_Destroy(options);
    return status;
}

static const char *hint_for(const Side *side, natsStatus status) {
    if (status == NATS_SECURE_CONNECTION_WANTED)
        return ". This command can use TLS only where the server requires it: if the server has "
               "allow_non_tls, remove that meanwhile, or use nats:// without TLS options";
    if (status == NATS_CONNECTION_CLOSED || status == NATS_TIMEOUT)
        return ". This command cannot begin with the TLS handshake: if the server has "
               "handshake_first: true, set it to \"auto\" and reload";
    if (status == NATS_ERR && side->creds)
        return ". Check that --creds names a readable file with a user's JWT and seed";
    if (status != NATS_SSL_ERROR && strchr(side->urls, '@') && strpbrk(side->urls, ", "))
        return ". In a password, write a comma as %2C and a space as %20";
    return "";
}

/* Whether one server accepts the connection, and with which spelling of its URL. */
static natsStatus probe(Side *side, const char *url, Spelling *out_spelling) {
    natsStatus status = connect_with(side, (Attempt){url, URLS_DECODED, SIDE_ANSWER_MS, true});

    /* Release 0.1 decoded nothing, and its command lines keep working. */
    if (status == NATS_CONNECTION_AUTH_FAILED && strpbrk(url, "%\\") &&
        connect_with(side, (Attempt){url, URLS_AS_TYPED, SIDE_ANSWER_MS, true}) == NATS_OK) {
        *out_spelling = URLS_AS_TYPED;
        status = NATS_OK;
    }
    natsConnection_Destroy(side->connection);
    side->connection = NULL;
    return status;
}

/* The reason is that of this thread's last attempt. Other details of libnats may quote a URL with
 * its password. */
static const char *reason_for(natsStatus status) {
    const char *details = status == NATS_SSL_ERROR ? nats_GetLastError(NULL) : NULL;
    const char *place_end = details && details[0] == '(' ? strstr(details, "): ") : NULL;

    if (details && strstr(details, "error: (null)"))
        return "the TLS handshake got no answer";
    if (details)
        return place_end ? place_end + 3 : details;
    if (status == NATS_CONNECTION_AUTH_FAILED)
        return "the login was refused";
    return status == NATS_NO_SERVER ? "not reachable" : natsStatus_GetText(status);
}

/* An unescaped comma splits a password, so nothing before the list's last "@" is printed. */
static void write_server(Buf *out, const char *url, const char *later_urls, int number) {
    const char *at = strrchr(url, '@');
    if (later_urls && strchr(later_urls, '@'))
        buf_printf(out, "server %d", number);
    else
        buf_printf(out, "%s", at ? at + 1 : url);
}

/* libnats reports only its last failure, which may be of a server that it discovered. */
static natsStatus probe_each(Side *side, Buf *reasons, Spelling *out_spelling) {
    char *text = slice_to_text(slice_of_text(side->urls)), *rest = text;
    natsStatus status = NATS_NO_SERVER;
    int number = 0;

    for (const char *url; (url = strsep(&rest, ", ")) != NULL;) {
        if (!url[0])
            continue;
        status = probe(side, url, out_spelling);
        if (status == NATS_OK)
            break;
        buf_printf(reasons, "%s", number ? "; " : "");
        write_server(reasons, url, rest, ++number);
        buf_printf(reasons, ": %s", reason_for(status));
    }
    mem_free(text);
    return status;
}

bool side_open(Side *side) {
    Attempt all = {side->urls, URLS_DECODED, FIRST_CONNECT_MS, false};
    Buf reasons = {0};

    if (side->nkey && !read_seed(side))
        return false;
    if (connect_with(side, all) == NATS_OK)
        return true;
    natsStatus status = probe_each(side, &reasons, &all.spelling);
    if (status == NATS_OK) {
        buf_clear(&reasons);
        all.wait_ms = SIDE_ANSWER_MS;
        status = connect_with(side, all);
    }
    side->open_status = status;
    if (status != NATS_OK)
        side_fail(side, "cannot connect: %s%s",
                  reasons.len ? buf_text(&reasons) : reason_for(status), hint_for(side, status));
    buf_done(&reasons);
    return status == NATS_OK;
}

/* The reading thread of libnats 3.4 holds no reference to the subscription that it delivers to. It
 * has left this one when it has read the answer to a later ping. */
void side_unsubscribe(const Side *side, natsSubscription *subscription) {
    if (!subscription)
        return;
    (void)natsSubscription_Unsubscribe(subscription);
    (void)natsConnection_FlushTimeout(side->connection, SIDE_CLOSE_MS);
    natsSubscription_Destroy(subscription);
}

void side_close(Side *side) {
    natsConnection_Destroy(side->connection);
    side->connection = NULL;
    explicit_bzero(side->seed, sizeof side->seed);
}
