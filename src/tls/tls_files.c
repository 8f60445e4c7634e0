/* Certificates and keys, as people have them in files: PEM with any line ends, with a byte order
 * mark, in UTF-16, with text around; or DER. */
#include <errno.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/pem.h>

#include "base/mem.h"
#include "io/disk.h"
#include "tls/tls_context_private.h"

enum { FILE_BYTES_MAX = 16 * 1024 * 1024 };

typedef struct PemFile {
    char *path;
    char *text;
    size_t len;
    BIO *bio;
} PemFile;

static void pem_close(PemFile *file) {
    BIO_free(file->bio);
    if (file->text)
        OPENSSL_cleanse(file->text, file->len);
    mem_free(file->text);
    mem_free(file->path);
}

static Status fail(Buf *error, const PemFile *file, const char *why) {
    buf_printf(error, "%s: %s", file->path, why);
    return ERR_SYNTAX;
}

/* UTF-16, which Windows calls "Unicode". */
static void narrow(PemFile *file) {
    const bool is_big_endian = file->text[0] == '\xFE';
    size_t at = 0;
    for (size_t i = 2; i + 1 < file->len; i += 2)
        file->text[at++] = file->text[i + is_big_endian];
    OPENSSL_cleanse(file->text + at, file->len - at);
    file->len = at;
}

static bool is_der(const PemFile *file) {
    return file->text[0] == 0x30 &&
           slice_find_slice(slice_from(file->text, file->len), LIT("-----BEGIN ")) == file->len;
}

/* OpenSSL knows no line that ends with CR alone. */
static void end_lines(PemFile *file) {
    for (size_t i = 0; i < file->len; i++)
        if (file->text[i] == '\r' && (i + 1 == file->len || file->text[i + 1] != '\n'))
            file->text[i] = '\n';
}

static Status pem_open(Slice path, Buf *error, PemFile *file) {
    *file = (PemFile){.path = slice_to_text(path)};
    Status status = disk_read_file(file->path, FILE_BYTES_MAX, &file->text, &file->len);
    if (status != OK) {
        char reason[128];
        const char *known = status == ERR_FULL ? "too large for a certificate or a key"
                                               : strerror_r(errno, reason, sizeof reason);
        buf_printf(error, "open %s: %c%s", file->path, known[0] | 0x20, known + 1);
        return status == ERR_FULL ? ERR_SYNTAX : ERR_NOT_FOUND;
    }
    if (file->len >= 2 &&
        (memcmp(file->text, "\xFF\xFE", 2) == 0 || memcmp(file->text, "\xFE\xFF", 2) == 0))
        narrow(file);
    size_t skip = file->len >= 3 && memcmp(file->text, "\xEF\xBB\xBF", 3) == 0 ? 3 : 0;
    if (file->len == skip)
        return fail(error, file, "the file is empty");
    if (!is_der(file))
        end_lines(file);
    file->bio = BIO_new_mem_buf(file->text + skip, (int)(file->len - skip));
    return OK;
}

static X509 *next_cert(PemFile *file) {
    if (is_der(file))
        return d2i_X509_bio(file->bio, NULL);
    return PEM_read_bio_X509(file->bio, NULL, NULL, NULL);
}

/* Whether the end was met; else the last certificate was damaged. */
static bool is_at_end(const PemFile *file) {
    unsigned long why = ERR_peek_last_error();
    ERR_clear_error();
    return is_der(file) || ERR_GET_REASON(why) == PEM_R_NO_START_LINE;
}

static Status read_certs(Slice path, Buf *error, X509 **out_first, STACK_OF(X509) * rest) {
    PemFile file;
    Status status = pem_open(path, error, &file);
    if (status == OK) {
        X509 *cert;
        *out_first = next_cert(&file);
        while (*out_first && (cert = next_cert(&file)))
            (void)sk_X509_push(rest, cert);
        if (!is_at_end(&file))
            status = fail(error, &file, "a certificate in it is damaged");
        else if (*out_first == NULL)
            status = fail(error, &file, "there is no certificate in it");
    }
    pem_close(&file);
    return status;
}

static int ask_password(char *to, int size, int is_writing, void *cookie) {
    (void)to;
    (void)size;
    (void)is_writing;
    *(bool *)cookie = true;
    return -1;
}

static Status read_key(Slice path, Buf *error, EVP_PKEY **out_key) {
    PemFile file;
    bool is_encrypted = false;
    Status status = pem_open(path, error, &file);
    if (status == OK) {
        *out_key = is_der(&file)
                       ? d2i_PrivateKey_bio(file.bio, NULL)
                       : PEM_read_bio_PrivateKey(file.bio, NULL, ask_password, &is_encrypted);
        if (*out_key == NULL)
            status = fail(error, &file,
                          is_encrypted ? "the key is encrypted: take its password away with "
                                         "\"openssl pkey -in FILE -out NEW\""
                                       : "there is no private key in it");
    }
    ERR_clear_error();
    pem_close(&file);
    return status;
}

Status tls_read_identity(const TlsPair *pair, Buf *out_error, TlsIdentity *out) {
    *out = (TlsIdentity){.chain = sk_X509_new_null(), .file = slice_to_text(pair->cert_file)};
    Status status = read_certs(pair->cert_file, out_error, &out->cert, out->chain);
    if (status == OK)
        status = read_key(pair->key_file, out_error, &out->key);
    if (status == OK && X509_check_private_key(out->cert, out->key) != 1) {
        buf_printf(out_error,
                   "%.*s: private key does not match public key of the certificate in %s",
                   SLICE_ARG(pair->key_file), out->file);
        status = ERR_SYNTAX;
    }
    ERR_clear_error();
    return status;
}

void tls_identity_done(TlsIdentity *identity) {
    X509_free(identity->issuer);
    buf_done(&identity->staple);
    X509_free(identity->cert);
    EVP_PKEY_free(identity->key);
    sk_X509_pop_free(identity->chain, X509_free);
    mem_free(identity->file);
}

Status tls_read_authorities(Slice file, X509_STORE *store, Buf *out_error) {
    STACK_OF(X509) *all = sk_X509_new_null();
    X509 *first = NULL;
    Status status = read_certs(file, out_error, &first, all);
    if (first)
        (void)sk_X509_push(all, first);
    for (int i = 0; status == OK && i < sk_X509_num(all); i++)
        (void)X509_STORE_add_cert(store, sk_X509_value(all, i)); /* twice is harmless */
    sk_X509_pop_free(all, X509_free);
    ERR_clear_error();
    return status;
}
