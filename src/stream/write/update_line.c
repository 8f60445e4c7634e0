#include "stream/write/update_line.h"

#include "base/mem.h"
#include "io/clock.h"

/* Time to read the value and to update it. */
static const uint64_t turn_ns = 10 * 1000000;
/* Without an update there is no race any more. Nor does anybody wait longer for the log,
 * or a winner for the turns of others. */
static const uint64_t rest_ns = 50 * 1000000;

struct UpdateLine {
    UpdateLines *lines;
    uint64_t key;
    List losers, winners;
    uint64_t winners_since_ns;
    Timer timer;
    bool is_moving;
};

static void set_timer(UpdateLine *line, uint64_t after_ns) {
    timer_set(line->lines->stream->group.home, &line->timer, clock_mono_ns() + after_ns);
}

static void answer_all(UpdateLines *lines, List *waiting) {
    for (Link *who; (who = list_pop_front(waiting));)
        lines->answer(lines->stream, who);
}

/* Answers all that wait. */
static void update_line_end(UpdateLine *line) {
    UpdateLines *lines = line->lines;
    timer_cancel(lines->stream->group.home, &line->timer);
    (void)map64_remove(&lines->lines, line->key);
    answer_all(lines, &line->losers);
    answer_all(lines, &line->winners);
    mem_free(line);
}

static void on_timer(Timer *timer) {
    update_line_end(CONTAINER_OF(timer, UpdateLine, timer));
}

UpdateLine *update_line_new(UpdateLines *lines, uint64_t key) {
    UpdateLine *line = mem_alloc(sizeof *line);
    *line = (UpdateLine){.lines = lines, .key = key};
    list_init(&line->losers);
    list_init(&line->winners);
    timer_init(&line->timer, on_timer);
    map64_put(&lines->lines, key, line);
    set_timer(line, rest_ns);
    return line;
}

bool update_line_is_moving(const UpdateLine *line) {
    return line->is_moving;
}

void update_line_join(UpdateLine *line, Link *who) {
    list_push_back(&line->losers, who);
}

void update_line_hold_winner(UpdateLine *line, Link *who) {
    if (list_is_empty(&line->winners))
        line->winners_since_ns = clock_mono_ns();
    list_push_back(&line->winners, who);
}

void update_line_next(UpdateLine *line) {
    Link *who = list_pop_front(&line->losers);
    line->is_moving = who != NULL;
    set_timer(line, line->is_moving ? turn_ns : rest_ns);
    if (who)
        line->lines->answer(line->lines->stream, who);
    if (!who || clock_mono_ns() - line->winners_since_ns >= rest_ns)
        answer_all(line->lines, &line->winners);
}

void update_line_on_update(UpdateLine *line) {
    set_timer(line, rest_ns);
}

void update_lines_done(UpdateLines *lines) {
    uint64_t key;
    void *line;
    while (map64_next(&lines->lines, &(size_t){0}, &key, &line))
        update_line_end(line);
    map64_done(&lines->lines);
    lines->lines = (Map64){0};
}
