/*
 * A small Kvorum client on nats.c: keys, a watch of one key, and a lock.
 *
 * Times are milliseconds. A function that can fail returns false or nullptr, and then fills in its kv_error.
 */
#ifndef KVORUM_H
#define KVORUM_H

#include <stdint.h>

#include <nats/nats.h>

/* A failure. Its kind is one of the protocol's, or closed, lock_lost or lock_timeout. */
typedef struct {
    char kind[32];
    char message[256];
} kv_error;

bool kv_error_is(const kv_error *error, const char *kind);

/* Reports whether a write that has failed with this error may have been applied. */
bool kv_maybe_applied(const kv_error *error);

/* A connection. Any thread may use it. */
typedef struct {
    natsConnection *nats;
    int64_t timeout; /* of each call, including kv_connect */
} kv_client;

/* Connects to one of the nodes, whose URLs are separated by commas. The options have any login or TLS settings. */
bool kv_connect(kv_client *kv, const char *servers, natsOptions *options, int64_t timeout, kv_error *error);
void kv_close(kv_client *kv);

/* The state of a key. If the key does not exist, value is nullptr and the numbers are 0. */
typedef struct {
    const char *value; /* It is followed by a zero byte, and may contain some. */
    int size;
    int64_t create_revision, mod_revision, version;
    natsMsg *reply; /* It owns the value. */
} kv_entry;

void kv_entry_destroy(kv_entry *entry);

/* Reads a key. The result reflects every write that was acknowledged before the call. Destroy the entry. */
bool kv_get(const kv_client *kv, const char *key, kv_entry *entry, kv_error *error);

constexpr int64_t KV_ANY_REVISION = -1;

/*
 * Writes a key, and stores its new mod revision unless revision is nullptr. It fails with compare_failed unless
 * if_revision is the key's mod revision, 0 for a key that does not exist, or KV_ANY_REVISION.
 */
bool kv_put(const kv_client *kv, const char *key, const void *value, int size, int64_t if_revision, int64_t *revision,
            kv_error *error);

/* Deletes a key, and stores whether it existed. */
bool kv_delete(const kv_client *kv, const char *key, bool *existed, kv_error *error);

/* Follows the newest state of one key, and may skip states in between. One thread at a time may use it. */
typedef struct kv_watch kv_watch;

kv_watch *kv_watch_open(const kv_client *kv, const char *key, kv_error *error);

/*
 * Returns the key's state at first, and afterwards waits until that has changed. During an outage, it prints warnings
 * and keeps trying. Destroy the entry.
 */
bool kv_watch_next(kv_watch *watch, kv_entry *entry, kv_error *error);
void kv_watch_close(kv_watch *watch);

/* A held lock, which a thread renews. */
typedef struct kv_lock kv_lock;

/* Waits for the lock, and fails with lock_timeout after the timeout. A waiter that loses its place queues again. */
kv_lock *kv_lock_acquire(const kv_client *kv, const char *name, int64_t ttl, int64_t timeout, kv_error *error);

/* Returns the fencing token. Every later holder has a greater one. */
int64_t kv_lock_fence(const kv_lock *lock);

/* Fails with lock_lost unless the lock can still be relied on. Call it before each step of the work. */
bool kv_lock_check(kv_lock *lock, kv_error *error);

/* Writes a key only if the lock is held when the store applies the write. The key and the value must be UTF-8. */
bool kv_lock_put(kv_lock *lock, const char *key, const char *value, kv_error *error);

/* Releases and frees the lock, and fails with lock_lost if it was lost before. The work must have stopped. */
bool kv_lock_release(kv_lock *lock, kv_error *error);

#endif
