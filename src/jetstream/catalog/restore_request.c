#include "jetstream/catalog/restore_request.h"

typedef struct RestoreBody {
    Slice config, state;
} RestoreBody;

static const JsonField body_rows[] = {
    JSON_ROW(RestoreBody, config, "config", JSON_RAW),
    JSON_ROW(RestoreBody, state, "state", JSON_RAW),
};
static const JsonSchema body_schema = JSON_SCHEMA("JSApiStreamRestoreRequest", body_rows);

typedef struct Beginning {
    uint64_t first_seq;
} Beginning;

static const JsonField beginning_rows[] = {JSON_ROW(Beginning, first_seq, "first_seq", JSON_UINT)};
static const JsonSchema beginning_schema = JSON_SCHEMA("StreamState", beginning_rows);

/* As nats-server's decoder names the field. */
static ApiError in_request(Arena *arena, ApiError error) {
    static const Slice inner = LIT("StreamConfigRequest."),
                       outer = LIT("JSApiStreamRestoreRequest.config.");
    size_t at = slice_find_slice(error.text, inner);
    Buf text = {0};

    if (at == error.text.len)
        return error;
    buf_append(&text, slice_first(error.text, at));
    buf_append(&text, outer);
    buf_append(&text, slice_from_at(error.text, at + inner.len));
    error.text = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return error;
}

static uint64_t read_first_seq(Slice state, Arena *arena) {
    Beginning beginning = {0};
    Status status = json_read(state, &beginning_schema, JSON_LOOSE, arena, &beginning, NULL);

    return status == OK ? beginning.first_seq : 0;
}

ApiError restore_request_read(ApiCall *call, RestoreRequest *out) {
    const ConfigLimits *limits = &call->js->options->limits;
    Arena *arena = api_arena(call);
    const JsonMode mode = limits->is_strict ? JSON_STRICT : JSON_LOOSE;
    RestoreBody body = {0};
    ApiError error = API_OK;
    Buf why = {0};
    bool is_pedantic;

    if (json_read(call->body, &body_schema, mode, arena, &body, &why) != OK)
        error = api_error_with(arena, JSInvalidJSONErr, buf_slice(&why));
    buf_done(&why);
    if (api_failed(error))
        return error;
    out->first_seq = read_first_seq(body.state, arena);
    error = stream_config_parse(body.config.len ? body.config : LIT("{}"), limits, arena,
                                &out->config, &is_pedantic);
    return api_failed(error) ? in_request(arena, error) : API_OK;
}
