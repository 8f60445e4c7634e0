/* Core publish and subscribe. Every subscriber checks order and content. */
#pragma once

void run_pubsub(void);
