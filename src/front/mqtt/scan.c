#include "front/mqtt/scan.h"

#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/json_subject.h"
#include "proto/subject.h"
#include "stream/index/subject_order.h"

enum { BATCH_MESSAGES = 32, PAGE_MESSAGES = 256 };

void scan_begin(Scan *scan, Job *job, const char *stream, Slice filter, OnAnswer *each,
                void *cookie) {
    scan_done(scan);
    *scan = (Scan){.job = job, .stream = stream, .each = each, .cookie = cookie};
    scan->has_pages = subject_has_wildcard(filter);
    scan->pages_have_messages = scan->has_pages && requests_reach_own_stream(job->requests, stream);
    buf_append(scan->has_pages ? &scan->filter : &scan->subjects, filter);
}

void scan_done(Scan *scan) {
    buf_done(&scan->filter);
    buf_done(&scan->subjects);
    buf_done(&scan->last_key);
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

static void on_page_of_messages(void *cookie, const Answer *answer) {
    Scan *scan = cookie;
    Answer loaded;
    Slice key;

    /* Before 0.7.0, a page that ends with a subject that is no UTF-8 may lead back. */
    scan->has_pages = subject_order_compare(answer->last_key, buf_slice(&scan->last_key)) > 0;
    buf_clear(&scan->last_key);
    buf_append(&scan->last_key, answer->last_key);
    for (size_t i = 0; answer->keys.len && json_next_element(answer->keys, &i, &key);) {
        const bool is_whole = answer_parse_key(key, job_home(scan->job)->turn, &loaded);
        if (subject_has_wildcard(loaded.subject))
            continue;
        if (is_whole)
            scan->each(scan->cookie, &loaded);
        else /* the answer to this names the damage */
            job_load(scan->job, on_message, scan, scan->stream, loaded.subject);
    }
    if (answer->error.len)
        on_message(scan, answer);
}

static void load_page(Scan *scan) {
    Buf body = {0};
    buf_append_char(&body, '{');
    json_add_subject_unless_empty(&body, "filter", buf_slice(&scan->filter));
    json_add_subject_unless_empty(&body, "after", buf_slice(&scan->last_key));
    json_add_u64(&body, "limit", PAGE_MESSAGES);
    buf_append_lit(&body, ",\"values\":true,\"deleted\":true}");
    job_call(scan->job, on_page_of_messages, scan, buf_slice(&body), "HW.KEYS.%s", scan->stream);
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
        (scan->pages_have_messages ? load_page : list_page)(scan);
    return count > 0 || scan->has_pages;
}
