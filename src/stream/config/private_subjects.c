#include "stream/config/private_subjects.h"

#include "base/map.h"
#include "store/format/private_subject.h"
#include "stream/config/stream_config_private.h"

static void add_if_private(Map *found, Slice subject) {
    if (subject_is_private(subject))
        map_put(found, subject, found);
}

static void add_destinations(Map *found, const SourceConfig *source) {
    for (size_t i = 0; i < source->transform_count; i++)
        add_if_private(found, source->transforms[i].dest);
}

static void collect(Map *found, const StreamConfig *config) {
    for (size_t i = 0; i < config->subject_count; i++)
        add_if_private(found, config->subjects[i]);
    add_if_private(found, config->subject_transform.dest);
    add_if_private(found, config->republish.dest);
    add_destinations(found, &config->mirror);
    for (size_t i = 0; i < config->source_count; i++)
        add_destinations(found, &config->sources[i]);
}

ApiError private_subjects_check(const StreamConfig *config, const StreamConfig *old,
                                Arena *error_arena) {
    const Check *check = &(Check){.arena = error_arena};
    Map wanted = {0}, kept = {0};
    ApiError error = API_OK;
    Slice subject;
    void *any;

    collect(&wanted, config);
    if (old && wanted.len)
        collect(&kept, old);
    for (size_t at = 0; !api_failed(error) && map_next(&wanted, &at, &subject, &any);)
        if (!map_get(&kept, subject))
            error = INVALID("subject \"%.*s\" is reserved: only the server stores messages below "
                            "\"" PRIVATE_SUBJECT_PREFIX "\"",
                            SLICE_ARG(subject));
    map_done(&wanted);
    map_done(&kept);
    return error;
}
