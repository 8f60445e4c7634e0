#include "stream/write/object/chunk_publish.h"

#include "stream/write/stream_parts.h"
#include "stream/write/stream_write.h"

ApiError chunk_publish(Stream *stream, Slice subject, Slice payload) {
    const Message message = {.subject = subject, .payload = payload};
    PubVerdict verdict = {.error = stream_check_alone(stream, &message)};
    if (api_failed(verdict.error))
        return verdict.error;
    const Record draft = stream_draft(stream, &message, NULL);
    if (!stream_admit(stream, &draft, NULL, &verdict))
        return verdict.error;
    stream_submit(stream, &draft, &(ProposalContext){.kind = PROPOSED_PUBLISH});
    return API_OK;
}

uint64_t chunk_publish_in_flight(const Stream *stream, Slice subject) {
    return upload_flying_chunks(stream, subject).count;
}
