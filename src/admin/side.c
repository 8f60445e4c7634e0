#include "admin/side.h"

#include <stdlib.h>
#include <string.h>

enum { RETRY_PAUSE_MS = 500 };

static const char *prefixed_flag(const Arguments *arguments, const char *prefix, const char *name) {
    Buf whole = {0};

    buf_printf(&whole, "%s%s", prefix, name);
    const char *value = flag_text(arguments, buf_text(&whole));
    buf_done(&whole);
    return value;
}

void side_read_login_flags(Side *side, const Arguments *arguments, const char *prefix) {
    side->creds = prefixed_flag(arguments, prefix, "creds");
    side->nkey = prefixed_flag(arguments, prefix, "nkey");
    side->tls_ca = prefixed_flag(arguments, prefix, "tlsca");
    side->tls_cert = prefixed_flag(arguments, prefix, "tlscert");
    side->tls_key = prefixed_flag(arguments, prefix, "tlskey");
}

bool side_fail(Side *side, const char *format, ...) {
    va_list args;

    buf_clear(side->error);
    if (side->name)
        buf_printf(side->error, "%s side: ", side->name);
    va_start(args, format);
    buf_vprintf(side->error, format, args);
    va_end(args);
    return false;
}

json_t *side_read(Side *side, const char *what, natsMsg *reply) {
    json_error_t problem;
    json_auto_t *answer = json_loadb(natsMsg_GetData(reply), (size_t)natsMsg_GetDataLength(reply),
                                     JSON_ALLOW_NUL, &problem);
    const json_t *error = json_object_get(answer, "error");

    side->code = number_of(error, "err_code");
    if (json_is_object(answer) && !error)
        return json_incref(answer);
    if (error)
        side_fail(side, "%s: %s", what, text_of(error, "description"));
    else
        side_fail(side, "%s: the answer is not understood: %s", what,
                  answer ? "it is no object" : problem.text);
    return NULL;
}

static json_t *request(Side *side, const char *subject, const char *body) {
    natsMsg *message = NULL, *reply = NULL;
    natsStatus status = natsMsg_Create(&message, subject, NULL, body, (int)strlen(body));

    if (status == NATS_OK && side->header.name)
        status = natsMsgHeader_Set(message, side->header.name, side->header.value);
    if (status == NATS_OK)
        status = natsConnection_RequestMsg(&reply, side->connection, message, SIDE_ANSWER_MS);
    natsMsg_Destroy(message);
    side->code = 0;
    if (status != NATS_OK) {
        side_fail(side, "%s: %s", subject, natsStatus_GetText(status));
        return NULL;
    }
    json_t *answer = side_read(side, subject, reply);
    natsMsg_Destroy(reply);
    return answer;
}

json_t *side_call(Side *side, json_t *body, const char *format, ...) {
    char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
    json_t *answer = NULL;
    Buf subject = {0};
    va_list args;

    buf_append_lit(&subject, "$JS.API.");
    va_start(args, format);
    buf_vprintf(&subject, format, args);
    va_end(args);
    for (int attempt = 0; attempt < SIDE_ATTEMPTS; attempt++) {
        side->is_repeated = attempt > 0;
        answer = request(side, buf_text(&subject), text ? text : "");
        if (answer || (side->code != 0 && side->code != CODE_UNAVAILABLE))
            break;
        nats_Sleep(RETRY_PAUSE_MS);
    }
    buf_done(&subject);
    free(text);
    json_decref(body);
    return answer;
}

json_t *side_probe(Side *side, const char *subject) {
    return request(side, subject, "");
}

/* known: the same names as keys. True: some were there already. */
static bool add_names(json_t *all, json_t *known, const json_t *names) {
    bool has_known = false;

    for (size_t i = 0; i < json_array_size(names); i++) {
        json_t *name = json_array_get(names, i);
        if (json_object_get(known, json_string_value(name)))
            has_known = true;
        else if (json_object_set(known, json_string_value(name), name) == 0)
            json_array_append(all, name);
    }
    return has_known;
}

/* A name that goes moves all later ones to lower offsets. So pages overlap by half, and one that
 * has no known name may lie behind a gap. */
json_t *side_list(Side *side, const char *member, const char *verb, const char *stream) {
    json_auto_t *all = json_array();
    json_auto_t *known = json_object();

    for (json_int_t offset = 0, gaps = 0; gaps < SIDE_ATTEMPTS;) {
        json_auto_t *page = side_call(side, json_pack("{sI}", "offset", offset), "%s%s%s", verb,
                                      stream[0] ? "." : "", stream);
        const json_t *names = json_object_get(page, member);
        json_int_t count = (json_int_t)json_array_size(names);
        if (!page)
            return NULL;
        if (!add_names(all, known, names) && offset > 0) {
            json_array_clear(all);
            json_object_clear(known);
            offset = 0;
            gaps++;
        } else if (offset + count >= number_of(page, "total")) {
            return json_incref(all);
        } else if (count == 0) {
            side_fail(side, "%s: the list lacks names that it counts", verb);
            return NULL;
        } else {
            offset += (count + 1) / 2;
        }
    }
    side_fail(side, "%s: the list changes faster than it can be read", verb);
    return NULL;
}

bool side_reaches(Side *side, const char *domain) {
    Buf subject = {0};

    buf_printf(&subject, "$JS.%s.API.INFO", domain);
    bool is_reached = succeeded(request(side, buf_text(&subject), ""));
    buf_done(&subject);
    return is_reached;
}

const char *text_of(const json_t *object, const char *member) {
    const char *text = json_string_value(json_object_get(object, member));
    return text ? text : "";
}

json_int_t number_of(const json_t *object, const char *member) {
    return json_integer_value(json_object_get(object, member));
}

json_int_t state_of(const json_t *info, const char *member) {
    return number_of(json_object_get(info, "state"), member);
}
