#include "front/client/key/key_deliver.h"

#include "proto/grants/bucket_grants.h"

/* A stored message has headers or a reply subject, whatever its payload is. */
static bool describes_consumers(const Message *message) {
    return message->headers.len == 0 && message->reply.len == 0 &&
           slice_starts_with(message->payload,
                             LIT("{\"type\":\"io.nats.jetstream.api.v1.consumer_"));
}

/* before: the JSON up to the deliver subject. Each consumer's info has its names before its config.
 */
static void note_foreign_inbox(ForeignInbox *foreign, Slice before, Slice inbox) {
    const Slice stream_member = LIT("\"stream_name\":\""), name_member = LIT("\"name\":\"");

    for (size_t at; (at = slice_find_slice(before, stream_member)) < before.len;)
        before = slice_from_at(before, at + stream_member.len);
    const Slice name =
        slice_from_at(before, slice_find_slice(before, name_member) + name_member.len);
    buf_clear(&foreign->stream);
    buf_clear(&foreign->consumer);
    buf_append(&foreign->inbox, inbox);
    buf_append(&foreign->stream, slice_first(before, slice_find(before, '"')));
    buf_append(&foreign->consumer, slice_first(name, slice_find(name, '"')));
}

/* nats.js knows flow control only under the deliver subject that it has asked for, but subscribes
 * to the one in the answer. */
static Slice restore_deliver_subjects(KeyLogin *login, Slice json, Arena *arena) {
    const KeyRights *rights = login->rights;
    const Slice member = LIT("\"deliver_subject\":\"");
    Buf text = {0};

    buf_clear(&login->foreign.inbox);
    while (json.len) {
        const size_t value_at = slice_find_slice(json, member) + member.len;
        buf_append(&text, slice_first(json, value_at));
        json = slice_from_at(json, value_at);
        if (key_rights_own_inbox(rights, json)) {
            buf_append(&text, KEY_INBOX_PREFIX);
            json = slice_from_at(json, rights->inbox.len);
        } else if (slice_starts_with(json, KEY_INBOX_PREFIX) && login->foreign.inbox.len == 0) {
            note_foreign_inbox(&login->foreign, buf_slice(&text),
                               slice_first(json, slice_find(json, '"')));
        }
    }
    const Slice restored = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return restored;
}

const Message *key_deliver_view(KeyLogin *login, const Message *message, bool is_inbox_moved,
                                Arena *arena) {
    const KeyRights *rights = login->rights;
    const Slice stream = key_stream_of_ack(message->reply);

    if (stream.len) /* its consumer may be older than the key's grants */
        return key_rights_have(rights, stream, BUCKET_ACCESS_READ) ? message : NULL;
    if (!is_inbox_moved)
        return message;
    Message *view = arena_alloc(arena, sizeof *view);
    *view = *message;
    view->subject = key_rights_restore_inbox(rights, message->subject, arena);
    view->broadcast_id = 0;
    if (describes_consumers(message)) {
        view->payload = restore_deliver_subjects(login, message->payload, arena);
        view->owner = NULL;
        view->copy = NULL;
    }
    return view;
}
