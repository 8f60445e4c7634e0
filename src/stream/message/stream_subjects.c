#include "stream/message/stream_subjects.h"

#include "stream/message/messages_private.h"

FilterLookup *stream_subject_lookup(const Stream *stream) {
    Messages *messages = stream->messages;
    const StreamConfig *config = stream->config;
    if (!messages->subject_lookup)
        messages->subject_lookup = filter_lookup_new(config->subjects, config->subject_count);
    return messages->subject_lookup;
}

bool stream_takes_subject(const Stream *stream, Slice subject) {
    const StreamConfig *config = stream->config;
    const Filters filters = {config->subjects, config->subject_count,
                             stream_subject_lookup(stream)};
    return filters.count && filters_match(&filters, subject);
}

void stream_subjects_on_config(Stream *stream) {
    filter_lookup_free(stream->messages->subject_lookup);
    stream->messages->subject_lookup = NULL;
}

bool stream_is_fenced(const Stream *stream) {
    const StreamConfig *config = stream->config;
    return config->subject_count == 1 &&
           slice_starts_with(config->subjects[0], LIT("holdwater.moved."));
}
