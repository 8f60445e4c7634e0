/* The S3 port. */
#include "base/log.h"
#include "io/process.h"
#include "object/object_memory.h"
#include "proto/url.h"
#include "server/server_private.h"

static void log_warning(const S3Options *options) {
    if (options->warning)
        LOG_WARNING(options->warning, "%s", "");
}

Status server_open_s3(Server *server) {
    const S3Options *options = &server->options->s3;
    char reason[128];
    Buf address = {0};

    /* Also without a port: this server may lead buckets for others. */
    object_memory_set_limit(process_heap_bytes_max());
    if (options->port == 0)
        return OK;
    Status status = s3_port_open(server->main, options, &server->s3);
    if (status != OK) {
        FATAL("Unable to listen for S3 requests:", "listen tcp %.*s:%lld: %s",
              SLICE_ARG(options->host), (long long)options->port,
              status == ERR_NOT_FOUND ? "no such host" : server_os_error(reason));
        return status;
    }
    server->varz.s3 = server->s3;
    server->varz.s3_port = listener_port(s3_port_listener(server->s3));
    url_write_address(&address, options->host, server->varz.s3_port);
    LOG_INFO("Listening for S3 requests on", "%s://%s", options->tls.is_set ? "https" : "http",
             buf_text(&address));
    buf_done(&address);
    log_warning(options);
    return OK;
}

void server_configure_s3(Server *server, const Reloaded *reloaded) {
    if (!server->s3)
        return;
    s3_port_configure(server->s3, &server->options->s3);
    log_warning(&server->options->s3);
}

void server_close_s3_listener(Server *server) {
    s3_port_stop_accepting(server->s3);
}
