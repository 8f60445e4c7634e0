#include "front/http/http_head.h"

#include <time.h>

#include "io/clock.h"

const char *http_reason(unsigned status) {
    switch (status) {
    case 200:
        return "OK";
    case 201:
        return "Created";
    case 204:
        return "No Content";
    case 206:
        return "Partial Content";
    case 303:
        return "See Other";
    case 304:
        return "Not Modified";
    case 307:
        return "Temporary Redirect";
    case 400:
        return "Bad Request";
    case 401:
        return "Unauthorized";
    case 403:
        return "Forbidden";
    case 404:
        return "Not Found";
    case 405:
        return "Method Not Allowed";
    case 409:
        return "Conflict";
    case 411:
        return "Length Required";
    case 412:
        return "Precondition Failed";
    case 414:
        return "URI Too Long";
    case 416:
        return "Range Not Satisfiable";
    case 500:
        return "Internal Server Error";
    case 501:
        return "Not Implemented";
    case 503:
        return "Service Unavailable";
    case 507:
        return "Insufficient Storage";
    default:
        return "Unknown";
    }
}

void http_head_write(Buf *out, unsigned status, const char *type, Slice headers, size_t body_len,
                     bool keeps_alive) {
    char date[64];
    time_t now = (time_t)(clock_wall_ns() / NS_PER_S);
    struct tm tm;
    (void)gmtime_r(&now, &tm);
    (void)strftime(date, sizeof date, "%a, %d %b %Y %H:%M:%S GMT", &tm);
    buf_printf(out, "HTTP/1.1 %u %s\r\n", status, http_reason(status));
    buf_append(out, headers);
    buf_printf(out, "Content-Type: %s\r\nDate: %s\r\nContent-Length: %zu\r\n%s\r\n", type, date,
               body_len, keeps_alive ? "" : "Connection: close\r\n");
}
