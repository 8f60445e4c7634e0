#include "auth/hours.h"

#include "base/mem.h"
#include "io/disk.h"
#include "io/process.h"
#include "proto/time_zone.h"

enum { DAY_S = 24 * 60 * 60, ZONE_NAME_BYTES_MAX = 255, ZONE_FILE_BYTES_MAX = 256 * 1024 };

/* "Europe/Berlin": nothing that leaves the folder of zones. */
static bool is_zone_name(Slice name) {
    for (size_t i = 0; i < name.len; i++) {
        char c = name.ptr[i];
        bool is_word = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (!is_word && c != '_' && c != '-' && c != '+' && (c != '/' || i == 0))
            return false;
    }
    return name.len > 0 && name.len <= ZONE_NAME_BYTES_MAX;
}

/* The offset is the zone's from UTC. An empty name means the server's own zone, which TZ may
 * set. */
static Status read_offset(Slice name, int64_t now_s, int64_t *out_offset_s) {
    Buf path = {0};
    char *text = NULL;
    size_t len;
    TimeZone *zone = NULL;

    if (name.len == 0 || slice_equal(name, LIT("Local")) || slice_equal(name, LIT("UTC"))) {
        LocalTime local;
        process_local_time(now_s, slice_equal(name, LIT("UTC")), &local);
        *out_offset_s = local.utc_offset_s;
        return OK;
    }
    if (!is_zone_name(name))
        return ERR_SYNTAX;
    buf_printf(&path, "/usr/share/zoneinfo/%.*s", SLICE_ARG(name));
    Status status = disk_read_file(buf_text(&path), ZONE_FILE_BYTES_MAX, &text, &len);
    if (status == OK)
        status = time_zone_parse(slice_from(text, len), &zone);
    if (status == OK)
        *out_offset_s = time_zone_offset(zone, now_s);
    time_zone_free(zone);
    mem_free(text);
    buf_done(&path);
    return status;
}

Status hours_check(const UserGrant *grant, int64_t now_s, int64_t *out_left_s) {
    int64_t offset_s = 0;
    *out_left_s = INT64_MAX;
    if ((grant->hour_count || grant->time_zone.len) &&
        read_offset(grant->time_zone, now_s, &offset_s) != OK)
        return ERR_NOT_FOUND;
    if (grant->hour_count == 0)
        return OK;
    int64_t local = (now_s + offset_s) % DAY_S;
    int64_t left = -1;
    for (size_t i = 0; i < grant->hour_count; i++) {
        const ClaimHours *hours = &grant->hours[i];
        int64_t length =
            ((int64_t)hours->end_s - hours->start_s + DAY_S) % DAY_S; /* maybe over midnight */
        int64_t since = (local - hours->start_s + DAY_S) % DAY_S;
        if (since < length && length - since > left)
            left = length - since;
    }
    if (left < 0)
        return ERR_DENIED;
    *out_left_s = left;
    return OK;
}
