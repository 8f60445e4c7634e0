/* Waits for the seal of a failed log: until then nobody knows whether the block whose write
 * failed is on the disk. */
#include "base/mem.h"
#include "store/log/log_private.h"

static void on_back(Worker *here, Mail *mail) {
    LogWait *wait = (LogWait *)mail;
    wait->done(here, wait);
}

static void give_back(const Log *log, LogWait *wait) {
    if (!log->is_threaded) {
        wait->done(wait->home, wait);
        return;
    }
    wait->mail.next = NULL;
    wait->mail.arrive = on_back;
    worker_post_now(wait->home, &wait->mail);
}

static void on_wait(Worker *here, Mail *mail) {
    (void)here;
    LogWait *wait = (LogWait *)mail;
    Log *log = wait->log;
    if (!log_is_failed(log)) {
        give_back(log, wait);
        return;
    }
    mail->next = log->seal_waits;
    log->seal_waits = mail;
}

void log_wait_for_seal(Log *log, LogWait *wait) {
    wait->log = log;
    wait->mail.arrive = on_wait;
    mailbox_post(log->box, &wait->mail);
}

/* In the order in which they came. */
void log_end_waits(Log *log) {
    Mail *first = NULL;
    for (Mail *mail = log->seal_waits, *next; mail; mail = next) {
        next = mail->next;
        mail->next = first;
        first = mail;
    }
    log->seal_waits = NULL;
    for (Mail *mail = first, *next; mail; mail = next) {
        next = mail->next;
        give_back(log, (LogWait *)mail);
    }
}

void log_drop_waits(Log *log) {
    for (Mail *mail = log->seal_waits, *next; mail; mail = next) {
        next = mail->next;
        mem_free(mail);
    }
    log->seal_waits = NULL;
}
