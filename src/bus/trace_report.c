#include "bus/trace_report.h"

#include "base/mem.h"
#include "base/sort.h"
#include "base/vec.h"
#include "bus/bus_private.h"
#include "proto/gzip.h"
#include "proto/headers.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/s2.h"
#include "proto/subject.h"
#include "proto/trace_context.h"

static const Slice dest_name = LIT("Nats-Trace-Dest"), hop_name = LIT("Nats-Trace-Hop"),
                   disabled = LIT("trace disabled");

/* What the event may be packed with, by Accept-Encoding. */
typedef enum Encoding { ENCODING_NONE, ENCODING_GZIP, ENCODING_SNAPPY, ENCODING_OTHER } Encoding;

typedef struct TraceReport {
    Trace trace; /* first */
    Account *account;
    void (*write_server)(void *cookie, Buf *out);
    void *cookie;
    Encoding encoding;
    Slice dest; /* of text */
    Buf request;
    char text[]; /* dest, hop */
} TraceReport;

typedef struct Line {
    Slice name, value;
    size_t at;
} Line;

static int by_name(const void *a, const void *b) {
    const Line *x = a, *y = b;
    int order = slice_compare(x->name, y->name);
    return order ? order : (x->at > y->at) - (x->at < y->at);
}

static void write_headers(Buf *out, Slice block) {
    VEC(Line) lines = {0};
    Slice name, value;
    for (size_t at = 0; header_next(block, &at, &name, &value);)
        if (value.len)
            vec_push(&lines, ((Line){name, value, at}));
    sort_vec(&lines, by_name);
    buf_append_lit(out, "\"header\":{");
    for (size_t i = 0; i < lines.len; i++) {
        bool is_more = i && slice_equal(lines.at[i].name, lines.at[i - 1].name);
        if (is_more) {
            buf_append_char(out, ',');
        } else {
            buf_append(out, i ? LIT("],") : (Slice){0});
            json_write_string(out, lines.at[i].name);
            buf_append_lit(out, ":[");
        }
        json_write_string(out, lines.at[i].value);
    }
    buf_append(out, lines.len ? LIT("]},") : LIT("},"));
    vec_done(&lines);
}

static Encoding encoding_of(Slice headers) {
    static const struct {
        Slice word;
        Encoding encoding;
    } known[] = {{{"snappy", 6}, ENCODING_SNAPPY},
                 {{"s2", 2}, ENCODING_SNAPPY},
                 {{"gzip", 4}, ENCODING_GZIP}};
    Slice accepted;
    if (!header_get(headers, LIT("Accept-Encoding"), &accepted))
        return ENCODING_NONE;
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        for (size_t at = 0; at + known[i].word.len <= accepted.len; at++)
            if (slice_equal_ignoring_case(slice_from(accepted.ptr + at, known[i].word.len),
                                          known[i].word))
                return known[i].encoding;
    return ENCODING_OTHER;
}

static void pack(Encoding encoding, Slice plain, Buf *out) {
    if (encoding == ENCODING_GZIP) {
        gzip_write(out, plain);
        return;
    }
    if (encoding != ENCODING_SNAPPY) {
        buf_append(out, plain);
        return;
    }
    buf_append_lit(out, "\xff\x06\x00\x00sNaPpY"); /* what is written is Snappy, too */
    for (size_t at = 0; at < plain.len; at += S2_WRITE_BYTES_MAX)
        s2_write_chunk(out, slice_first(slice_from_at(plain, at), S2_WRITE_BYTES_MAX));
}

static void send(const TraceReport *report, Slice event) {
    static const Slice names[] = {[ENCODING_GZIP] = {"gzip", 4},
                                  [ENCODING_SNAPPY] = {"snappy", 6},
                                  [ENCODING_OTHER] = {"identity", 8}};
    Buf headers = {0}, packed = {0};
    if (report->encoding != ENCODING_NONE) {
        header_begin(&headers, (Slice){0});
        header_append(&headers, LIT("Content-Encoding"), names[report->encoding]);
        header_end(&headers);
    }
    pack(report->encoding, event, &packed);
    Message message = {
        .subject = report->dest, .headers = buf_slice(&headers), .payload = buf_slice(&packed)};
    (void)bus_publish(report->account, report->dest, &message, NULL);
    buf_done(&headers);
    buf_done(&packed);
}

static void tell(const TraceReport *report) {
    const Trace *trace = &report->trace;
    Buf out = {0};
    buf_append_lit(&out, "{\"server\":");
    report->write_server(report->cookie, &out);
    buf_append(&out, buf_slice(&report->request));
    if (trace->hops)
        json_add_u64(&out, "hops", trace->hops);
    buf_append_lit(&out, ",\"events\":[");
    buf_append(&out, slice_from_at(buf_slice(&trace->events), 1));
    buf_append_lit(&out, "]}");
    send(report, buf_slice(&out));
    buf_done(&out);
}

static void finish(Trace *trace) {
    TraceReport *report = CONTAINER_OF(trace, TraceReport, trace);
    if (!trace->is_silent)
        tell(report);
    buf_done(&report->request);
    buf_done(&trace->events);
    mem_free(report);
}

static bool is_yes(Slice value) {
    return slice_equal_ignoring_case(value, LIT("true")) || slice_equal(value, LIT("1")) ||
           slice_equal_ignoring_case(value, LIT("on"));
}

static bool has_sampled_parent(Slice headers) {
    Slice name, value;
    for (size_t at = 0; header_next(headers, &at, &name, &value);)
        if (name.len == 11 && slice_equal_ignoring_case(name, LIT("traceparent")) &&
            trace_context_is_parent_sampled(value))
            return true;
    return false;
}

/* Servers of earlier versions marked their traces so: a trace that says it is refused. */
static bool names_origin(Slice headers) {
    return header_get(headers, LIT("Nats-Trace-Origin-Account"), &(Slice){0});
}

static const char origin_fault[] =
    "Message tracing disabled because of header \"Nats-Trace-Origin-Account\"";

static TraceRequest request_by_dest(Slice headers, Slice dest) {
    Slice only = {0};
    if (slice_equal(dest, disabled))
        return (TraceRequest){0};
    const bool is_off = names_origin(headers);
    if (!is_off && subject_is_valid(dest) && subject_is_literal(dest))
        return (TraceRequest){.dest = dest};
    (void)header_get(headers, LIT("Nats-Trace-Only"), &only);
    return (TraceRequest){
        .is_off = is_off,
        .is_dropped = is_yes(only),
        .fault =
            is_off ? origin_fault
                   : "Message tracing disabled because \"Nats-Trace-Dest\" is no literal subject"};
}

TraceRequest trace_request_of(Account *account, Slice headers, bool is_first) {
    enum { PARENT_LINE_BYTES = 69 }; /* most header blocks are shorter, and need no second look */
    Slice dest;
    if (header_get(headers, dest_name, &dest))
        return request_by_dest(headers, dest);
    dest = account_trace_dest(account);
    if (headers.len > PARENT_LINE_BYTES && names_origin(headers) && has_sampled_parent(headers))
        return (TraceRequest){.is_off = true, .fault = origin_fault};
    if (dest.len == 0 || !has_sampled_parent(headers))
        return (TraceRequest){0};
    if (is_first && rand_below(&account->bus->home->rand, 100) >= account_trace_percent(account))
        return (TraceRequest){.is_off = true};
    return (TraceRequest){.dest = dest, .is_external = true};
}

static bool is_dest(Slice name, void *cookie) {
    (void)cookie;
    return slice_equal(name, dest_name);
}

Slice trace_switch_off(Slice headers, Arena *arena) {
    return trace_redirect(headers, disabled, arena);
}

Slice trace_redirect(Slice headers, Slice dest, Arena *arena) {
    Buf text = {0};
    header_copy_open(&text, headers, is_dest, NULL);
    header_append(&text, dest_name, dest);
    header_end(&text);
    Slice copy = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return copy;
}

/* From another server a message says how it has come here; from a client that means nothing. */
static Slice hop_of(const TracedMessage *message) {
    Slice hop = {0};
    if (message->from->ops->kind != PORT_CLIENT)
        (void)header_get(message->headers, hop_name, &hop);
    return hop;
}

Trace *trace_report_new(const TracedMessage *message, const TraceRequest *trace_request) {
    Slice only = {0}, dest = trace_request->dest, hop = hop_of(message);
    if (!trace_request->is_external)
        (void)header_get(message->headers, LIT("Nats-Trace-Only"), &only);
    TraceReport *report = mem_zalloc(sizeof *report + dest.len + hop.len);
    trace_init(&report->trace, message->from->home, is_yes(only), finish);
    report->account = message->account;
    report->trace.account = account_index(message->account);
    report->write_server = message->write_server;
    report->cookie = message->cookie;
    report->encoding = encoding_of(message->headers);
    memcpy(report->text, dest.ptr, dest.len);
    report->dest = slice_from(report->text, dest.len);
    if (hop.len)
        memcpy(report->text + dest.len, hop.ptr, hop.len);
    report->trace.hop = slice_from(report->text + dest.len, hop.len);
    buf_append_lit(&report->request, ",\"request\":{");
    write_headers(&report->request, message->headers);
    buf_printf(&report->request, "\"msgsize\":%zu}", message->size);
    Buf *out = trace_event(&report->trace, "in");
    message->from->ops->describe(message->from, out);
    json_add_text(out, "acc", account_name(message->account));
    json_add_text(out, "subj", message->subject);
    json_add_text_unless_empty(out, "error", message->error);
    buf_append_char(out, '}');
    return &report->trace;
}
