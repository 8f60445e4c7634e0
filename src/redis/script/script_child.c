#include "redis/script/script_child.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/log.h"
#include "io/atomic_count.h"
#include "io/clock.h"
#include "io/memory_use.h"
#include "io/worker/thread_load.h"
#include "journal/store_memory.h"
#include "redis/database_private.h"
#include "redis/redis_call.h"
#include "redis/script/side_process.h"
#include "stream/message/stream_wait.h"

#define PROGRAM "holdwater-lua"

enum {
    /* A script that takes longer is killed, and writes nothing. */
    CPU_MS_MAX = 1000,
    WALL_S_MAX = 30,
    /* The clocks of a script are read so often, and a script that waits for a process looks so. */
    WATCH_MS = 20,
    /* A child ends when it has been idle for so long. If another bucket waits for a process, it
     * ends after the shorter time, idle or not. */
    IDLE_S_MAX = 60,
    SHARED_MS = 200,
    /* One child may take such a part of the server's memory, and all new ones together the other.
     * Beyond their number, a script waits. */
    PARTS_FOR_ONE = 16,
    PARTS_FOR_NEW = 8,
    CHILDREN_MAX = 256,
    LOG_LINES_PER_S_MAX = 10,
    READ_BYTES = 16 * 1024,
    BYTES_PER_US = 1024,
    US_PER_FRAME = 5,
};

struct ScriptChild {
    ObjectState state;
    SideProcess *process; /* It is NULL unless one runs. The fields up to timer belong to it. */
    Worker *home;
    Watch watch;
    ScriptHandoffs *handoffs;
    bool is_readable, has_hung_up, has_answered;
    bool has_served_reader;                /* It has run a script of a login that may not write. */
    size_t memory_bytes, memory_bytes_max; /* The first is claimed. */
    uint64_t started_ns, used_ns;
    Timer timer;
    Buf input;
    List waits;
    uint64_t log_second;
    unsigned log_lines;

    Unit *unit; /* It is NULL unless a script runs. The rest belongs to that. */
    uint64_t began_ns, work_us_before;
    uint64_t cpu_ns_before; /* It is read at the first look, so a short script needs no look. */
    bool has_looked, is_overdue;
};

static AtomicCount children, waiting_buckets;

static void set_timer(ScriptChild *child, unsigned ms) {
    timer_set(child->home, &child->timer, child->home->now_ns + (uint64_t)ms * NS_PER_MS);
}

static void end_process(ScriptChild *child) {
    if (!child->process)
        return;
    watch_remove(child->home, &child->watch);
    (void)close(child->watch.fd);
    side_process_end(child->process);
    child->process = NULL;
    memory_unclaim(child->memory_bytes);
    (void)atomic_count_sub(&children, 1);
    timer_cancel(child->home, &child->timer);
}

/* ---- time ---- */

static bool should_give_way(const ScriptChild *child) {
    return atomic_count_get(&waiting_buckets) &&
           child->home->now_ns - child->started_ns > (uint64_t)SHARED_MS * NS_PER_MS;
}

/* The server's part is estimated, as its thread does other work in between. */
static void check_clocks(ScriptChild *child) {
    Unit *unit = child->unit;
    const uint64_t cpu_ns = child->process ? side_process_cpu_ns(child->process) : 0;

    if (!child->has_looked || cpu_ns < child->cpu_ns_before)
        child->cpu_ns_before = cpu_ns;
    child->has_looked = true;
    const uint64_t work_ns = (unit->total_work_us - child->work_us_before) * NS_PER_US;
    if (cpu_ns - child->cpu_ns_before + work_ns > (uint64_t)CPU_MS_MAX * NS_PER_MS)
        unit_fail(unit, "ERR the script has used more than %d ms of CPU time, and wrote nothing",
                  CPU_MS_MAX);
    else if (child->home->now_ns - child->began_ns > (uint64_t)WALL_S_MAX * NS_PER_S)
        unit_fail(unit, "ERR the script has taken more than %d s, and wrote nothing", WALL_S_MAX);
    else
        return;
    child->is_overdue = true;
}

/* A command that the script has called sees that its unit has failed, and ends. */
static void on_timer(Timer *timer) {
    ScriptChild *child = CONTAINER_OF(timer, ScriptChild, timer);

    if (child->unit) {
        check_clocks(child);
        set_timer(child, WATCH_MS);
        if (child->is_overdue || !child->process)
            waits_end(&child->waits, WAIT_READY);
    } else if (should_give_way(child) ||
               child->home->now_ns - child->used_ns > (uint64_t)IDLE_S_MAX * NS_PER_S) {
        end_process(child);
        buf_done(&child->input);
    } else {
        set_timer(child, SHARED_MS);
    }
}

/* It ends when the socket has news, or the script is overdue. */
static bool await(ScriptChild *child) {
    if (child->is_overdue || child->unit->round->is_stopped)
        return false;
    wait_add(&child->waits, child->unit->wait);
    return unit_await(child->unit) && !child->is_overdue;
}

/* ---- frames ---- */

static void on_socket(Watch *watch, uint32_t events) {
    ScriptChild *child = CONTAINER_OF(watch, ScriptChild, watch);

    child->has_hung_up |= (events & (EPOLLHUP | EPOLLERR)) != 0;
    child->is_readable |= (events & EPOLLIN) || child->has_hung_up;
    if (child->unit)
        waits_end(&child->waits, WAIT_READY);
    else if (child->is_readable) /* It has ended, or speaks unasked. */
        end_process(child);
}

static void fail_to_start(ScriptChild *child, Slice why) {
    Buf text = {0};

    for (size_t i = 0; i < why.len && i < READ_BYTES; i++)
        buf_append_char(&text, why.ptr[i] >= ' ' && why.ptr[i] <= '~' ? why.ptr[i] : '?');
    if (script_child_may_log(child))
        LOG_ERR("Cannot run Redis scripts:",
                "%s next=\"install " PROGRAM " of this release beside holdwater\"",
                buf_text(&text));
    unit_fail(child->unit,
              "ERR the server cannot run " PROGRAM ", which scripts need; see its log");
    buf_done(&text);
}

static void fail_for_end(ScriptChild *child) {
    Buf why = {0};

    if (side_process_write_failure(child->process, &why))
        fail_to_start(child, buf_slice(&why));
    else if (!child->has_answered)
        fail_to_start(child, LIT(PROGRAM " has ended at its start; it needs the libraries of "
                                         "Lua 5.1, lua-cjson and lua-bitop"));
    else
        unit_fail(child->unit,
                  "ERR the process of the script has ended, and the script wrote nothing; unless "
                  "the server's log names a cause, a pattern may have recursed too deeply");
    buf_done(&why);
}

void script_child_reject(ScriptChild *child) {
    unit_fail(child->unit, "ERR the process of the script is out of order; it wrote nothing");
    end_process(child);
}

/* A child that has ended may have said why, so that is left to the next read. */
static bool send_frame(ScriptChild *child, ScriptFrameType type, Slice body) {
    char head[SCRIPT_HEAD_BYTES];
    Slice first = slice_from(head, sizeof head);
    bool has_waited = false;

    script_head_put(head, type, body.len);
    if (child->has_answered) {
        handoff_open(&child->handoffs->of_server);
        if (handoff_put(&child->handoffs->of_child, first, body))
            return true;
    }
    while (first.len + body.len) {
        struct iovec parts[] = {{(void *)first.ptr, first.len}, {(void *)body.ptr, body.len}};
        const ssize_t n = sendmsg(
            child->watch.fd, &(struct msghdr){.msg_iov = parts, .msg_iovlen = 2}, MSG_NOSIGNAL);
        if (n >= 0) {
            body = slice_from_at(body, (size_t)n > first.len ? (size_t)n - first.len : 0);
            first = slice_from_at(first, (size_t)n);
            unit_count_work(child->unit, (size_t)n / BYTES_PER_US);
        } else if (errno != EAGAIN) {
            break;
        } else if (watch_change(child->home, &child->watch, EPOLLIN | EPOLLOUT | EPOLLET) != OK ||
                   !await(child)) {
            return false;
        } else {
            has_waited = true;
        }
    }
    return !has_waited || watch_change(child->home, &child->watch, EPOLLIN | EPOLLET) == OK;
}

/* The worker waits as long as it would run the script itself in one turn. A later answer comes on
 * the socket. The wait counts for the turn, but not as the script's CPU time. */
static void take_from_handoff(ScriptChild *child) {
    const uint64_t began_ns = clock_mono_ns();
    char *to = buf_reserve(&child->input, HANDOFF_BYTES_MAX);

    child->input.len =
        handoff_take(&child->handoffs->of_server, WORK_US_MAX * NS_PER_US, to, HANDOFF_BYTES_MAX);
    const uint64_t waited_ns = clock_mono_ns() - began_ns;
    child->unit->work_us += waited_ns / NS_PER_US;
    thread_load_add_wait(waited_ns);
}

static size_t frame_size(const Buf *input) {
    return SCRIPT_HEAD_BYTES +
           (input->len < SCRIPT_HEAD_BYTES ? 0 : (size_t)bytes_get_u32(input->ptr));
}

static bool receive_frame(ScriptChild *child, ScriptFrame *out_frame) {
    Buf *input = &child->input;

    buf_reset(input);
    if (child->has_answered)
        take_from_handoff(child);
    size_t size = frame_size(input);
    if (input->len && input->len != size)
        return false;
    while (input->len < size) {
        if (!child->is_readable) {
            if (!await(child))
                return false;
            continue;
        }
        char *to =
            buf_reserve(input, size - input->len > READ_BYTES ? size - input->len : READ_BYTES);
        const size_t room = input->cap - input->len;
        const ssize_t n = recv(child->watch.fd, to, room, 0);
        if (n == 0 || (n < 0 && errno != EAGAIN)) {
            fail_for_end(child);
            return false;
        }
        child->is_readable = n > 0 && ((size_t)n == room || child->has_hung_up);
        input->len += n > 0 ? (size_t)n : 0;
        size = frame_size(input);
        /* An honest child has the whole frame in its memory. */
        if (size > child->memory_bytes || input->len > size)
            return false;
    }
    child->is_readable = child->has_hung_up;
    child->has_answered = true;
    *out_frame = (ScriptFrame){(unsigned char)input->ptr[SCRIPT_HEAD_BYTES - 1],
                               slice_from_at(buf_slice(input), SCRIPT_HEAD_BYTES)};
    unit_count_work(child->unit, US_PER_FRAME + size / BYTES_PER_US);
    return true;
}

/* ---- memory ---- */

static bool has_memory_for(ScriptChild *child, size_t bytes) {
    if (bytes <= journal_measure_memory(child->state.stream->js->journal).for_merge)
        return true;
    unit_fail(child->unit, "OOM the server lacks the memory for the script");
    return false;
}

/* The memory grows by half. The server may have to hold a frame of that size too. */
static bool grant_memory(ScriptChild *child) {
    const size_t left = child->memory_bytes_max - child->memory_bytes;
    const size_t more = child->memory_bytes / 2 < left ? child->memory_bytes / 2 : left;
    Status status;

    if (!more)
        unit_fail(child->unit,
                  "ERR the script needs more than %zu MiB of memory, and wrote nothing",
                  child->memory_bytes_max >> 20);
    if (!more || !has_memory_for(child, 2 * more))
        return false;
    memory_claim(more);
    child->memory_bytes += more;
    while ((status = side_process_limit_data(child->process, child->memory_bytes)) == ERR_AGAIN &&
           !unit_has_failed(child->unit)) {
        stream_wait_for_turn(child->state.stream, child->unit->wait);
        (void)unit_await(child->unit);
    }
    if (status != OK)
        unit_fail(child->unit, "OOM the system refuses the script more memory");
    return status == OK;
}

size_t script_child_memory_max(const ScriptChild *child) {
    return child->memory_bytes_max;
}

/* ---- asking ---- */

static bool exchange(ScriptChild *child, ScriptFrameType type, Slice body,
                     ScriptFrame *out_answer) {
    if (child->is_overdue || !send_frame(child, type, body) || !receive_frame(child, out_answer))
        return false;
    while (out_answer->type == SCRIPT_MORE)
        if (!grant_memory(child) || !send_frame(child, SCRIPT_REPLY, (Slice){0}) ||
            !receive_frame(child, out_answer))
            return false;
    if (out_answer->type == SCRIPT_FAILED)
        fail_to_start(child, out_answer->body);
    return out_answer->type != SCRIPT_FAILED;
}

static bool reserve(ScriptChild *child, size_t bytes) {
    char body[sizeof(uint32_t)];
    ScriptFrame answer;

    bytes_put_u32(body, (uint32_t)bytes);
    return exchange(child, SCRIPT_RESERVE, slice_from(body, sizeof body), &answer) &&
           answer.type == SCRIPT_DONE;
}

bool script_child_ask(ScriptChild *child, ScriptFrameType type, Slice body,
                      ScriptFrame *out_answer) {
    if (child->process && (body.len <= SCRIPT_SMALL_BODY_BYTES || reserve(child, body.len)) &&
        exchange(child, type, body, out_answer))
        return true;
    script_child_reject(child);
    return false;
}

bool script_child_may_log(ScriptChild *child) {
    const uint64_t second = child->home->now_ns / NS_PER_S;

    if (second != child->log_second)
        child->log_lines = 0;
    child->log_second = second;
    return child->log_lines < LOG_LINES_PER_S_MAX && ++child->log_lines;
}

/* ---- beginning and ending ---- */

static bool try_to_take_place(uint64_t memory_limit) {
    const uint64_t fitting = memory_limit / PARTS_FOR_NEW / SCRIPT_FIRST_MEMORY_BYTES;
    const uint64_t count = atomic_count_add(&children, 1);

    if (count == 1 || (count <= fitting && count <= CHILDREN_MAX))
        return true;
    (void)atomic_count_sub(&children, 1);
    return false;
}

/* A bucket that has just given way must not take its place back at once. */
static bool take_place(ScriptChild *child, uint64_t memory_limit) {
    if (!atomic_count_get(&waiting_buckets) && try_to_take_place(memory_limit))
        return true;
    bool has_place = false;
    (void)atomic_count_add(&waiting_buckets, 1);
    while (!has_place && await(child))
        has_place = try_to_take_place(memory_limit);
    (void)atomic_count_sub(&waiting_buckets, 1);
    return has_place;
}

static bool start_process(ScriptChild *child) {
    const uint64_t limit = memory_use().limit, part = limit / PARTS_FOR_ONE;

    if (!has_memory_for(child, SCRIPT_FIRST_MEMORY_BYTES) || !take_place(child, limit))
        return false;
    child->process = side_process_start(child->home, PROGRAM, SCRIPT_PROTOCOL,
                                        sizeof(ScriptHandoffs), &child->watch.fd);
    if (!child->process) {
        (void)atomic_count_sub(&children, 1);
        unit_fail(child->unit,
                  "ERR the server cannot open a socket and shared memory for scripts: %s",
                  strerrordesc_np(errno));
        return false;
    }
    child->handoffs = side_process_shared_memory(child->process);
    child->is_readable = child->has_hung_up = child->has_answered = false;
    child->started_ns = child->home->now_ns;
    child->memory_bytes = SCRIPT_FIRST_MEMORY_BYTES;
    child->memory_bytes_max = part > SCRIPT_MEMORY_BYTES_MAX     ? SCRIPT_MEMORY_BYTES_MAX
                              : part < SCRIPT_FIRST_MEMORY_BYTES ? SCRIPT_FIRST_MEMORY_BYTES
                                                                 : part;
    memory_claim(child->memory_bytes);
    if (watch_add(child->home, &child->watch, EPOLLIN | EPOLLET) == OK)
        return true;
    unit_fail(child->unit, "ERR the server cannot watch a socket for scripts");
    end_process(child);
    return false;
}

static void init(ObjectState *state) {
    ScriptChild *child = CONTAINER_OF(state, ScriptChild, state);

    child->watch.fire = on_socket;
    timer_init(&child->timer, on_timer);
    list_init(&child->waits);
}

/* The round ends a script that runs, and that kills the process. */
static void stop(ObjectState *state) {
    ScriptChild *child = CONTAINER_OF(state, ScriptChild, state);

    if (child->unit)
        return;
    end_process(child);
    buf_done(&child->input);
}

static const ObjectStateOps CHILD_OPS = {sizeof(ScriptChild), init, stop, stop};

ScriptChild *script_child_begin(Unit *unit) {
    if (!unit->round && !unit_has_failed(unit))
        unit->state = UNIT_POSTPONED;
    if (unit_has_failed(unit))
        return NULL;
    ScriptChild *child = object_state_get(unit_stream(unit), &CHILD_OPS);
    child->home = unit_stream(unit)->group.home;
    /* A reader that has taken the process over must not get the rights of a writer's script. */
    if (child->has_served_reader && unit->request.may_write)
        end_process(child);
    child->has_served_reader = !unit->request.may_write;
    child->unit = unit;
    child->began_ns = child->home->now_ns;
    child->work_us_before = unit->total_work_us;
    child->has_looked = child->is_overdue = false;
    set_timer(child, WATCH_MS);
    if (child->process || start_process(child))
        return child;
    script_child_end(child);
    return NULL;
}

/* A process does not give memory back, so one that has needed much ends. */
void script_child_end(ScriptChild *child) {
    if (child->unit->round->is_stopped || child->has_hung_up || should_give_way(child) ||
        (child->memory_bytes > SCRIPT_FIRST_MEMORY_BYTES &&
         child->memory_bytes > child->memory_bytes_max / 3 * 2))
        end_process(child);
    child->unit = NULL;
    child->used_ns = child->home->now_ns;
    buf_reset(&child->input);
    if (!child->process)
        timer_cancel(child->home, &child->timer);
}
