/* Checks that the caller may publish to the subjects that the body of its request names. */
#include "jetstream/api/api_private.h"
#include "jetstream/extension/hw_api.h"
#include "jetstream/extension/txn.h"

/* Requests that write in the name of whoever asks. */

static bool may_refresh(ApiCall *call, Port *from) {
    Slice subject = api_refreshed_subject(call);
    if (!subject.len || from->ops->may_publish(from, subject, true))
        return true; /* without a subject it is refused later */
    api_reply_error(call, api_error_with(api_arena(call), HWNotPermittedF, subject));
    return false;
}

bool api_is_permitted(ApiCall *call, Port *from) {
    if (from &&
        from->ops->kind == PORT_PEER) { /* only that server knows the client's permissions */
        ApiError error = api_error(JSClusterUnSupportFeatureErr);
        error.text = LIT("this request needs a connection to a server with JetStream");
        api_reply_error(call, error);
        return false;
    }
    if (!from || !from->ops->is_restricted || !from->ops->is_restricted(from))
        return true;
    if (call->endpoint->run == txn_on_request)
        return txn_request_is_permitted(call, from);
    return may_refresh(call, from);
}
