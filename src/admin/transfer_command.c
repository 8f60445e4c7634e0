#include "admin/transfer_command.h"

#include <stdio.h>

#include "admin/admin_connect.h"

enum { CODE_LACKS_LEVEL = 10036, ROUNDS_MAX = 5, ROUND_PAUSE_MS = 1000 };

static const char USAGE[] =
    "usage: holdwater transfer [OPTIONS] FROM TO\n"
    "Gives all streams and buckets of the account FROM, which has no JetStream any more, to the\n"
    "account TO. Data from before the configuration had accounts is in '$G', with these quotes.\n"
    "Nothing is copied, and nothing changes if TO uses one of their names or subjects.\n"
    "It needs a user of the system account.\n" ADMIN_USAGE;

/* A cluster that has just started may have yet to elect a leader, and to commit its level. */
static json_t *request(Side *side, const char *from, const char *to) {
    for (int round = 1;; round++, nats_Sleep(ROUND_PAUSE_MS)) {
        json_t *answer =
            side_call(side, json_pack("{ssss}", "from", from, "to", to), "ACCOUNT.TRANSFER");
        if (round == ROUNDS_MAX ||
            (side->code != CODE_UNAVAILABLE && side->code != CODE_LACKS_LEVEL))
            return answer;
    }
}

static bool transfer(Side *side, const char *from, const char *to) {
    json_auto_t *answer = request(side, from, to);
    const json_int_t count = number_of(answer, "streams");

    if (answer)
        (void)printf("Transferred %lld stream%s from %s to %s.\n", count, count == 1 ? "" : "s",
                     from, to);
    else if (side->code == CODE_NO_STREAM && side->is_repeated)
        buf_append_lit(side->error,
                       ". An earlier attempt got no answer, and may have transferred them");
    else if (side->code == 0)
        buf_append_lit(
            side->error,
            ". The outcome is unknown: check that all servers are upgraded, and run this again");
    return answer != NULL;
}

int transfer_command_run(int argc, char **argv) {
    Admin admin = {.side.program = "holdwater transfer"};
    const char *help = NULL;
    const Flag flags[] = {ADMIN_FLAGS(&admin), {"help", &help, true}};
    const int first = flags_read(flags, sizeof flags / sizeof flags[0], --argc, ++argv);

    if (help || first < 0 || argc - first != 2 || !argv[first][0]) {
        (void)fputs(USAGE, help ? stdout : stderr);
        return help ? 0 : 2;
    }
    const bool is_done = admin_connect(&admin, ADMIN_SYSTEM) && admin_check_system_user(&admin) &&
                         transfer(&admin.side, argv[first], argv[first + 1]);
    if (!is_done)
        (void)fprintf(stderr, "holdwater transfer: %s\n", buf_text(&admin.error));
    admin_close(&admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    return !is_done;
}
