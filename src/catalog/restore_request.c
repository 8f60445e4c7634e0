#include "catalog/restore_request.h"

typedef struct RestoreBody {
    Slice config, state;
} RestoreBody;

static const JsonField body_rows[] = {
    JSON_ROW(RestoreBody, config, "config", JSON_RAW),
    JSON_ROW(RestoreBody, state, "state", JSON_RAW),
};
static const JsonSchema body_schema = JSON_SCHEMA("JSApiStreamRestoreRequest", body_rows);

static const JsonField state_rows[] = {
    JSON_ROW(RestoreRequest, first_seq, "first_seq", JSON_UINT),
    JSON_ROW(RestoreRequest, bytes, "bytes", JSON_UINT),
};
static const JsonSchema state_schema = JSON_SCHEMA("StreamState", state_rows);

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
    if (json_read(body.state, &state_schema, JSON_LOOSE, arena, out, NULL) != OK)
        out->first_seq = out->bytes = 0;
    error = stream_config_parse(body.config.len ? body.config : LIT("{}"), limits, arena,
                                &out->config, &is_pedantic);
    return api_failed(error) ? in_request(arena, error) : API_OK;
}
