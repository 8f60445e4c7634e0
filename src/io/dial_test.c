#include "io/dial.h"

#include <netdb.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "io/thread.h"

static sem_t asked, answered;

/* Takes the place of the system's: a DNS server that is silent until the test ends. */
int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints,
                struct addrinfo **out) {
    if (!(hints->ai_flags & AI_NUMERICHOST)) {
        (void)sem_post(&asked);
        (void)sem_wait(&answered);
    }
    return EAI_NONAME;
}

static void look_up(void *cookie) {
    DialAddress addresses[DIAL_ADDRESSES_MAX];
    size_t count;
    *(Status *)cookie = dial_resolve("silent.example", 6222, addresses, &count, NULL);
}

static void a_look_up_that_hangs_is_given_up(void **state) {
    Status status = OK;
    Thread *thread;
    assert_int_equal(thread_start("look-up", look_up, &status, &thread), OK);
    assert_int_equal(sem_wait(&asked), 0);
    dial_give_up_lookups();
    thread_join(thread);
    assert_int_equal(status, ERR_NOT_FOUND);

    status = OK;
    look_up(&status); /* those that were queued end at once, too */
    assert_int_equal(status, ERR_NOT_FOUND);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_look_up_that_hangs_is_given_up)};
    (void)sem_init(&asked, 0, 0);
    (void)sem_init(&answered, 0, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
