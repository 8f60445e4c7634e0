#include "bus/delivery.h"

#include "bus/service.h"
#include "bus/shadow.h"

__attribute__((noinline)) bool delivery_pass_on(Forwards *forwards, Sub *sub, Slice to,
                                                const Message *message) {
    sub->delivered++;
    if (sub->flags & SUB_IMPORT)
        return service_deliver(sub, to, message);
    if (sub_is_of_server(sub))
        forwards_add(forwards, sub);
    else
        shadow_deliver(sub, to, message);
    return true;
}

/* Permissions judge a queue member by the subject that was published to, and a plain subscription
 * by the subject that it sees. The two differ for the messages of consumers. */
bool sub_is_denied(const Sub *sub, Slice to, const Message *message) {
    Slice queue = queue_name(sub_queue(sub));
    Slice subject = queue.len ? to : message->subject;
    Port *port = sub->port;
    if (port->has_new_rights && !(sub->flags & SUB_SHADOW))
        return !port->ops->may_receive(port, sub, subject);
    if (port->has_new_rights && !port->ops->may_receive(port, sub_link(sub)->original, (Slice){0}))
        return true;
    return (sub->flags & SUB_FILTERED) &&
           message_is_denied(message, sub_denials(sub), subject, queue);
}

bool sub_may_have_filtered(const Sub *sub, Slice to, const Message *message, const Port *from) {
    if (sub_is_of_server(sub))
        return forward_objection(sub, to, message, from) == NULL;
    if (sub_is_unfiltered_shadow(sub) && !sub->port->has_new_rights)
        return !(message->via & VIA_SERVICE);
    if (!sub_is_denied(sub, to, message))
        return true;
    if (message->trace && !(sub->flags & SUB_SHADOW))
        trace_port(message->trace, sub, message,
                   "Not delivered because subscription denies this subject");
    return false;
}
