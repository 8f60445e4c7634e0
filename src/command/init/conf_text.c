#include "command/init/conf_text.h"

#include "proto/conf_span.h"

/* Other files and the variables may exist only on the hosts. */
static Status read_nothing(void *cookie, const char *path, Buf *out_text, Buf *out_error) {
    return OK;
}

/* As a backup target, this value asks for no folder to be set up. */
static const char *any_variable(void *cookie, const char *name) {
    return "s3://variable";
}

static const ConfSource ELSEWHERE = {.read = read_nothing, .environment = any_variable};

Status init_conf_parse(const char *path, Slice text, Buf *error, Conf **out_conf) {
    return conf_parse(slice_of_text(path), text, &ELSEWHERE, error, out_conf);
}

const ConfValue *init_conf_find(const ConfValue *map, const char *name) {
    const ConfValue *found = NULL;

    if (map == NULL || map->type != CONF_MAP)
        return NULL;
    for (const ConfValue *one = map->list.first; one != NULL; one = one->next)
        if (slice_equal_ignoring_case(one->key, slice_of_text(name)))
            found = one;
    return found;
}

OptionText init_conf_locate(Slice text, const ConfValue *option) {
    const ConfSpan span = conf_span_find(text, &ELSEWHERE, option);
    const Slice up_to_end = slice_first(text, span.end);
    const Slice value = slice_trim(slice_from_at(up_to_end, span.value));

    return (OptionText){slice_from_at(up_to_end, span.key), value};
}
