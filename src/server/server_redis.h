/* What the pages of the monitoring port need of server_redis.c. */
#pragma once

#include "config/options.h"
#include "front/redis/redis_port.h"
#include "monitor/monitor.h"

/* Clients reach the Redis port here, which is bound to port. The host lies in arena, and is empty
 * if the options name none. */
RedisAddress server_redis_address(const Options *all, uint16_t port, Arena *arena);
/* The other servers name the Redis port so. Without a host in the options, that is the first
 * address of the machine. */
RedisAddress server_redis_cluster_address(const Options *all, uint16_t port, Arena *arena);
/* This is MonitorFacts.add_redis_use, and cookie is the server. */
void server_add_redis_use(void *cookie, const Worker *here, RedisUse *sum);
