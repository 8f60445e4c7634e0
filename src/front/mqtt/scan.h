/* Scan: loads the last message of each subject that a filter covers in a stream, a batch at a time.
 * Zero-initialised is a scan that has ended. */
#pragma once

#include "stream/client/requests.h"

typedef struct Scan {
    Job *job;
    const char *stream;
    OnAnswer *each;
    void *cookie;
    Buf filter;
    Buf subjects; /* of the current page, a line each */
    size_t at;    /* in subjects */
    uint64_t listed;
    Buf last_key; /* of the page before */
    bool has_pages;
    bool pages_have_messages; /* they come from HW.KEYS, which nats-server lacks */
} Scan;

/* each gets the messages, and errors: an error ends the scan. */
void scan_begin(Scan *scan, Job *job, const char *stream, Slice filter, OnAnswer *each,
                void *cookie);
/* When the job waits for nothing: asks for the next batch. False: the scan has ended. */
bool scan_next(Scan *scan);
void scan_done(Scan *scan);
