#include "base/wait.h"

static Wait *wait_of(Link *link) {
    return CONTAINER_OF(link, Wait, link);
}

void wait_add_until(List *waits, Wait *wait, uint64_t mark) {
    Link *before = waits->prev;
    while (before != waits && wait_of(before)->mark > mark)
        before = before->prev;
    wait->mark = mark;
    list_push_front(before, &wait->link);
}

static void end_up_to(List *waits, uint64_t mark, WaitEnd end) {
    List due;
    list_init(&due);
    while (!list_is_empty(waits) && (mark == UINT64_MAX || wait_of(waits->next)->mark <= mark))
        list_push_back(&due, list_pop_front(waits));
    for (Link *link; (link = list_pop_front(&due));)
        wait_of(link)->done(wait_of(link), end);
}

void waits_end(List *waits, WaitEnd end) {
    end_up_to(waits, UINT64_MAX, end);
}

void waits_reach(List *waits, uint64_t mark) {
    end_up_to(waits, mark, WAIT_READY);
}
