/* Intrusive doubly linked lists, for heap objects that are removed in any order.
 *
 * The list is a pointer to its first item, and an item has the fields
 *
 *     struct item *next, **link;
 *
 * `link` is the address of the pointer to the item: the list head, or the previous item's `next`.
 * So an item can be removed in constant time without knowing which list it is in. */
#ifndef BASE_LIST_H
#define BASE_LIST_H

/* Adds the item at the front of the list whose head is `first`. */
#define LIST_ADD(first, item)                                                                      \
    do {                                                                                           \
        (item)->next = (first);                                                                    \
        (item)->link = &(first);                                                                   \
        if ((item)->next)                                                                          \
            (item)->next->link = &(item)->next;                                                    \
        (first) = (item);                                                                          \
    } while (0)

/* Removes the item from its list. */
#define LIST_REMOVE(item)                                                                          \
    do {                                                                                           \
        *(item)->link = (item)->next;                                                              \
        if ((item)->next)                                                                          \
            (item)->next->link = (item)->link;                                                     \
    } while (0)

#endif
