/* Reports the server's state to its service manager (systemd's NOTIFY_SOCKET). */
#pragma once

/* Sends lines of sd_notify(3), such as "READY=1". Does nothing when nobody wants to know. */
void service_manager_tell(const char *state);
