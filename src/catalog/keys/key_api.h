/* $JS.API.HW.S3KEY.<verb>, for users of the system account.
 *
 * A new secret is encrypted to a one-time xkey of the request, so that no subscriber, advisory or
 * trace has it. A request that is repeated with the same xkey gets the same key.
 *
 * SET brings a secret along, encrypted to an xkey of the meta leader. If the leader cannot read it,
 * nothing changes, and the answer has that xkey in "seal_to". */
#pragma once

#include "catalog/keys/stored_key.h"
#include "stream/call/call.h"

/* On any worker; each takes call. */
void key_api_on_create(ApiCall *call);
void key_api_on_list(ApiCall *call);
void key_api_on_connections(ApiCall *call);
void key_api_on_update(ApiCall *call);
void key_api_on_rotate(ApiCall *call);
void key_api_on_set(ApiCall *call);
void key_api_on_revoke(ApiCall *call);

/* Takes call, whose entry is applied. */
void key_api_answer(ApiCall *call, const StoredKey *key);
/* This answers a revocation. created_ns is the key's, or 0 if that is not known. */
void key_api_answer_revocation(ApiCall *call, int64_t created_ns);
