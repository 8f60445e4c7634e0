/* The gateway block. Super-clusters are not supported, but a block that names no other cluster
 * needs none. */
#include "server/config/directive.h"

static const ConfValue *member_of(const ConfValue *block, const char *key) {
    const ConfValue *one = block->type == CONF_MAP ? block->list.first : NULL;
    while (one != NULL && !key_is(one, key))
        one = one->next;
    return one;
}

static Slice name_of(const ConfValue *block) {
    const ConfValue *value = member_of(block, "name");
    Slice name;
    return value != NULL && conf_text(value, &name) ? name : LIT("");
}

#define UNSUPPORTED "option \"gateway\" is not supported yet: "

static void read_remotes(OptionsReader *reader, const ConfValue *value, void *own_name) {
    if (!reader_want(reader, value, CONF_ARRAY))
        return;
    for (const ConfValue *one = value->list.first; one != NULL; one = one->next)
        if (!slice_equal(name_of(one), *(Slice *)own_name))
            reader_fail(reader, one,
                        UNSUPPORTED "the other cluster \"%.*s\" would make this a super-cluster. "
                                    "Connect the clusters with leafnodes",
                        SLICE_ARG(name_of(one)));
}

static const Directive rows[] = {
    {"gateways", DIRECTIVE_WHAT_HANDLER_SAYS, 0, 0, 0, read_remotes, NULL, 0},
    {"name|listen|port|host|net|authorization|tls|advertise|connect_retries|connect_backoff|"
     "reject_unknown|reject_unknown_cluster|write_deadline|write_timeout",
     DIRECTIVE_HARMLESS, 0, 0, 0, NULL, NULL, 0},
};

void read_gateway(OptionsReader *reader, const ConfValue *value, void *target) {
    if (!reader_is_left_empty(reader, value) && !value_asks_nothing(value))
        reader->gateway_at = value;
}

Status options_apply_gateway(OptionsReader *reader) {
    const ConfValue *block = reader->gateway_at;
    const size_t errors_before = reader->errors->len;
    Options *options = reader->options;

    if (block == NULL)
        return OK;
    Slice name = name_of(block);
    directives_read(reader, DIRECTIVE_TABLE(rows), block, &name);
    /* As in nats-server, a gateway that listens gives the cluster its name. */
    if (options->cluster.name.len == 0 && (member_of(block, "port") || member_of(block, "listen")))
        options->cluster.name = name;
    if (name.len == 0 || !slice_equal(name, options->cluster.name))
        reader_fail(reader, block,
                    UNSUPPORTED "only a block that has the name of this server's cluster, and "
                                "names no other, is accepted and ignored");
    else if (slice_find(name, ' ') < name.len)
        reader_fail(reader, block, "gateway name cannot contain spaces");
    vec_push(&options->ignored, LIT("gateway: super-clusters are not supported, so its port stays "
                                    "closed and no other cluster can connect"));
    return reader->errors->len > errors_before ? ERR_SYNTAX : OK;
}
