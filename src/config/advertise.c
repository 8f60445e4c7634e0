#include "config/advertise.h"

#include "proto/json.h"

static Status fail(Buf *error, Slice text, const char *why) {
    buf_printf(error, "address %.*s: %s", SLICE_ARG(text), why);
    return ERR_SYNTAX;
}

/* out_port: empty when there is none. */
static Status split(Slice text, Buf *error, Slice *out_host, Slice *out_port) {
    bool is_bracketed = text.len > 0 && text.ptr[0] == '[';
    size_t host_end = slice_find(text, is_bracketed ? ']' : ':');
    Slice rest = slice_from_at(text, host_end + is_bracketed);
    *out_host = slice_from_at(slice_first(text, host_end), is_bracketed);
    *out_port = slice_from_at(rest, 1);
    if (is_bracketed && host_end == text.len)
        return fail(error, text, "missing ']' in address");
    if (rest.len > 0 && rest.ptr[0] != ':')
        return fail(error, text, "missing port in address");
    if (slice_find(*out_port, ':') < out_port->len)
        return fail(error, text, "too many colons in address");
    return OK;
}

Status advertise_parse(Slice text, uint16_t port, Buf *out_error, Advertised *out) {
    Slice host, port_text;
    int64_t number = 0;
    Status status = split(text, out_error, &host, &port_text);
    if (status != OK)
        return status;
    port_text = slice_trim(port_text);
    if (port_text.len > 0 && slice_parse_i64(port_text, &number) != OK) {
        buf_append_lit(out_error, "strconv.Atoi: parsing ");
        json_go_quote(out_error, port_text);
        buf_append_lit(out_error, ": invalid syntax");
        return ERR_SYNTAX;
    }
    if (number < -1 || number > UINT16_MAX)
        return fail(out_error, text, "port is out of range");
    *out = (Advertised){slice_trim(host), number > 0 ? (uint16_t)number : port};
    return OK;
}
