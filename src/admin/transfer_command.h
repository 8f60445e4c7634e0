/* holdwater transfer: gives the streams of one account to another. */
#pragma once

int transfer_command_run(int argc, char **argv);
