/* holdwater replicate: scales up the streams that have one replica, and waits for the new ones. */
#pragma once

int replicate_command_run(int argc, char **argv);
