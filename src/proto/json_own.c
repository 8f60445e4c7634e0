/* Copies what a decoded struct borrows into an arena, as its schema says. */
#include <string.h>

#include "proto/json.h"

static void own_list(const JsonField *field, Arena *arena, char *base) {
    size_t n = *(size_t *)(void *)(base + field->count_offset);
    void **list = (void *)(base + field->offset);
    size_t size = field->kind == JSON_STRINGS   ? sizeof(Slice)
                  : field->kind == JSON_MAP     ? sizeof(JsonPair)
                  : field->kind == JSON_OBJECTS ? field->size
                                                : sizeof(int64_t);

    if (n == 0) {
        *list = NULL;
        return;
    }
    *list = memcpy(arena_alloc(arena, n * size), *list, n * size);
    for (size_t i = 0; i < n; i++) {
        if (field->kind == JSON_STRINGS) {
            ((Slice *)*list)[i] = arena_copy(arena, ((Slice *)*list)[i]);
        } else if (field->kind == JSON_MAP) {
            JsonPair *pair = &((JsonPair *)*list)[i];
            *pair = (JsonPair){arena_copy(arena, pair->key), arena_copy(arena, pair->value)};
        } else if (field->kind == JSON_OBJECTS) {
            json_own(field->schema, arena, (char *)*list + i * size);
        }
    }
}

static void own_slice(Arena *arena, void *at) {
    Slice *slice = at;
    *slice = slice->len ? arena_copy(arena, *slice) : (Slice){0};
}

void json_own(const JsonSchema *schema, Arena *arena, void *thing) {
    char *base = thing;

    for (size_t i = 0; i < schema->field_count; i++) {
        const JsonField *field = &schema->fields[i];
        if (field->flags & JSON_READ_ONLY)
            continue;
        switch (field->kind) {
        case JSON_STRING:
        case JSON_RAW:
            own_slice(arena, base + field->offset);
            break;
        case JSON_TIME:
            if (field->text_offset != JSON_NONE)
                own_slice(arena, base + field->text_offset);
            break;
        case JSON_STRINGS:
        case JSON_DURATIONS:
        case JSON_MAP:
        case JSON_OBJECTS:
            own_list(field, arena, base);
            break;
        case JSON_OBJECT:
            json_own(field->schema, arena, base + (field->offset == JSON_NONE ? 0 : field->offset));
            break;
        default:
            break;
        }
    }
}
