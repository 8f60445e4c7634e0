#include "admin/key_redis_url.h"

#include <ctype.h>
#include <string.h>

#include "proto/url.h"

enum { SERVER_ID_BYTES = 128, URL_BYTES = 1024 };

static void write_escaped(Buf *out, const char *text) {
    for (; *text; text++) {
        if (isalnum((unsigned char)*text) || strchr("-._~", *text))
            buf_append_char(out, *text);
        else
            buf_printf(out, "%%%02X", (unsigned char)*text);
    }
}

/* A server that listens on all addresses may not know a name of its own. */
static void write_address(Buf *out, Side *side, const json_t *redis) {
    const unsigned port = (unsigned)number_of(redis, "advertised_port");
    const Slice host = slice_of_text(text_of(redis, "advertised_host"));
    char url[URL_BYTES] = "";

    if (host.len)
        return url_write_address(out, host, port);
    (void)natsConnection_GetConnectedUrl(side->connection, url, sizeof url);
    const char *login_end = strrchr(url, '@'), *scheme_end = strstr(url, "://");
    const char *start = login_end ? login_end + 1 : scheme_end ? scheme_end + strlen("://") : url;
    const char *end = strrchr(start, ':');
    buf_printf(out, "%.*s:%u", (int)(end ? (size_t)(end - start) : strlen(start)), start, port);
}

static void warn(json_t *key, const char *why) {
    if (!json_is_array(json_object_get(key, "warnings")))
        json_object_set_new(key, "warnings", json_array());
    json_array_append_new(json_object_get(key, "warnings"),
                          json_sprintf("There is no REDIS_URL, as %s. The Redis login is NATS_USER "
                                       "and NATS_PASSWORD.",
                                       why));
}

void key_add_redis_url(Side *side, json_t *key) {
    char id[SERVER_ID_BYTES] = "";
    Buf text = {0};

    if (json_array_size(json_object_get(key, "redis")) == 0)
        return;
    (void)natsConnection_GetConnectedServerId(side->connection, id, sizeof id);
    buf_printf(&text, "$SYS.REQ.SERVER.%s.VARZ", id);
    json_auto_t *varz = side_probe(side, buf_text(&text));
    const json_t *redis = json_object_get(json_object_get(varz, "data"), "redis");
    if (redis) {
        buf_clear(&text);
        buf_printf(&text, "redis%s://",
                   json_is_true(json_object_get(redis, "tls_required")) ? "s" : "");
        write_escaped(&text, text_of(key, "access_key"));
        buf_append_char(&text, ':');
        write_escaped(&text, text_of(key, "secret_key"));
        buf_append_char(&text, '@');
        write_address(&text, side, redis);
        json_object_set_new(key, "redis_url", json_string(buf_text(&text)));
    } else {
        warn(key, varz
                      ? "the server has no Redis port. `holdwater init --update --redis-port 6379` "
                        "or a redis block opens it"
                      : "the server does not answer VARZ");
    }
    buf_done(&text);
}
