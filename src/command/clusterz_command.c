#include "command/clusterz_command.h"

#include <openssl/pem.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "command/monitor_port.h"
#include "config/command_line.h"
#include "http_client/http_client.h"
#include "io/clock.h"
#include "proto/json.h"
#include "tls/tls_codec.h"
#include "tls/tls_names.h"

enum { EXIT_NO_ANSWER = 1, EXIT_NO_USE = 2 };
enum { WAIT_S = 10, ANSWER_BYTES_MAX = 64 * 1024 * 1024, KEY_HASH_BYTES = 65 };

/* The certificate rarely names the loopback address, and any user of the host may listen on the
 * port of a server that is down. So the token goes only to one who has the key of a configured
 * certificate. */
static Status pin_certificates(const TlsOptions *of_server, Buf *out_error, TlsContext **out_tls) {
    Arena *arena = arena_new_small();
    Slice *pins = arena_alloc(arena, (of_server->pair_count + 1) * sizeof *pins);
    size_t count = 0;

    for (size_t i = 0; i < of_server->pair_count; i++) {
        BIO *file = BIO_new_file(arena_copy(arena, of_server->pairs[i].cert_file).ptr, "r");
        X509 *certificate = file ? PEM_read_bio_X509(file, NULL, NULL, NULL) : NULL;
        char hash[KEY_HASH_BYTES];
        if (certificate) {
            tls_hash_key(certificate, hash);
            pins[count++] = arena_copy(arena, slice_of_text(hash));
        }
        X509_free(certificate);
        BIO_free(file);
    }
    const TlsOptions options = {
        .is_set = true, .is_insecure = true, .pinned = pins, .pinned_count = count};
    if (count == 0)
        buf_append_lit(out_error, "the certificate of the tls block cannot be read");
    const Status status = count ? tls_context_new(&options, out_error, out_tls) : ERR_NOT_FOUND;
    arena_free(arena);
    return status;
}

/* Returns the exit code. */
static int fetch(const Options *options, Buf *out_page, Buf *out_error) {
    Buf url = {0}, header = {0};
    TlsContext *tls = NULL;
    int code = EXIT_NO_USE;

    if (monitor_port_write_url(options, &url, out_error) == OK &&
        (!options->https_port || pin_certificates(&options->tls, out_error, &tls) == OK)) {
        monitor_port_add_path(&url, "/clusterz?details=true&limit=10000");
        buf_printf(&header, "Authorization: Bearer %.*s", SLICE_ARG(options->monitor_token));
        const HttpFetch request = {.url = buf_text(&url),
                                   .tls = tls,
                                   .header = options->monitor_token.len ? buf_text(&header) : NULL,
                                   .bytes_max = ANSWER_BYTES_MAX,
                                   .deadline_ns = clock_mono_ns() + (uint64_t)WAIT_S * NS_PER_S};
        code = http_fetch(&request, out_page, out_error) == OK ? 0 : EXIT_NO_ANSWER;
    }
    if (strstr(buf_text(out_error), TLS_NOT_PINNED) || strstr(buf_text(out_error), "status 401"))
        buf_append_lit(out_error, ". The server there has another certificate or token than this "
                                  "file. If you have changed them, reload it");
    tls_context_unref(tls);
    buf_done(&url);
    buf_done(&header);
    return code;
}

int clusterz_command_run(const Arguments *arguments) {
    const CommandLine line = {.config_file = slice_of_text(arguments->words.at[0])};
    Buf page = {0}, error = {0}, warnings = {0}, name = {0};
    Options *options = NULL;

    (void)signal(SIGPIPE, SIG_IGN);
    const int code = options_load(&line, NULL, &error, &warnings, &options) == OK
                         ? fetch(options, &page, &error)
                         : EXIT_NO_USE;
    if (code == 0) {
        json_write_string(&name, options->server_name);
        (void)printf("{\"server\":{\"name\":%s},\"data\":%s}\n", buf_text(&name), buf_text(&page));
    } else {
        (void)fputs(buf_text(&error), stdout);
    }
    options_free(options);
    buf_done(&page);
    buf_done(&error);
    buf_done(&warnings);
    buf_done(&name);
    return code;
}
