/* What careless hands and bad disks do to single files of a server's store. */
#pragma once

/* The server is down. Some of its files rot, are cut short or are gone. */
void damage_files(unsigned n);
/* The server runs. Its files rot, and its scrubber begins a pass. */
void damage_running(unsigned n);
/* Its scrubber begins a pass. */
void damage_scrub(unsigned n);
