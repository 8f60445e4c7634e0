#include "config/public_host.h"

#include "config/advertise.h"

Slice public_host(const Options *options, Slice listen_host, bool has_tls) {
    const bool is_with_clients = slice_equal(listen_host, options->host) ||
                                 slice_equal(listen_host, LIT("0.0.0.0")) ||
                                 slice_equal(listen_host, LIT("::"));
    Advertised advertised;
    Buf error = {0};

    if (options->client_advertise.len == 0 || !(has_tls || is_with_clients))
        return listen_host;
    const Status status = advertise_parse(options->client_advertise, 0, &error, &advertised);
    buf_done(&error);
    return status == OK && advertised.host.len ? advertised.host : listen_host;
}
