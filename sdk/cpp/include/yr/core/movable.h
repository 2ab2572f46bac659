/* Arrays of numbers that a garbage collector may move. */
#ifndef YR_CORE_MOVABLE_H
#define YR_CORE_MOVABLE_H

/* The optional third part of a value of YR_KIND_NUMBERS. The second part then gives only the array's size.
 * The core calls both functions on the calling thread, and does not wait for the node in between. */
typedef struct yr_movable {
    void *(*pin)(void *context); /* the array's address, or NULL if memory has run out */
    void (*unpin)(void *context, void *address);
    void *context;
} yr_movable;

#endif
