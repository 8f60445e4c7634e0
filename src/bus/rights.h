/* Rights: what the sender behind a port may do. The bus asks when a message uses an extension,
 * which reaches further than its own subject (extensions.h). */
#pragma once

#include "bus/bus.h"

/* What the rules say about publishing to all subjects of a pattern. Ordered. */
typedef enum Grant {
    GRANT_DENIED,   /* a deny rule covers some of them */
    GRANT_UNLISTED, /* no allow rule or import covers all of them */
    GRANT_ALLOWED,
    GRANT_IMPORTED, /* allowed, through an import that names extensions */
    GRANT_NAMED,    /* allowed by a rule of the user that names extensions */
} Grant;

struct Rights {
    /* Optional. True: the sender may do everything, and nothing else is asked. */
    bool (*is_unrestricted)(Port *port);
    Grant (*grant)(Port *port, Slice pattern);
    bool (*may_subscribe)(Port *port, Slice subject);
    /* Optional. True: the current message is from a client of another server, and that server has
     * not checked it as a request to `subject`. Empty: no other server can have checked it. */
    bool (*is_unchecked)(Port *port, Slice subject);
    /* Optional. Reports a permissions violation, as for a publish to that subject. */
    void (*on_refused)(Port *port, Slice subject);
};

/* NULL: no restrictions. port may be NULL: the server itself. */
static inline const Rights *port_rights(Port *port) {
    const Rights *rights = port ? port->ops->rights : NULL;
    return rights && rights->is_unrestricted && rights->is_unrestricted(port) ? NULL : rights;
}

/* A rule with the token "HW" was written for this server. Any other may be older than extensions.
 */
static inline bool rule_names_extensions(Slice rule) {
    return slice_find_slice(rule, LIT(".HW.")) < rule.len;
}
