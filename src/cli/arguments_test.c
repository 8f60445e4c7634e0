#include "cli/arguments.h"

#include <setjmp.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

typedef struct Line {
    Buf text;
    Arguments read;
} Line;

__attribute__((format(printf, 1, 2))) static Line parse(const char *format, ...) {
    char *argv[32] = {NULL};
    int argc = 1;
    Line line = {0};
    va_list args;

    va_start(args, format);
    buf_vprintf(&line.text, format, args);
    va_end(args);
    (void)buf_text(&line.text);
    for (char *rest = line.text.ptr; rest;)
        argv[argc++] = strsep(&rest, " ");
    assert_true(arguments_parse(argc, argv, &line.read));
    return line;
}

static void line_done(Line *line) {
    arguments_done(&line->read);
    buf_done(&line->text);
}

#define STORE                                                                                      \
    "c>config= config= server>from= endpoint= region>s3-region= ca-file= credentials-file= "       \
    "key-file= json"
#define LOGIN "operator-dir= creds= nkey= tlsca= tlscert= tlskey= "
#define SIDES                                                                                      \
    "from= to= from-tlsca= from-tlscert= from-tlskey= to-tlsca= to-tlscert= to-tlskey= to-creds= " \
    "to-nkey= "

/* The flags in the parsers of release 0.3.0. "a>b": a is now called b. "=": it takes a value. The
 * commands of holdwater-client used getopt_long_only, which takes any unique prefix. */
static const struct {
    const char *line, *flags;
} RELEASED[] = {
    {"backup dir target", STORE " keep= repair"},
    {"backup --list target", STORE " verify"},
    {"backup --verify target", STORE " list"},
    {"restore target dir", STORE " at= seq= standalone"},
    {"restore --plan a b c", STORE},
    {"check-store dir", "key-file= json"},
    {"decrypt-archive archive target", "key-file="},
    {"import dir", "sd>store_dir= store_dir= key-file= dry-run partial standalone json"},
    {"export-stream target", "stream= account= from= config= at= key-file= work-dir= endpoint= "
                             "region>s3-region= ca-file= credentials-file="},
    {"init --hosts a --out dir",
     "days= name= store-dir= bind-host port= cluster-port= monitor-port= s3-port= backup-to= "
     "backup-endpoint= backup-region= backup-ca= backup-every= backup-keep= help h>help"},
    {"init --update --out dir", "days= redis-port="},
    {"init --add-host a --out dir", "days="},
    {"init --renew --out dir", "days="},
    {"backup --cluster", LOGIN "server= region= json"},
    {"restore target --stream S",
     LOGIN "server>to= config= c>config= at= from= key-file= work-dir= endpoint= region>s3-region= "
           "ca-file= credentials-file= to= account= as= replicas= json"},
    {"status", LOGIN "server= json help"},
    {"key create name", LOGIN "server= bucket= account= expires= json help"},
    {"key list", LOGIN "server= json help"},
    {"key revoke name", LOGIN "server= json help"},
    {"replicate", LOGIN "server= replicas= account= stream= help"},
    {"failover --from a --to b", LOGIN "server= from= to= dry-run force help"},
    {"transfer A B", LOGIN "server= help"},
    {"move --from a --to b",
     SIDES "from-creds= from-nkey= replicas= clusters= mirror-above= all dry-run help"},
    {"copy-redis", SIDES "operator-dir= bucket= replicas= ttl= match= follow verify "
                         "sentinel-master= source-name= allow-mass-delete help"},
};

/* Before and after the other arguments, with one dash and two, with and without "=". */
static void expect_spelling(const char *base, Slice spelling, const char *name, bool has_value) {
    for (int way = 0; way < 8; way++) {
        const int at = (int)(way & 1 ? strlen(base) : strcspn(base, " "));
        const char *value = !has_value ? "" : way & 2 ? "=-v=1" : " -v=1";
        Line line = parse("%.*s %s%.*s%s%s", at, base, way & 4 ? "-" : "--", SLICE_ARG(spelling),
                          value, base + at);
        const char *read =
            way & 1 ? flag_text(&line.read, name) : flag_text_at(&line.read, name, 0);
        if (line.read.mistake.len || !read || strcmp(read, has_value ? "-v=1" : "") != 0)
            fail_msg("%s with %.*s: %s", base, SLICE_ARG(spelling), buf_text(&line.read.mistake));
        line_done(&line);
    }
}

static bool is_unique(const char *flags, Slice prefix) {
    int count = 0;

    for (Slice rest = slice_of_text(flags), flag; slice_cut(&rest, ' ', &flag);)
        count += slice_starts_with(flag, prefix);
    return count == 1;
}

static bool is_status_c(const char *line, Slice spelling) {
    return strcmp(line, "status") == 0 && slice_equal(spelling, LIT("c"));
}

static void every_released_spelling_keeps_its_meaning(void **state) {
    for (size_t i = 0; i < COUNT(RELEASED); i++) {
        Line base = parse("%s", RELEASED[i].line);
        for (Slice rest = slice_of_text(RELEASED[i].flags), flag, old;
             slice_cut(&rest, ' ', &flag);) {
            const bool has_value = slice_ends_with(flag, LIT("="));
            flag.len -= has_value;
            (void)slice_cut(&flag, '>', &old);
            char *name = slice_to_text(flag.ptr ? flag : old);
            do /* "status -c" takes credentials or a configuration, by the file's content */
                expect_spelling(RELEASED[i].line, old,
                                is_status_c(RELEASED[i].line, old) ? "config" : name, has_value);
            while (base.read.command->is_in_client && --old.len &&
                   is_unique(RELEASED[i].flags, old));
            mem_free(name);
        }
        line_done(&base);
    }
}

static void a_mistake_is_named(void **state) {
    static const char *const cases[][2] = {
        {"restore a b --at", "--at needs a value"},
        {"restore a b --as x", "--as needs --stream"},
        {"restore a --plan --at 1", "--at does not go with --plan"},
        {"backup a --list --drill", "--drill does not go with --list"},
        {"backup a --verfy", "unknown flag --verfy, did you mean \"--verify\"?"},
        {"backup a --accept", "unknown flag --accept"},
        {"failover --from a --to b --f", "unknown flag --f"},
        {"failover --from a --to b --force=false", "--force takes no value"},
        {"failover --from a", "--to is needed"},
        {"status nats://user:secret@host", "too many arguments"},
        {"status --wait", ""},
        {"status --wait 5m --json", ""},
        {"status --wait --jsn", "unknown flag --jsn, did you mean \"--json\"?"},
        {"status --=", "unknown flag --"},
        {"key revoke", "an argument is missing"},
        {"key revoke -- --json", ""},
        {"key --account list create name", ""},
        {"restore a b --key-file --stream", ""},
        {"healthcheck -js -m 1", ""},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        Line line = parse("%s", cases[i][0]);
        assert_string_equal(buf_text(&line.read.mistake), cases[i][1]);
        line_done(&line);
    }
}

static void each_row_can_be_selected(void **state) {
    for (const Command *form = COMMANDS; form->name; form++) {
        Line line = form->if_flag ? parse("%s --%s", form->name, form->if_flag)
                                  : parse("%s %s", form->name, form->if_word ? form->if_word : "");
        assert_ptr_equal(line.read.command, form);
        assert_null(form->groups[FLAG_GROUPS_MAX]);
        line_done(&line);
    }
}

static void each_row_has_help(void **state) {
    for (const Command *form = COMMANDS; form->name; form++) {
        if (!form->if_flag)
            continue;
        Line line = parse("%s word --%s --help", form->name, form->if_flag);
        assert_ptr_equal(line.read.command, form);
        assert_true(flag_is_given(&line.read, "help"));
        line_done(&line);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_released_spelling_keeps_its_meaning),
        cmocka_unit_test(a_mistake_is_named),
        cmocka_unit_test(each_row_can_be_selected),
        cmocka_unit_test(each_row_has_help),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
