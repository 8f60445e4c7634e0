/* Many watchers of one bucket, each on its own connection. */
#pragma once

void run_kvwatch(void);
