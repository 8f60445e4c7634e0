/* Version: what the server says it is. */
#pragma once

#define VERSION_PROTOCOL "2.15.1" /* what clients, monitoring and the log see */
#define VERSION_OURS     "0.6.0"

enum { VERSION_API_LEVEL = 5 };

/* The commit that the binary was built from, with "-dirty" when files had changed. */
const char *version_build(void);
