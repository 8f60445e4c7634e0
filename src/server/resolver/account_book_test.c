#include "server/resolver/account_book.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "proto/nkey.h"

/* Good until the next call. */
static Slice key_of(unsigned number) {
    static char key[NKEY_TEXT_LEN + 1];
    (void)snprintf(key, sizeof key, "A%0*u", NKEY_TEXT_LEN - 1, number);
    return slice_of_text(key);
}

static bool put(AccountBook *book, unsigned number) {
    return account_book_put(book, account_jwt_stand_in(key_of(number), LIT("O")));
}

static void no_more_accounts_come_than_a_server_can_number(void **state) {
    enum { ACCOUNTS = 65000 };
    AccountBook *book = account_book_new();
    for (unsigned i = 0; i < ACCOUNTS; i++)
        assert_true(put(book, i));
    assert_false(account_book_has_room(book, key_of(ACCOUNTS)));
    assert_true(account_book_remove(book, key_of(0))); /* it keeps its index */
    assert_false(put(book, ACCOUNTS));
    assert_null(account_book_find(book, key_of(ACCOUNTS)));
    assert_true(put(book, 0));
    account_book_free(book);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_more_accounts_come_than_a_server_can_number),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
