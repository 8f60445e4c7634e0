#include "rig/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "bus/rights.h"
#include "proto/subject.h"

enum { SILENT_STEPS = 250 };

static void on_message(Port *port, Sub *sub, const Message *message) {
    (void)port;
    (void)sub;
    if ((world.got_count & (world.got_count - 1)) == 0) /* the sanitizers copy at each call */
        world.got = mem_realloc(world.got, (2 * world.got_count + 1) * sizeof *world.got);
    world.got[world.got_count++] = (WorldReply){
        .subject = slice_to_text(message->subject),
        .reply = slice_to_text(message->reply),
        .headers = message->headers.len ? slice_to_text(message->headers) : NULL,
        .payload = slice_to_text(message->payload),
        .had_owner = message->owner != NULL,
    };
}

static bool is_unrestricted(Port *port) {
    (void)port;
    return world.denied == NULL;
}

static bool is_listed(Port *port, Slice subject) {
    (void)port;
    Slice all = slice_of_text(world.denied), pattern;
    bool may = true;
    while (slice_cut(&all, ' ', &pattern))
        may = may && !subject_overlaps(pattern, subject);
    return may;
}

static Grant grant(Port *port, Slice pattern) {
    return is_listed(port, pattern) ? GRANT_ALLOWED : GRANT_UNLISTED;
}

static void on_refused(Port *port, Slice subject) {
    (void)port;
    (void)snprintf(world.refused, sizeof world.refused, "%.*s", SLICE_ARG(subject));
}

static const Rights rights = {.is_unrestricted = is_unrestricted,
                              .grant = grant,
                              .may_subscribe = is_listed,
                              .on_refused = on_refused};
static const PortOps port_ops = {.kind = PORT_CLIENT, .deliver = on_message, .rights = &rights};

void world_client_connect(void) {
    world.port = (Port){.ops = &port_ops, .home = world.all[0]};
    for (size_t i = 0; i < WORLD_ACCOUNTS; i++)
        (void)sub_add(bus_account(world.all[0]->bus, i), &world.port, LIT("_INBOX.>"), (Slice){0},
                      (Slice){0}, false);
}

void world_client_forget(void) {
    for (size_t i = 0; i < world.got_count; i++) {
        mem_free(world.got[i].subject);
        mem_free(world.got[i].reply);
        mem_free(world.got[i].headers);
        mem_free(world.got[i].payload);
    }
    mem_free(world.got);
    world.got = NULL;
    world.got_count = world.got_seen = 0;
}

static bool wait_for_message(void) {
    unsigned steps = 0;
    do
        world_step(1);
    while (world.got_count == world.got_seen && ++steps < SILENT_STEPS);
    return world.got_count > world.got_seen;
}

/* Every RFC 3339 time becomes T. */
static char *without_times(const char *text) {
    Buf out = {0};

    for (const char *c = text; *c;) {
        int year, month, day, taken = 0;
        if (*c >= '0' && *c <= '9' &&
            sscanf(c, "%4d-%2d-%2dT%*2d:%*2d:%*2d%n", &year, &month, &day, &taken) == 3 &&
            taken == 19 && year > 1) {
            c += taken;
            while (*c == '.' || (*c >= '0' && *c <= '9'))
                c++;
            c += *c == 'Z';
            buf_append_char(&out, 'T');
        } else {
            buf_append_char(&out, *c++);
        }
    }
    char *copy = slice_to_text(buf_slice(&out));
    buf_done(&out);
    return copy;
}

static const char *text_of(const WorldReply *got, bool has_subject) {
    Buf out = {0};

    if (has_subject)
        buf_printf(&out, "%s ", got->subject);
    if (got->headers) {
        for (const char *c = got->headers; *c; c++)
            if (*c != '\n')
                buf_append_char(&out, *c == '\r' ? '|' : *c);
    }
    buf_append(&out, slice_of_text(got->payload));
    char *plain = without_times(buf_text(&out));
    const char *text = arena_copy(world.arena, slice_of_text(plain)).ptr;
    mem_free(plain);
    buf_done(&out);
    return text;
}

const char *world_next(void) {
    if (world.got_count == world.got_seen && !wait_for_message())
        return "silence";
    return text_of(&world.got[world.got_seen++], true);
}

static const char *ask(size_t account, const char *subject, const char *headers, const char *body) {
    Message message = {
        .subject = slice_of_text(subject),
        .reply = LIT("_INBOX.x"),
        .headers = slice_of_text(headers),
        .payload = slice_of_text(body),
        .from = &world.port,
    };

    world.got_seen = world.got_count;
    size_t taken = bus_publish(bus_account(world.all[0]->bus, account), message.subject, &message,
                               &world.port);
    if (taken == 0)
        return "no responders";
    if (!wait_for_message())
        return "silence";
    return text_of(&world.got[world.got_seen++], false);
}

const char *world_ask(const char *subject, const char *body) {
    return ask(0, subject, "", body);
}

const char *world_ask_with(const char *subject, const char *headers, const char *body) {
    return ask(0, subject, headers, body);
}

const char *world_ask_as(size_t account, const char *subject, const char *body) {
    return ask(account, subject, "", body);
}

void world_succeed(const char *subject, const char *body) {
    const char *answer = world_ask(subject, body);
    if (answer[0] != '{' || strstr(answer, "\"error\""))
        fail_msg("%s: %s", subject, answer);
}

Sub *world_subscribe(const char *subject) {
    Sub *sub = sub_add(bus_account(world.all[0]->bus, 0), &world.port, slice_of_text(subject),
                       (Slice){0}, (Slice){0}, false);

    world_step(4);
    return sub;
}

void world_tell(const char *subject, const char *reply, const char *body) {
    Message message = {.subject = slice_of_text(subject),
                       .reply = slice_of_text(reply),
                       .payload = slice_of_text(body),
                       .from = &world.port};

    (void)bus_publish(bus_account(world.all[0]->bus, 0), message.subject, &message, &world.port);
}

const char *world_long_body(unsigned count, const char *before, const char *left, const char *right,
                            const char *after) {
    Buf body = {0};

    buf_printf(&body, "%s", before);
    for (unsigned i = 0; i < count; i++)
        buf_printf(&body, "%s\"%s%u%s\"", i ? "," : "", left, i, right);
    buf_printf(&body, "%s", after);
    const char *text = arena_copy(world.arena, buf_slice(&body)).ptr;
    buf_done(&body);
    return text;
}
