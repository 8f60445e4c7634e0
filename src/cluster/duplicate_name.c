#include "cluster/duplicate_name.h"

#include "base/hash.h"
#include "cluster/cluster_private.h"
#include "proto/json.h"

/* The first refusal makes the peer test its link, which takes LINK_DOUBT_NS. */
#define LASTING_NS (3 * LINK_DOUBT_NS)
/* A refused server dials again sooner than this. */
#define PAUSE_NS_MAX (CLUSTER_RETRY_MAX_NS + 5 * CLUSTER_RETRY_NS)

/* It follows one server at a time, as each of several may have one dead link. False: not this one.
 */
static bool note(Refusals *refusals, Slice id, uint64_t now_ns) {
    if (!refusals->last_ns || now_ns - refusals->last_ns > PAUSE_NS_MAX)
        *refusals = (Refusals){.first_ns = now_ns, .other = hash_slice(id)};
    if (refusals->other != hash_slice(id))
        return false;
    refusals->last_ns = now_ns;
    return true;
}

static bool are_lasting(const Refusals *refusals, uint64_t now_ns) {
    return refusals->last_ns - refusals->first_ns >= LASTING_NS &&
           now_ns - refusals->last_ns <= PAUSE_NS_MAX;
}

void duplicate_name_on_given(Cluster *main, Slice id, Slice name, Slice ip) {
    DuplicateName *duplicate = &main->main->duplicate;
    Buf *warning = &duplicate->warning;

    if (!note(&duplicate->given, id, main->home->now_ns))
        return;
    buf_clear(warning);
    buf_append_lit(warning, "two servers have the name ");
    json_go_quote(warning, name);
    buf_printf(warning, ", and the one at %.*s is refused: stop the one that does not belong here",
               SLICE_ARG(ip));
}

void duplicate_name_on_received(Cluster *main, Slice id) {
    Refusals *received = &main->main->duplicate.received;

    if (note(received, id, main->home->now_ns) && are_lasting(received, main->home->now_ns))
        duplicate_name_on_met(main);
}

void duplicate_name_on_met(Cluster *main) {
    if (main->facts->on_duplicate)
        main->facts->on_duplicate(main->facts->cookie);
}

void duplicate_name_write_warning(const Cluster *main, Buf *out) {
    if (main && are_lasting(&main->main->duplicate.given, main->home->now_ns))
        buf_printf(out, "%s%.*s", out->len ? "; " : "",
                   SLICE_ARG(buf_slice(&main->main->duplicate.warning)));
}
