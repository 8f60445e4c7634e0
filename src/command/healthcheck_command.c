#include "command/healthcheck_command.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "command/monitor_port.h"
#include "command/own_server.h"
#include "config/command_line.h"
#include "config/options.h"
#include "http_client/http_client.h"
#include "io/clock.h"

enum { WAIT_S = 8, ANSWER_BYTES_MAX = 1024 * 1024 };

/* argv: as for a server. */
static Status find_by_options(int argc, char **argv, Buf *out_url, Buf *out_error) {
    Options *options = NULL;
    Buf warnings = {0};
    CommandLine line;

    Status status = command_line_parse(argc, argv, out_error, &line);
    if (status == OK)
        status = options_load(&line, NULL, out_error, &warnings, &options);
    if (status == OK)
        status = monitor_port_write_url(options, out_url, out_error);
    options_free(options);
    command_line_done(&line);
    buf_done(&warnings);
    return status;
}

static Status find_by_arguments(const Arguments *arguments, Buf *out_url, Buf *out_error) {
    char program[] = "holdwater";
    VEC(char *) argv = {0};

    vec_push(&argv, program);
    for (size_t i = 0; i < arguments->words.len; i++)
        vec_push(&argv, arguments->words.at[i]);
    const Status status = find_by_options((int)argv.len, argv.at, out_url, out_error);
    vec_done(&argv);
    return status;
}

/* out_url stays empty if there is no such server. */
static Status find_own(Buf *out_url, Buf *out_error) {
    OwnServer own = own_server_find();
    const Status status =
        own.words.len ? find_by_options((int)own.words.len, own.words.at, out_url, out_error) : OK;

    own_server_done(&own);
    return status;
}

/* Without the token, an answer has no reason. Only the own server's address gets it. */
static void write_login(Slice url, Buf *out_header) {
    OwnServer own = own_server_find();
    Options *options = NULL;
    Buf own_url = {0}, ignored = {0};
    CommandLine line;

    if (own.words.len) {
        if (command_line_parse((int)own.words.len, own.words.at, &ignored, &line) == OK &&
            options_load(&line, NULL, &ignored, &ignored, &options) == OK &&
            options->monitor_token.len &&
            monitor_port_write_url(options, &own_url, &ignored) == OK &&
            slice_starts_with(url, buf_slice(&own_url)))
            buf_printf(out_header, "Authorization: Bearer %.*s", SLICE_ARG(options->monitor_token));
        options_free(options);
        command_line_done(&line);
    }
    buf_done(&own_url);
    buf_done(&ignored);
    own_server_done(&own);
}

/* The answer of a probe that fails has its reason. */
static void add_reason(Slice answer, Buf *out_error) {
    if (!slice_starts_with(answer, LIT("{\"status\":")))
        return;
    buf_append_lit(out_error, ": ");
    buf_append(out_error, answer);
}

/* The certificate is not checked, since it rarely names the loopback address. */
static Status ask(Buf *url, Buf *out_answer, Buf *out_error) {
    TlsContext *tls = NULL;
    Buf login = {0};

    if (!strstr(buf_text(url), "/healthz"))
        monitor_port_add_path(url, "/healthz?js-server-only=true");
    write_login(buf_slice(url), &login);
    Status status = OK;
    if (slice_starts_with(buf_slice(url), LIT("https:")))
        status =
            tls_context_new(&(TlsOptions){.is_set = true, .is_insecure = true}, out_error, &tls);
    const HttpFetch request = {.url = buf_text(url),
                               .tls = tls,
                               .header = login.len ? buf_text(&login) : NULL,
                               .keeps_error_body = true,
                               .bytes_max = ANSWER_BYTES_MAX,
                               .deadline_ns = clock_mono_ns() + (uint64_t)WAIT_S * NS_PER_S};
    if (status == OK)
        status = http_fetch(&request, out_answer, out_error);
    tls_context_unref(tls);
    buf_done(&login);
    if (status != OK)
        add_reason(buf_slice(out_answer), out_error);
    if (status != OK || slice_starts_with(buf_slice(out_answer), LIT("{\"status\":\"ok\"")))
        return status;
    buf_append_lit(out_error, "the answer is not that of a monitoring port");
    return ERR_SYNTAX;
}

/* Not every user may read the package's configuration, and it may need the service's variables. */
static Status ask_this_host(Buf *out_answer, Buf *out_error) {
    char program[] = "holdwater", flag[] = "-c", file[] = "/etc/holdwater/holdwater.conf";
    Buf url = {0}, ignored = {0};
    const bool is_configured =
        find_by_options(3, (char *[]){program, flag, file}, &url, &ignored) == OK;

    if (!is_configured)
        buf_append_lit(&url, "http://127.0.0.1:8222");
    Status status = ask(&url, out_answer, out_error);
    if (status != OK && !is_configured) {
        buf_clear(&url);
        buf_clear(out_answer);
        buf_append_lit(&url, "https://127.0.0.1:8222");
        buf_append_lit(out_error, "; ");
        status = ask(&url, out_answer, out_error);
    }
    buf_done(&url);
    buf_done(&ignored);
    return status;
}

int healthcheck_command_run(const Arguments *arguments) {
    Buf url = {0}, answer = {0}, error = {0};
    Status status = OK;

    (void)signal(SIGPIPE, SIG_IGN);
    if (arguments->words.len == 0)
        status = find_own(&url, &error);
    else if (arguments->words.len == 1 && arguments->words.at[0][0] != '-')
        buf_append(&url, slice_of_text(arguments->words.at[0]));
    else
        status = find_by_arguments(arguments, &url, &error);
    if (status == OK)
        status = url.len || arguments->words.len ? ask(&url, &answer, &error)
                                                 : ask_this_host(&answer, &error);
    if (status == OK)
        (void)printf("%.*s\n", SLICE_ARG(slice_trim(buf_slice(&answer))));
    else
        (void)fprintf(stderr, "holdwater: healthcheck: %.*s\n",
                      SLICE_ARG(slice_trim(buf_slice(&error))));
    buf_done(&url);
    buf_done(&answer);
    buf_done(&error);
    return status != OK;
}
