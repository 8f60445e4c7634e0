/* Reads back a whole stream that jspub, kvput or objput has written. */
#pragma once

/* --name is the stream. The result's digest covers the messages behind the sequence --after. */
void run_scan(void);
