/* watch_certificates: the server reloads when a file of a tls block has changed, since nobody sends
 * a signal to a container whose certificate is renewed. */
#include <string.h>

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/disk.h"
#include "server/server_private.h"

enum { CHECK_INTERVAL_S = 2, FILE_BYTES_MAX = 1024 * 1024 };

/* A file that cannot be read counts as empty, and the reload then says why. */
static uint64_t add_file(uint64_t sum, Slice name) {
    char *path = slice_to_text(name), *text;
    uint64_t both[] = {sum, 0};
    size_t len;

    if (name.len && disk_read_file(path, FILE_BYTES_MAX, &text, &len) == OK) {
        both[1] = hash_checksum(text, len);
        explicit_bzero(text, len);
        mem_free(text);
    }
    mem_free(path);
    return hash_checksum(both, sizeof both);
}

static uint64_t sum_files(const Options *options) {
    TlsSection section;
    uint64_t sum = 0;

    for (size_t i = 0; options_tls_at(options, i, &section); i++) {
        const TlsOptions *tls = section.tls;
        sum = add_file(sum, tls->ca_file);
        for (size_t k = 0; k < tls->pair_count; k++)
            sum = add_file(add_file(sum, tls->pairs[k].cert_file), tls->pairs[k].key_file);
    }
    return sum;
}

static void on_check(Timer *timer) {
    Server *server = CONTAINER_OF(timer, Server, renewal_check);
    const uint64_t before = server->tls_files_sum;

    timer_set(server->main, timer, clock_mono_ns() + (uint64_t)CHECK_INTERVAL_S * NS_PER_S);
    if (server->is_stopping)
        return;
    server->tls_files_sum = sum_files(server->options);
    if (server->tls_files_sum == before)
        return;
    LOG_INFO("Reloading:", "%s", "a certificate, key or CA file has changed");
    server_reload(server);
}

void server_watch_renewals(Server *server) {
    if (server->options->watches_certificates == timer_is_set(&server->renewal_check))
        return;
    if (!server->options->watches_certificates) {
        timer_cancel(server->main, &server->renewal_check);
        return;
    }
    server->tls_files_sum = sum_files(server->options);
    timer_init(&server->renewal_check, on_check);
    timer_set(server->main, &server->renewal_check,
              clock_mono_ns() + (uint64_t)CHECK_INTERVAL_S * NS_PER_S);
}
