#include "command/monitor_port.h"

#include "proto/url.h"

Slice host_to_dial(Slice host) {
    if (host.len == 0 || slice_equal(host, LIT("0.0.0.0")))
        return LIT("127.0.0.1");
    return slice_equal(host, LIT("::")) ? LIT("::1") : host;
}

Status monitor_port_write_url(const Options *options, Buf *out_url, Buf *out_error) {
    const int64_t port = options->https_port ? options->https_port : options->http_port;

    if (port <= 0) {
        buf_append_lit(out_error, "the server has no fixed monitoring port: start it with -m 8222");
        return ERR_NOT_FOUND;
    }
    buf_append(out_url, options->https_port ? LIT("https://") : LIT("http://"));
    url_write_address(out_url, host_to_dial(options->http_host), (unsigned)port);
    if (!slice_starts_with(options->http_base_path, LIT("/")))
        buf_append_char(out_url, '/');
    buf_append(out_url, options->http_base_path);
    return OK;
}

void monitor_port_add_path(Buf *url, const char *path) {
    while (slice_ends_with(buf_slice(url), LIT("/")))
        url->len--;
    buf_append(url, slice_of_text(path));
}
