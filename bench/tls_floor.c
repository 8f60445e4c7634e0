/* The least that a TLS server with OpenSSL can do, for tls.py: one thread serves one client at a
 * time until its first PONG. tls_floor CERT KEY connect|idle prints its port. */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

static SSL_CTX *new_context(const char *cert, const char *key) {
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    (void)SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN | SSL_MODE_RELEASE_BUFFERS);
    (void)SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE);
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_num_tickets(context, 0);
    (void)SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
    SSL_CTX_set_read_ahead(context, 1);
    if (SSL_CTX_use_certificate_chain_file(context, cert) != 1 ||
        SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) != 1)
        exit(1);
    return context;
}

static int open_listener(void) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    if (setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
        bind(listener, (struct sockaddr *)&address, len) != 0 || listen(listener, 16) != 0 ||
        getsockname(listener, (struct sockaddr *)&address, &len) != 0)
        exit(1);
    printf("%d\n", ntohs(address.sin_port));
    (void)fflush(stdout);
    return listener;
}

static void serve(SSL_CTX *context, int fd, bool is_kept) {
    char input[4096];
    SSL *ssl = SSL_new(context);
    if (write(fd, "INFO {}\r\n", 9) != 9 || SSL_set_fd(ssl, fd) != 1 || SSL_accept(ssl) != 1 ||
        SSL_read(ssl, input, sizeof input) <= 0 || SSL_write(ssl, "PONG\r\n", 6) != 6)
        exit(1);
    if (is_kept)
        return;
    (void)SSL_read(ssl, input, sizeof input); /* until the client closes */
    (void)SSL_shutdown(ssl);
    SSL_free(ssl);
    (void)close(fd);
}

int main(int count, char **words) {
    if (count != 4)
        return 2;
    (void)signal(SIGPIPE, SIG_IGN);
    SSL_CTX *context = new_context(words[1], words[2]);
    const int listener = open_listener();
    for (int fd; (fd = accept(listener, NULL, NULL)) >= 0;)
        serve(context, fd, strcmp(words[3], "idle") == 0);
    return 1;
}
