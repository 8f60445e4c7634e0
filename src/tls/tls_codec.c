#include "tls/tls_codec.h"

#include <arpa/inet.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/mem.h"
#include "io/conn.h"
#include "tls/tls_context_private.h"
#include "tls/tls_names.h"
#include "tls/tls_verify.h"

enum { RECORD_BYTES = 16 * 1024, RECORD_MORE_BYTES = 64, HANDSHAKE = 0x16 };
enum { HELD_BYTES_MAX = 1024 * 1024 }; /* while a peer waits for its verdict; more ends it */

typedef struct TlsCodec {
    ConnCodec codec; /* first */
    SSL *ssl;
    TlsContext *context;
    Buf held; /* of the handshake: waits for the next turn */
    Slice in; /* what OpenSSL reads now */
    Buf *out; /* where it writes to */
    Buf why;
    Buf hosts; /* as tls_verify_peer takes them */
    bool takes_plain, is_plain, is_touched;
    TlsPeerCheck *check; /* while it waits for the verdict */
    bool is_judged;
    const char *refusal; /* the verdict; NULL = accepted */
} TlsCodec;

static TlsCodec *of(ConnCodec *codec) {
    return CONTAINER_OF(codec, TlsCodec, codec);
}

/* ---- OpenSSL's socket ---- */

static int bio_read(BIO *bio, char *to, size_t len, size_t *out_len) {
    TlsCodec *tls = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (tls->in.len == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    *out_len = len < tls->in.len ? len : tls->in.len;
    memcpy(to, tls->in.ptr, *out_len);
    tls->in = slice_from_at(tls->in, *out_len);
    return 1;
}

static int bio_write(BIO *bio, const char *from, size_t len, size_t *out_len) {
    TlsCodec *tls = BIO_get_data(bio);
    buf_append_bytes(tls->out, from, len);
    *out_len = len;
    return 1;
}

static long bio_control(BIO *bio, int command, long number, void *pointer) {
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *bio_method;

/* Lives as long as the process; made with the first context, on the main thread. */
void tls_codec_prepare(void) {
    if (bio_method)
        return;
    bio_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "connection");
    ASSERT(bio_method != NULL);
    (void)BIO_meth_set_read_ex(bio_method, bio_read);
    (void)BIO_meth_set_write_ex(bio_method, bio_write);
    (void)BIO_meth_set_ctrl(bio_method, bio_control);
}

/* ---- failures ---- */

/* This is the only time that a refused certificate can be seen. */
int tls_codec_verify(X509_STORE_CTX *chain, void *cookie) {
    SSL *ssl = X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx());
    TlsCodec *tls = SSL_get_app_data(ssl);
    X509 *cert = X509_STORE_CTX_get0_cert(chain);
    char hash[65];
    if (tls_verify_peer(chain, buf_slice(&tls->hosts)))
        return 1;
    if (SSL_get_verify_mode(ssl) == SSL_VERIFY_NONE) /* the handshake goes on */
        return 0;
    buf_printf(&tls->why, "tls: failed to verify certificate: x509: %s (",
               X509_verify_cert_error_string(X509_STORE_CTX_get_error(chain)));
    tls_write_subject(cert, &tls->why);
    tls_hash_cert(cert, hash);
    buf_printf(&tls->why, " SHA-256: %s)", hash);
    return 0;
}

/* Texts of what happens often are nats-server's. */
static const char *known_reason(int reason) {
    switch (reason) {
    case SSL_R_HTTP_REQUEST:
    case SSL_R_HTTPS_PROXY_REQUEST:
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_UNKNOWN_PROTOCOL:
    case SSL_R_PACKET_LENGTH_TOO_LONG:
        return &TLS_NO_HANDSHAKE[sizeof "tls: " - 1];
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
        return "client didn't provide a certificate";
    case SSL_R_NO_SHARED_CIPHER:
        return "no cipher suite supported by both client and server";
    case SSL_R_UNSUPPORTED_PROTOCOL:
        return "client offered only unsupported versions";
    default:
        return NULL;
    }
}

static void explain(Buf *why, unsigned long error) {
    int reason = ERR_GET_REASON(error);
    const char *text = known_reason(reason);
    if (reason >= SSL_AD_REASON_OFFSET) {
        buf_printf(why, "remote error: tls: %s",
                   SSL_alert_desc_string_long(reason - SSL_AD_REASON_OFFSET));
        return;
    }
    if (text == NULL)
        text = ERR_reason_error_string(error);
    buf_printf(why, "tls: %s", text ? text : "the connection is broken");
}

static Status fail(TlsCodec *tls) {
    tls->codec.is_ended = true; /* the alert is among the replies */
    if (tls->why.len == 0)      /* else tls_codec_verify has explained it */
        explain(&tls->why, ERR_peek_error());
    tls->codec.why = buf_text(&tls->why);
    ERR_clear_error();
    return ERR_SYNTAX;
}

static Status refuse(TlsCodec *tls, const char *why) {
    (void)SSL_shutdown(tls->ssl);
    ERR_clear_error();
    tls->codec.is_ended = true;
    tls->codec.why = why;
    return ERR_SYNTAX;
}

/* ---- the verdict on the peer ---- */

/* The verdict comes after the handshake, and OpenSSL has no call that sends an alert. But it sends
 * the alert of an extension that fails, and with TLS 1.3 a ticket can have one at any time. */
static int fail_ticket(SSL *ssl, unsigned type, unsigned where, const unsigned char **out,
                       size_t *out_len, X509 *cert, size_t cert_index, int *alert, void *cookie) {
    *alert = SSL_AD_BAD_CERTIFICATE;
    return -1;
}

void tls_codec_prepare_verdicts(SSL_CTX *ssl) {
    enum { PRIVATE_EXTENSION = 0xff80 };
    (void)SSL_CTX_set_options(ssl, SSL_OP_NO_TICKET); /* a resumed session would have no chain */
    (void)SSL_CTX_set_num_tickets(ssl, 0);
    (void)SSL_CTX_add_custom_ext(ssl, PRIVATE_EXTENSION, SSL_EXT_TLS1_3_NEW_SESSION_TICKET,
                                 fail_ticket, NULL, NULL, NULL, NULL);
}

static Status refuse_certificate(TlsCodec *tls) {
    if (SSL_new_session_ticket(tls->ssl) == 1)
        (void)SSL_do_handshake(tls->ssl);
    return refuse(tls, tls->refusal);
}

void tls_peer_check_free(TlsPeerCheck *check) {
    if (check->codec)
        of(check->codec)->check = NULL;
    sk_X509_pop_free(check->chain, X509_free);
    mem_free(check);
}

static void verdict_arrives(Worker *here, Mail *mail) {
    TlsPeerCheck *check = CONTAINER_OF(mail, TlsPeerCheck, mail);
    if (check->codec) {
        of(check->codec)->is_judged = true;
        of(check->codec)->refusal = check->is_accepted ? NULL : check->refusal;
        conn_wake_codec(check->codec);
    }
    tls_peer_check_free(check);
}

void tls_peer_check_answer(TlsPeerCheck *check, bool is_accepted) {
    check->is_accepted = is_accepted;
    check->mail.arrive = verdict_arrives;
    worker_post(check->judge.home, check->asker, &check->mail);
}

static void check_arrives(Worker *here, Mail *mail) {
    TlsPeerCheck *check = CONTAINER_OF(mail, TlsPeerCheck, mail);
    check->judge.judge(check);
}

static Status ask_judge(TlsCodec *tls) {
    STACK_OF(X509) *chain = SSL_get0_verified_chain(tls->ssl);
    const char *refusal =
        SSL_is_server(tls->ssl) ? "client not OCSP valid" : "server not OCSP valid";
    if (chain == NULL || SSL_get_verify_result(tls->ssl) != X509_V_OK)
        return refuse(tls, refusal);
    tls->check = mem_alloc(sizeof *tls->check);
    *tls->check = (TlsPeerCheck){.mail.arrive = check_arrives,
                                 .judge = tls->context->judge,
                                 .chain = X509_chain_up_ref(chain),
                                 .refusal = refusal,
                                 .asker = tls->codec.conn->home,
                                 .codec = &tls->codec};
    worker_post(tls->check->asker, tls->context->judge.home, &tls->check->mail);
    return OK;
}

/* ---- the handshake ---- */

static Status shake_hands(TlsCodec *tls) {
    ERR_clear_error();
    tls->out = &tls->codec.replies;
    int result = SSL_do_handshake(tls->ssl);
    if (result != 1 && SSL_get_error(tls->ssl, result) == SSL_ERROR_WANT_READ)
        return OK;
    if (result != 1)
        return fail(tls);
    if (!tls_context_accepts_key(tls->context, SSL_get0_peer_certificate(tls->ssl)))
        return refuse(tls, TLS_NOT_PINNED);
    if (tls->context->judge.home && !tls->is_judged)
        return ask_judge(tls);
    if (tls->refusal)
        return refuse_certificate(tls);
    tls->codec.is_opening = false;
    return OK;
}

/* ---- records ---- */

static Status end_of_input(TlsCodec *tls) {
    switch (SSL_get_error(tls->ssl, 0)) {
    case SSL_ERROR_WANT_READ:
        return OK;
    case SSL_ERROR_ZERO_RETURN:
        return ERR_CLOSED;
    default:
        return fail(tls);
    }
}

/* Reads also without input, so that it reports the peer's close again. */
static Status read_records(TlsCodec *tls, Buf *plain) {
    /* What came, and the beginning of a record that came before. */
    (void)buf_reserve(plain, tls->in.len + RECORD_BYTES);
    if (ERR_peek_error()) /* SSL_get_error needs an empty queue; clearing is slow even then */
        ERR_clear_error();
    do {
        size_t len;
        (void)buf_reserve(plain, 1);
        if (SSL_read_ex(tls->ssl, plain->ptr + plain->len, plain->cap - plain->len, &len) != 1)
            return end_of_input(tls);
        plain->len += len;
    } while (tls->in.len || SSL_has_pending(tls->ssl));
    return OK;
}

void tls_codec_give_up(ConnCodec *codec) {
    of(codec)->is_plain = codec->is_needless = codec->is_ended = true;
    codec->is_opening = false;
}

/* The client begins with something other than a handshake, and may. */
static bool turns_out_plain(TlsCodec *tls, Slice coded) {
    if (tls->is_touched || !tls->takes_plain || coded.len == 0 || coded.ptr[0] == HANDSHAKE)
        return false;
    tls_codec_give_up(&tls->codec);
    return true;
}

static Status decode(ConnCodec *codec, Slice coded, Buf *plain) {
    TlsCodec *tls = of(codec);
    if (tls->is_plain || turns_out_plain(tls, coded)) {
        buf_append(plain, coded);
        return OK;
    }
    tls->is_touched = true;
    tls->out = &codec->replies;
    if (!codec->is_opening) {
        tls->in = coded;
        return read_records(tls, plain);
    }
    if (tls->check) {
        buf_append(&tls->held, coded);
        return tls->held.len > HELD_BYTES_MAX ? refuse(tls, "too much input before the verdict")
                                              : OK;
    }
    if (coded.len != 0) { /* computing has to wait for its turn */
        buf_append(&tls->held, coded);
        codec->is_behind = true;
        return OK;
    }
    tls->in = buf_slice(&tls->held);
    Status status = shake_hands(tls);
    if (status == OK && !codec->is_opening && tls->in.len != 0)
        status = read_records(tls, plain);
    if (tls->check)
        buf_consume(&tls->held, tls->held.len - tls->in.len);
    else
        buf_done(&tls->held);
    tls->in = (Slice){0};
    return status;
}

static void encode(ConnCodec *codec, Slice plain, Buf *coded) {
    TlsCodec *tls = of(codec);
    size_t written;
    if (tls->is_plain) {
        buf_append(coded, plain);
        return;
    }
    (void)buf_reserve(coded, plain.len + (plain.len / RECORD_BYTES + 1) * RECORD_MORE_BYTES);
    tls->out = coded;
    if (plain.len && SSL_write_ex(tls->ssl, plain.ptr, plain.len, &written) != 1)
        ERR_clear_error(); /* it has ended: nobody would read it */
}

static void end(ConnCodec *codec, Buf *coded) {
    TlsCodec *tls = of(codec);
    if (codec->is_opening)
        return;
    tls->out = coded;
    (void)SSL_shutdown(tls->ssl);
    ERR_clear_error();
}

static void codec_free(ConnCodec *codec) {
    TlsCodec *tls = of(codec);
    if (tls->check)
        tls->check->codec = NULL;
    SSL_free(tls->ssl);
    tls_context_unref(tls->context);
    buf_done(&tls->held);
    buf_done(&tls->why);
    buf_done(&tls->hosts);
    mem_free(tls);
}

static const ConnCodecOps OPS = {decode, encode, end, codec_free};

static TlsCodec *codec_new(TlsContext *context) {
    TlsCodec *tls = mem_zalloc(sizeof *tls);
    tls->codec.ops = &OPS;
    tls->codec.is_opening = true;
    tls->context = tls_context_ref(context);
    tls->ssl = SSL_new(context->ssl);
    BIO *bio = BIO_new(bio_method);
    ASSERT(tls->ssl != NULL);
    ASSERT(bio != NULL);
    BIO_set_data(bio, tls);
    BIO_set_init(bio, 1);
    SSL_set_bio(tls->ssl, bio, bio);
    (void)SSL_set_app_data(tls->ssl, tls);
    return tls;
}

ConnCodec *tls_codec_accept(TlsContext *context, bool takes_plain) {
    TlsCodec *tls = codec_new(context);
    SSL_set_accept_state(tls->ssl);
    SSL_set_verify(tls->ssl,
                   context->verifies ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT
                                     : SSL_VERIFY_NONE,
                   NULL);
    tls->takes_plain = takes_plain;
    return &tls->codec;
}

bool tls_host_is_address(Slice host) {
    char *text = slice_to_text(host);
    unsigned char address[16];
    bool is_address =
        inet_pton(AF_INET, text, address) == 1 || inet_pton(AF_INET6, text, address) == 1;
    mem_free(text);
    return is_address;
}

/* SNI has neither addresses nor a last dot. */
static void set_server_name(SSL *ssl, Slice host) {
    host.len -= slice_ends_with(host, LIT("."));
    if (host.len == 0 || tls_host_is_address(host))
        return;
    char *name = slice_to_text(host);
    (void)SSL_set_tlsext_host_name(ssl, name);
    mem_free(name);
}

ConnCodec *tls_codec_connect(TlsContext *context, Slice host) {
    TlsCodec *tls = codec_new(context);
    SSL_set_connect_state(tls->ssl);
    buf_append(&tls->hosts, host);
    set_server_name(tls->ssl, host);
    SSL_set_verify(tls->ssl, context->is_insecure ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
    Status status = shake_hands(tls); /* only writes the ClientHello */
    ASSERT(status == OK);
    return &tls->codec;
}

void tls_codec_allow_host(ConnCodec *codec, Slice host) {
    buf_append_char(&of(codec)->hosts, 0);
    buf_append(&of(codec)->hosts, host);
}

/* ---- what is known ---- */

static const TlsCodec *find(const ConnCodec *codec) {
    while (codec && codec->ops != &OPS)
        codec = codec->under;
    return codec ? of((ConnCodec *)(uintptr_t)codec) : NULL;
}

bool tls_codec_is_untouched(const ConnCodec *codec) {
    const TlsCodec *tls = find(codec);
    return tls && !tls->is_touched;
}

bool tls_session(const ConnCodec *codec, TlsSession *out) {
    const TlsCodec *tls = find(codec);
    if (tls == NULL || tls->codec.is_opening || tls->is_plain)
        return false;
    int version = SSL_version(tls->ssl);
    const SSL_CIPHER *cipher = SSL_get_current_cipher(tls->ssl);
    out->version = version == TLS1_3_VERSION ? "1.3" : version == TLS1_2_VERSION ? "1.2" : "";
    out->cipher_suite = cipher ? SSL_CIPHER_standard_name(cipher) : "";
    return true;
}

X509 *tls_peer(const ConnCodec *codec) {
    const TlsCodec *tls = find(codec);
    return tls && !tls->codec.is_opening ? SSL_get0_peer_certificate(tls->ssl) : NULL;
}

static void tell_cert(X509 *cert, void (*each)(void *cookie, const TlsPeerCert *cert),
                      void *cookie) {
    TlsPeerCert one;
    Buf subject = {0};
    tls_write_subject(cert, &subject);
    one.subject = buf_slice(&subject);
    tls_hash_key(cert, one.key_sha256);
    tls_hash_cert(cert, one.cert_sha256);
    each(cookie, &one);
    buf_done(&subject);
}

void tls_each_peer_cert(const ConnCodec *codec, void (*each)(void *cookie, const TlsPeerCert *cert),
                        void *cookie) {
    X509 *own = tls_peer(codec);
    if (own == NULL)
        return;
    tell_cert(own, each, cookie);
    STACK_OF(X509) *chain = SSL_get_peer_cert_chain(find(codec)->ssl);
    for (int i = 0; i < sk_X509_num(chain); i++)
        if (X509_cmp(sk_X509_value(chain, i), own) != 0) /* a client has its own in it */
            tell_cert(sk_X509_value(chain, i), each, cookie);
}

static Slice pem_of(X509 *cert, Arena *arena) {
    BIO *text = BIO_new(BIO_s_mem());
    char *bytes = NULL;
    (void)PEM_write_bio_X509(text, cert);
    long len = BIO_get_mem_data(text, &bytes);
    Slice pem = arena_copy(arena, slice_from(bytes, (size_t)len));
    BIO_free(text);
    return pem;
}

size_t tls_verified_chain(const ConnCodec *codec, Arena *arena, Slice **out_chain) {
    X509 *own = tls_peer(codec);
    if (own == NULL || SSL_get_verify_result(find(codec)->ssl) != X509_V_OK)
        return 0;
    STACK_OF(X509) *chain = tls_ticket_chain(find(codec)->ssl);
    const int count = sk_X509_num(chain);
    *out_chain = arena_alloc(arena, (size_t)count * sizeof(Slice));
    for (int i = 0; i < count; i++)
        (*out_chain)[i] = pem_of(sk_X509_value(chain, i), arena);
    sk_X509_pop_free(chain, X509_free);
    return (size_t)count;
}
