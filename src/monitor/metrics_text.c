#include "monitor/metrics_text.h"

#include "base/utf8.h"

void metric_family(Buf *out, const char *name, MetricType type, const char *help) {
    static const char *const types[] = {"gauge", "counter", "histogram", "untyped"};
    buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, types[type]);
}

void metric_label(Buf *labels, const char *name, Slice value) {
    if (value.len == 0)
        return;
    buf_printf(labels, "%s%s=\"", labels->len ? "," : "", name);
    while (value.len) {
        uint32_t rune = 0;
        const size_t len = utf8_cut_rune(value, &rune);
        const char c = value.ptr[0];
        if (len == 0 || c == '\0')
            buf_printf(labels, "\\\\x%02x", (unsigned char)c);
        else if (c == '\n')
            buf_append_lit(labels, "\\n");
        else if (c == '"' || c == '\\')
            buf_printf(labels, "\\%c", c);
        else
            buf_append(labels, slice_first(value, len));
        value = slice_from_at(value, len ? len : 1);
    }
    buf_append_char(labels, '"');
}

static void begin(Buf *out, const char *name, Slice labels) {
    buf_append(out, slice_of_text(name));
    if (labels.len) {
        buf_append_char(out, '{');
        buf_append(out, labels);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ' ');
}

void metric_u64(Buf *out, const char *name, Slice labels, uint64_t value) {
    begin(out, name, labels);
    buf_append_u64(out, value);
    buf_append_char(out, '\n');
}

void metric_i64(Buf *out, const char *name, Slice labels, int64_t value) {
    begin(out, name, labels);
    buf_append_i64(out, value);
    buf_append_char(out, '\n');
}

void metric_double(Buf *out, const char *name, Slice labels, double value) {
    begin(out, name, labels);
    buf_printf(out, "%.15g\n", value);
}

void metrics_rename(Buf *out, Slice text, const Slice *prefixes, size_t count, Slice prefix) {
    static const Slice before[] = {LIT("# HELP "), LIT("# TYPE ")};
    for (Slice line; slice_cut(&text, '\n', &line) && (line.len || text.len);) {
        for (size_t i = 0; i < 2; i++) {
            if (!slice_starts_with(line, before[i]))
                continue;
            buf_append(out, before[i]);
            line = slice_from_at(line, before[i].len);
        }
        for (size_t i = 0; i < count; i++) {
            if (!slice_starts_with(line, prefixes[i]))
                continue;
            buf_append(out, prefix);
            line = slice_from_at(line, prefixes[i].len);
            break;
        }
        buf_append(out, line);
        buf_append_char(out, '\n');
    }
}

void metric_one(Buf *out, const char *name, MetricType type, const char *help, Slice labels,
                uint64_t value) {
    metric_family(out, name, type, help);
    metric_u64(out, name, labels, value);
}
