#include "front/s3/s3_options.h"

#include "base/list.h"
#include "base/slice_list.h"
#include "tls/tls_context.h"

typedef struct CountedOptions {
    S3Options options;
    Arena *arena; /* has this struct too */
    size_t references;
} CountedOptions;

static CountedOptions *counted_of(const S3Options *copy) {
    return CONTAINER_OF((S3Options *)(uintptr_t)copy, CountedOptions, options);
}

const S3Options *s3_options_copy(const S3Options *options) {
    Arena *arena = arena_new_small();
    CountedOptions *counted = arena_alloc(arena, sizeof *counted);
    S3Options *copy = &counted->options;

    *counted = (CountedOptions){.options = *options, .arena = arena, .references = 1};
    copy->host = arena_copy(arena, options->host);
    copy->domain = arena_copy(arena, options->domain);
    copy->no_auth_user = arena_copy(arena, options->no_auth_user);
    copy->public_account = (Slice){0};
    copy->cors_origins = slice_list_copy(arena, options->cors_origins, options->cors_origin_count);
    copy->keys = NULL;
    copy->key_count = 0;
    copy->hosts = slice_list_copy(arena, options->hosts, options->host_count);
    copy->tls = (TlsOptions){.is_set = options->tls.is_set,
                             .verify = options->tls.verify,
                             .map = options->tls.map,
                             .context = tls_context_ref(options->tls.context)};
    return copy;
}

const S3Options *s3_options_ref(const S3Options *copy) {
    counted_of(copy)->references++;
    return copy;
}

void s3_options_unref(const S3Options *copy) {
    if (!copy)
        return;
    CountedOptions *counted = counted_of(copy);
    if (--counted->references > 0)
        return;
    tls_context_unref(copy->tls.context);
    arena_free(counted->arena);
}
