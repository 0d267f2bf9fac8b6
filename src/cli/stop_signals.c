/* Catches the signals that stop a command, and delivers them once it has cleaned up. */
#include "stop_signals.h"

#include <stddef.h>

volatile sig_atomic_t stop_signal;

void stop_signals_record(int number)
{
    stop_signal = number;
}

void stop_signals_catch(void (*handler)(int), unsigned flags)
{
    struct sigaction action = {.sa_handler = handler, .sa_flags = (int)flags}, hangup;
    sigfillset(&action.sa_mask);
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN)
        sigaction(SIGHUP, &action, NULL);
}

void stop_signals_deliver(void)
{
    if (stop_signal == SIGTERM || stop_signal == SIGHUP) {
        signal(stop_signal, SIG_DFL);
        raise(stop_signal);
    }
}
