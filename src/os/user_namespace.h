/* In a user namespace, as in a rootless container, the kernel reports every user who is not mapped into
 * it under one ID, the overflow user. That ID then identifies no one, even if it is mapped too. */
#ifndef OS_USER_NAMESPACE_H
#define OS_USER_NAMESPACE_H

#include <sys/types.h>

/* Returns the overflow user, or (uid_t)-1, which no process has, if every user is mapped. */
uid_t user_namespace_overflow_user(void);

#endif
