#include "backup/target.h"

#include <stdio.h>

#include "backup/target_private.h"
#include "base/mem.h"

bool target_is_s3(Slice to) {
    return slice_starts_with(to, LIT("s3://"));
}

Status target_open(const TargetSettings *settings, const AtomicCount *is_stopped, Buf *out_error,
                   Target **out_target) {
    Target *target = mem_zalloc(sizeof *target);
    TargetSettings trimmed = *settings;
    while (trimmed.to.len > 1 && slice_ends_with(trimmed.to, LIT("/")))
        trimmed.to.len--;
    target->is_stopped = is_stopped;
    Status status = target_is_s3(settings->to) ? target_s3_open(target, &trimmed)
                                               : target_folder_open(target, &trimmed);
    if (status != OK) {
        buf_append(out_error, buf_slice(&target->error));
        target_close(target);
        return status;
    }
    (void)buf_text(&target->name);
    *out_target = target;
    return OK;
}

Target *target_copy(const Target *target) {
    Target *copy = mem_alloc(sizeof *copy);
    *copy = (Target){target->ops, target->is_stopped, .is_restoring = target->is_restoring,
                     .s3 = target->s3 ? target_s3_copy(target) : NULL};
    buf_append(&copy->name, buf_slice(&target->name));
    (void)buf_text(&copy->name);
    return copy;
}

void target_close(Target *target) {
    if (!target)
        return;
    target_s3_close(target->s3);
    buf_done(&target->name);
    buf_done(&target->error);
    mem_free(target);
}

const char *target_name(const Target *target) {
    return target->name.ptr;
}

const char *target_error(Target *target) {
    return buf_text(&target->error);
}

Status target_fail(Target *target, Status status, const char *format, ...) {
    Buf error = {0}; /* an argument may be the previous one */
    va_list args;
    va_start(args, format);
    buf_vprintf(&error, format, args);
    va_end(args);
    buf_done(&target->error);
    target->error = error;
    return status;
}

void target_begin_restore(Target *target) {
    target->is_restoring = true;
}

void target_tell(const Target *target, const char *format, ...) {
    Buf line = {0};
    va_list args;
    va_start(args, format);
    buf_vprintf(&line, format, args);
    va_end(args);
    if (target->is_restoring)
        (void)fprintf(stderr, "%s\n", buf_text(&line));
    buf_done(&line);
}

Status target_check_stop(Target *target) {
    return target->is_stopped && atomic_count_get(target->is_stopped)
               ? target_fail(target, ERR_CLOSED, "the backup was stopped")
               : OK;
}

Status target_put(Target *target, const char *path, Slice bytes) {
    Status status = target_check_stop(target);
    return status == OK ? target->ops->put(target, path, bytes) : status;
}

Status target_get(Target *target, const char *path, size_t bytes_max, Buf *out) {
    Status status = target_check_stop(target);
    buf_clear(out);
    if (status == OK)
        status = target->ops->get(target, path, bytes_max, out);
    if (status != OK)
        buf_clear(out);
    if (status == ERR_NOT_FOUND || status == ERR_CORRUPT)
        return target_fail(target, status, "%s/%s is %s", target_name(target), path,
                           status == ERR_CORRUPT ? "corrupt" : "missing");
    return status;
}

Status target_remove(Target *target, const char *path) {
    Status status = target_check_stop(target);
    if (status == OK)
        status = target->ops->remove(target, path);
    return status == ERR_NOT_FOUND ? OK : status;
}

Status target_list(Target *target, const char *prefix, TargetEach *each, void *cookie) {
    Status status = target_check_stop(target);
    return status == OK ? target->ops->list(target, prefix, each, cookie) : status;
}
