/* The Redis clients of random runs. They send pipelines for the keys of cluster_redis_keys.h, and
 * note the replies there. */
#pragma once

/* Server via is running. This sends any pipeline, or closes one, unless too many are open. */
void redis_clients_use(unsigned via, bool may_flush);
/* The bucket has had only one replica at some time. */
void redis_clients_note_single_replica(void);
/* After the last fault, each pipeline ends, and each server takes writes and reads all keys. */
void redis_clients_audit(void);
/* This closes all pipelines, before keys_forget. */
void redis_clients_forget(void);
