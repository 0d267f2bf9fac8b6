/* A minimal init for commands that happen to run as process 1 of a container. */
#ifndef OS_CONTAINER_INIT_H
#define OS_CONTAINER_INIT_H

/* In process 1, forks and returns only in the child, where signals have their default effects.
 * Process 1 stays behind to forward signals to the child and to reap orphans, and exits with the
 * child's status. In any other process this does nothing. Call it before opening any descriptor or
 * starting any thread. */
void container_init_fork(void);

#endif
