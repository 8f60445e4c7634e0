#include "object/write/object_change.h"

#include "object/write/write_verbs.h"

static void on_answer(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    ObjectChange *change = CONTAINER_OF(call, ObjectChange, call);
    ObjectInfo info = {0};
    write_verb_read_answer(answer, &info);
    change->report = info.report;
    change->done(change, result, info.time_ns);
}

static bool begin(ObjectChange *change, const ObjectAccess *access, ObjectRight right,
                  const ObjectCommit *commit) {
    if (!object_is_permitted(access, right, commit->info->name))
        return false;
    change->call.done = on_answer;
    write_verb_commit(&change->call, access, commit);
    return true;
}

bool object_delete(ObjectChange *change, const ObjectAccess *access, Slice name,
                   ObjectCondition condition) {
    const ObjectInfo info = {.name = name};
    return begin(change, access, MAY_DELETE,
                 &(ObjectCommit){.kind = COMMIT_DELETE, .info = &info, .condition = condition});
}

bool object_set_tags(ObjectChange *change, const ObjectAccess *access, ObjectRight right,
                     Slice name, ObjectPairs tags) {
    const ObjectInfo info = {.name = name, .attributes.tags = tags};
    return begin(change, access, right, &(ObjectCommit){.kind = COMMIT_TAGS, .info = &info});
}

bool object_set_attributes(ObjectChange *change, const ObjectAccess *access, Slice name, Slice nuid,
                           const ObjectAttributes *attributes) {
    const ObjectInfo info = {.name = name, .nuid = nuid, .attributes = *attributes};
    return begin(change, access, MAY_PUT,
                 &(ObjectCommit){.kind = COMMIT_ATTRIBUTES, .info = &info});
}

bool object_check_exists(ObjectChange *change, const ObjectAccess *access, Slice name) {
    const ObjectInfo info = {.name = name};
    return begin(change, access, MAY_WRITE,
                 &(ObjectCommit){.kind = COMMIT_CHECK, .info = &info, .condition.etag = LIT("*")});
}

void object_change_cancel(ObjectChange *change) {
    object_call_cancel(&change->call);
}
