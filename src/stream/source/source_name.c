/* The name under which a mirror or source asks for its consumer. Where messages go with their
 * acknowledgement that consumer is durable. So the name tells apart all streams that may read one
 * origin, and a consumer under a former name has to go: it would keep every later message there. */
#include <string.h>

#include "stream/call/account_hash.h"
#include "stream/source/source_origin.h"

static void write_stream(const Stream *stream, Slice account, Slice domain, Buf *out) {
    buf_append(out, stream_name(stream));
    buf_append_char(out, ' ');
    buf_append(out, account);
    if (domain.len)
        buf_printf(out, " %.*s", SLICE_ARG(domain));
}

static void write_source(const SourceOrigin *source, Buf *out) {
    buf_printf(out, " %.*s", SLICE_ARG(source->label));
}

/* Takes text. */
static void hash_name(const SourceOrigin *source, Buf *text, char out[SOURCE_NAME_MAX]) {
    Slice start = source->is_mirror ? LIT("JS_MIRROR_") : LIT("JS_SRC_");

    memcpy(out, start.ptr, start.len);
    account_hash_write(buf_slice(text), out + start.len);
    out[start.len + ACCOUNT_HASH_LEN] = 0;
    buf_done(text);
}

static void name_in(const SourceOrigin *source, Slice account, Slice domain,
                    char out[SOURCE_NAME_MAX]) {
    Buf text = {0};

    write_stream(source_stream(source), account, domain, &text);
    if (!source->is_mirror)
        write_source(source, &text);
    hash_name(source, &text, out);
}

void source_write_name(SourceOrigin *source) {
    const Stream *stream = source_stream(source);
    name_in(source, account_name(stream->account), stream->js->options->domain, source->name);
}

void sources_note_former_account(Stream *stream, Slice account) {
    for (size_t i = 0; stream->sources && i < stream->sources->len; i++) {
        SourceOrigin *source = stream->sources->at[i];
        name_in(source, account, stream->js->options->domain, source->name_before_transfer);
        source->has_deleted_former = false;
    }
}

static bool shares_origin(const SourceOrigin *source) {
    const StreamConfig *config = source_stream(source)->config;
    size_t count = 0;

    for (size_t i = 0; i < config->source_count && count < 2; i++)
        count += slice_equal(config->sources[i].name, source->config->name);
    return count > 1;
}

/* Only a source needs this, since nats-server names a mirror's consumer as we do. */
static void name_as_nats_server(const SourceOrigin *source, char out[SOURCE_NAME_MAX]) {
    const Stream *stream = source_stream(source);
    char hash[ACCOUNT_HASH_LEN];
    Buf text = {0};

    write_stream(stream, account_name(stream->account), stream->js->options->domain, &text);
    account_hash_write(buf_slice(&text), hash);
    buf_clear(&text);
    buf_append_bytes(&text, hash, sizeof hash);
    if (shares_origin(source))
        write_source(source, &text);
    hash_name(source, &text, out);
}

void source_delete_former_consumers(SourceOrigin *source) {
    char name[SOURCE_NAME_MAX];

    if (source->has_deleted_former || source->config->has_consumer || !source->acks_by_flow)
        return;
    source->has_deleted_former = true;
    if (source->name_before_transfer[0])
        source_delete_consumer(source, slice_of_text(source->name_before_transfer));
    if (!source->is_mirror) {
        name_as_nats_server(source, name);
        source_delete_consumer(source, slice_of_text(name));
    }
    if (source_stream(source)->js->options->domain.len) { /* earlier builds left it out */
        name_in(source, account_name(source_stream(source)->account), (Slice){0}, name);
        source_delete_consumer(source, slice_of_text(name));
    }
}
