#include "front/mqtt/scan.h"

#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/subject.h"

enum { BATCH_MESSAGES = 32 };

void scan_begin(Scan *scan, Job *job, const char *stream, Slice filter, OnAnswer *each,
                void *cookie) {
    scan_done(scan);
    *scan = (Scan){.job = job, .stream = stream, .each = each, .cookie = cookie};
    scan->has_pages = subject_has_wildcard(filter);
    buf_append(scan->has_pages ? &scan->filter : &scan->subjects, filter);
}

void scan_done(Scan *scan) {
    buf_done(&scan->filter);
    buf_done(&scan->subjects);
    scan->has_pages = false;
}

static void on_message(void *cookie, const Answer *answer) {
    Scan *scan = cookie;
    if (answer->code == CODE_NO_MESSAGE)
        return;
    if (answer->error.len)
        scan_done(scan);
    scan->each(scan->cookie, answer);
}

static void on_page(void *cookie, const Answer *answer) {
    Scan *scan = cookie;
    Slice key, count;

    buf_clear(&scan->subjects);
    scan->at = 0;
    if (slice_starts_with(answer->subjects, LIT("{")))
        for (size_t i = 0; json_next_member(answer->subjects, &i, &key, &count); scan->listed++) {
            buf_append(&scan->subjects, json_unescape(key, job_home(scan->job)->turn));
            buf_append_char(&scan->subjects, '\n');
        }
    scan->has_pages = scan->subjects.len > 0 && scan->listed < answer->total;
    if (answer->error.len)
        on_message(scan, answer);
}

static void list_page(Scan *scan) {
    Buf body = {0};
    buf_append_char(&body, '{');
    json_add_text(&body, "subjects_filter", buf_slice(&scan->filter));
    json_add_u64(&body, "offset", scan->listed);
    buf_append_char(&body, '}');
    job_call(scan->job, on_page, scan, buf_slice(&body), "STREAM.INFO.%s", scan->stream);
    buf_done(&body);
}

bool scan_next(Scan *scan) {
    unsigned count = 0;
    while (count < BATCH_MESSAGES && scan->at < scan->subjects.len) {
        Slice rest = slice_from_at(buf_slice(&scan->subjects), scan->at);
        Slice subject = slice_first(rest, slice_find(rest, '\n'));
        scan->at += subject.len + 1;
        if (subject_has_wildcard(subject)) /* as a filter it would load another subject's message */
            continue;
        job_load(scan->job, on_message, scan, scan->stream, subject);
        count++;
    }
    if (count == 0 && scan->has_pages)
        list_page(scan);
    return count > 0 || scan->has_pages;
}
