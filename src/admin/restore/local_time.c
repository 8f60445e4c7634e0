#include "admin/restore/local_time.h"

#include <stdlib.h>
#include <time.h>

#include "io/clock.h"
#include "proto/timefmt.h"

enum { MINUTE_S = 60, HOUR_S = 60 * MINUTE_S, DAY_S = 24 * HOUR_S, DATE_LEN = 10 };

static struct tm local_parts(int64_t unix_s) {
    struct tm parts = {.tm_zone = ""};

    tzset();
    (void)localtime_r(&(time_t){unix_s}, &parts);
    return parts;
}

/* shown_ns: what the clocks showed, as if in UTC. The offset is that of a day before or after. */
static Status find_instant(int64_t shown_ns, Slice zone, int64_t *out_ns) {
    const int64_t shown_s = shown_ns / NS_PER_S;

    if (shown_s < DAY_S || shown_s > INT64_MAX / NS_PER_S - DAY_S)
        return ERR_SYNTAX;
    for (int64_t near_s = shown_s - DAY_S; near_s <= shown_s + DAY_S; near_s += DAY_S) {
        const int64_t offset_s = local_parts(near_s).tm_gmtoff;
        const struct tm then = local_parts(shown_s - offset_s);
        if (then.tm_gmtoff == offset_s &&
            (!zone.len || slice_equal_ignoring_case(zone, slice_of_text(then.tm_zone)))) {
            *out_ns = shown_ns - offset_s * NS_PER_S;
            return OK;
        }
    }
    return ERR_RANGE;
}

Status local_time_parse(Slice text, int64_t *out_ns) {
    text = slice_trim(text);
    if (text.len <= DATE_LEN || (text.ptr[DATE_LEN] != ' ' && text.ptr[DATE_LEN] != 'T'))
        return ERR_SYNTAX;
    const Slice rest = slice_from_at(text, DATE_LEN + 1);
    const Slice clock = slice_first(rest, slice_find(rest, ' '));
    const Slice zone = slice_trim(slice_from_at(rest, clock.len));
    Buf plain = {0};
    int64_t time_ns;

    buf_printf(&plain, "%.*sT%.*s", DATE_LEN, text.ptr, SLICE_ARG(clock));
    Status status = zone.len ? ERR_SYNTAX : time_parse(buf_slice(&plain), out_ns);
    buf_append_char(&plain, 'Z');
    if (status != OK && time_parse(buf_slice(&plain), &time_ns) == OK) {
        if (slice_equal_ignoring_case(zone, LIT("UTC"))) {
            *out_ns = time_ns;
            status = OK;
        } else {
            status = find_instant(time_ns, zone, out_ns);
        }
    }
    buf_done(&plain);
    return status;
}

static void write_distance(Buf *out, int64_t ago_s) {
    static const struct {
        int64_t from_s, size_s;
        const char *name;
    } units[] = {{2ll * DAY_S, DAY_S, "day"},
                 {2ll * HOUR_S, HOUR_S, "hour"},
                 {MINUTE_S, MINUTE_S, "minute"},
                 {0, 1, "second"}};
    size_t at = 0;

    while (llabs(ago_s) < units[at].from_s)
        at++;
    const long long count = (llabs(ago_s) + units[at].size_s / 2) / units[at].size_s;
    buf_printf(out, "%s%lld %s%s%s", ago_s < 0 ? "in " : "", count, units[at].name,
               count == 1 ? "" : "s", ago_s < 0 ? "" : " ago");
}

void local_time_write(Buf *out, int64_t time_ns, int64_t now_ns) {
    const struct tm parts = local_parts(time_ns / NS_PER_S);
    char text[64] = "";

    (void)strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S %Z", &parts);
    time_write(out, time_ns);
    buf_printf(out, " (%s, ", text);
    write_distance(out, now_ns / NS_PER_S - time_ns / NS_PER_S);
    buf_append_char(out, ')');
}
