/* A cluster that is cut off from the majority of its super-cluster still serves its streams, so
 * applications must be able to start there. Their first requests change nothing, and the local
 * catalog answers them. It may be outdated, so it never says that a stream does not exist. */
#pragma once

#include "catalog/catalog_private.h"

/* For a call that finds no leader. True: it has taken call.
 */
bool local_answer_give(Catalog *catalog, ApiCall *call);
/* True: it has taken call, a create or update that changes nothing in a stream whose voters are all
 * out of reach. The read replica in this cluster answers, with or without a meta leader. */
bool local_answer_by_read_replica(Catalog *catalog, ApiCall *call);

/* catalog_hold.c. Takes call, an update that changes nothing. It gets no entry, which would prove
 * that this server still leads the catalog, so a quorum confirms that instead. */
void catalog_answer_unchanged(Catalog *catalog, ApiCall *call);
/* catalog_list.c. STREAM.NAMES asks for the streams of a subject, and there is one. */
bool catalog_knows_subject(const ApiCall *call);
/* catalog_change.c. A create or update asks for the config that the stream has. */
bool catalog_has_config(ApiCall *call, const Asset *asset);
