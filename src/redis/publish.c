/* PUBLISH in a MULTI or script. The leader only notes the message in the call's answer, and the
 * connection's server publishes it. A call has one answer however often it has run, and gets it
 * when its writes are durable. */
#include "redis/channel.h"
#include "redis/database_private.h"
#include "stream/index/packed.h"

void unit_publish(Unit *unit, RedisArgs args) {
    const Channels channels = {unit->home, unit->account, unit->request.channel_bucket};
    const Slice name = args.at[1], payload = args.at[2];

    if (name.len > CHANNEL_NAME_BYTES_MAX) {
        resp_write_error(unit->out, LIT(CHANNEL_TOO_LONG));
    } else if (channel_is_event(name)) {
        resp_write_error(unit->out, LIT(CHANNEL_IS_EVENT));
    } else if (payload.len > unit->request.value_bytes_max) {
        resp_write_error(unit->out, LIT(CHANNEL_TOO_LARGE));
    } else {
        packed_write_slice(&unit->published, name);
        packed_write_slice(&unit->published, payload);
        resp_write_integer(unit->out, (int64_t)channels_count_receivers(channels, name));
    }
    unit_count_work(unit, 2);
}

/* A script names its channels only here, where the login's permissions are not known. */
void command_publish(Unit *unit, RedisArgs args) {
    if (unit->request.may_publish)
        unit_publish(unit, args);
    else
        resp_write_error(unit->out, LIT("NOPERM a script needs the permission to publish to all "
                                        "channels of its user"));
}
