#include "config/config_dir.h"

#include "io/path_check.h"

#define PREFIX LIT("{config_dir}/")

static void expand(ConfValue *value, Arena *arena) {
    Buf path = {0};
    path_write_absolute(&path, value->file);
    while (path.len > 0 && path.ptr[path.len - 1] != '/')
        path.len--;
    buf_append(&path, slice_from_at(value->text, PREFIX.len));
    value->text = arena_copy(arena, buf_slice(&path));
    buf_done(&path);
}

void config_dir_expand(const ConfValue *parent, Arena *arena) {
    for (ConfValue *value = parent->list.first; value != NULL; value = value->next) {
        if (value->type == CONF_ARRAY || value->type == CONF_MAP)
            config_dir_expand(value, arena);
        else if (value->type == CONF_STRING && slice_starts_with(value->text, PREFIX))
            expand(value, arena);
    }
}
