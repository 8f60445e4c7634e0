/* Missing links: servers that a member has a link to, while this server has none or lacks lanes.
 * No messages pass between such a pair. One in another cluster is first left to direct dials, then
 * asked for by tunnel (tunnel.h), and any that stays missing is reported. On the main worker. */
#pragma once

#include "cluster/cluster_private.h"

MissingLinks *missing_links_new(Cluster *main);
void missing_links_free(MissingLinks *all);

/* Members, their gossip or their lanes have changed. */
void missing_links_review_soon(MissingLinks *all);
/* The member has got its control link. */
void missing_links_on_linked(MissingLinks *all, const Member *member);
/* A tunnel or a lane to the server with that id has failed. Copies reason. */
void missing_links_on_failure(MissingLinks *all, Slice id, const char *reason);

/* Whether it is time to ask that cluster for a tunnel. */
bool missing_links_want_tunnel(const MissingLinks *all, Slice cluster);
/* A dial has reached a member again. Returns the id of the server to which it should ask for a
 * tunnel, borrowed for the turn, and counts the attempt. Empty: none. */
Slice missing_links_take_next(MissingLinks *all, const Member *reached);
