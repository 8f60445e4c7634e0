#include "proto/trace_context.h"

#include "proto/headers.h"
#include "proto/json.h"

/* "<version>-<trace>-<parent>-<flags>", of which the last bit says that it is sampled. Only the
 * form is looked at, as nats-server does: flags are a signed byte in two characters. */
bool trace_context_is_parent_sampled(Slice value) {
    Slice field;
    int64_t flags = 0;
    unsigned fields = 0;
    while (slice_cut(&value, '-', &field))
        fields++;
    if (fields != 4 || field.len != 2)
        return false;
    for (size_t i = 0; i < 2; i++) {
        char c = field.ptr[i];
        if (i == 0 && c == '+')
            continue;
        if (c >= '0' && c <= '9')
            flags = flags * 16 + (c - '0');
        else if ((c | 0x20) >= 'a' && (c | 0x20) <= 'f')
            flags = flags * 16 + ((c | 0x20) - 'a' + 10);
        else
            return false;
    }
    return flags <= INT8_MAX && (flags & 1);
}

static bool get(Slice headers, Slice wanted, Slice *out_value) {
    Slice name;
    for (size_t at = 0; header_next(headers, &at, &name, out_value);)
        if (slice_equal_ignoring_case(name, wanted))
            return true;
    return false;
}

/* "<trace>:<span>:<parent>:<flags>", one or two hexadecimal digits of which the last bit counts. */
static bool is_jaeger_sampled(Slice value) {
    static const Slice odd = LIT("13579bdfBDF");
    Slice field = {0};
    unsigned fields = 0;
    while (slice_cut(&value, ':', &field))
        fields++;
    return fields == 4 && (field.len == 1 || field.len == 2) &&
           slice_find(odd, field.ptr[field.len - 1]) < odd.len;
}

/* "0", or "<trace>-<span>[-<sampled>[-<parent>]]". What leaves it open is sampled. */
static bool is_b3_sampled(Slice value) {
    Slice field = {0};
    unsigned fields = 0;
    while (fields < 3 && slice_cut(&value, '-', &field))
        fields++;
    return fields == 2 || !slice_equal(field, LIT("0"));
}

/* The names of the headers that belong to the context; one that ends with "-" is a prefix. NULL: it
 * is not sampled. */
static const char *sampled_names(Slice headers) {
    static const char zipkin[] = "X-B3-Sampled X-B3-TraceId X-B3-ParentSpanId X-B3-SpanId";
    Slice value;
    if (get(headers, LIT("Uber-Trace-Id"), &value))
        return is_jaeger_sampled(value) ? "Uber-Trace-Id Uberctx-" : NULL;
    if (get(headers, LIT("X-B3-Sampled"), &value) &&
        (slice_equal(value, LIT("0")) || slice_equal(value, LIT("1"))))
        return value.ptr[0] == '1' ? zipkin : NULL;
    if (get(headers, LIT("X-B3-TraceId"), &value))
        return zipkin;
    if (get(headers, LIT("B3"), &value))
        return is_b3_sampled(value) ? "B3" : NULL;
    if (get(headers, LIT("Traceparent"), &value) && trace_context_is_parent_sampled(value))
        return "Traceparent Tracestate";
    return NULL;
}

static bool is_among(Slice name, Slice names) {
    Slice one;
    while (slice_cut(&names, ' ', &one))
        if (slice_equal_ignoring_case(
                slice_ends_with(one, LIT("-")) ? slice_first(name, one.len) : name, one))
            return true;
    return false;
}

/* As HTTP writes it: "X-B3-Traceid". */
static void write_name(Buf *out, Slice name) {
    Buf text = {0};
    for (size_t i = 0; i < name.len; i++) {
        char c = name.ptr[i];
        if ((c | 0x20) >= 'a' && (c | 0x20) <= 'z')
            c = (char)(i == 0 || name.ptr[i - 1] == '-' ? c & ~0x20 : c | 0x20);
        buf_append_char(&text, c);
    }
    json_write_string(out, buf_slice(&text));
    buf_done(&text);
}

bool trace_context_write_sampled(Buf *out, Slice headers) {
    const char *names = sampled_names(headers);
    Slice name, value, before = {0};
    if (names == NULL)
        return false;
    for (size_t at = 0; header_next(headers, &at, &name, &value);) {
        if (!is_among(name, slice_of_text(names)))
            continue;
        if (slice_equal_ignoring_case(name, before)) {
            buf_append_char(out, ',');
        } else {
            buf_append(out, before.len ? LIT("],") : LIT("{"));
            write_name(out, name);
            buf_append_lit(out, ":[");
        }
        json_write_string(out, value);
        before = name;
    }
    buf_append_lit(out, "]}");
    return true;
}
