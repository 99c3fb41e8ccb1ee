/* What client.c provides to watch.c and lock.c. */
#ifndef KVORUM_REQUEST_H
#define KVORUM_REQUEST_H

#include "kvorum.h"

enum {
    KV_FIRST_BACKOFF = 50,
    KV_SUBJECT_SIZE = 1100, /* an operation, and a key of up to 1024 bytes */
    KV_STORE_SIZE = 64,     /* the UID of a store */
};

typedef struct {
    const char *subject;
    const void *body;
    int size;
    bool write;              /* The request must take effect only once. */
    const char *if_revision; /* nullptr for none */
    int64_t timeout;         /* for all attempts together */
    int64_t wait;            /* how long the server may take to answer a long poll */
} kv_request;

/* Repeats a request until it is answered. Destroy the reply. */
natsMsg *kv_send(const kv_client *kv, kv_request request, kv_error *error);

/* Encodes a key after an operation such as "kv.get.": /db/primary is db.primary, and db/primary is ~.db.primary. */
bool kv_subject(char subject[KV_SUBJECT_SIZE], const char *operation, const char *key, kv_error *error);

/* Returns the empty string if the header is absent. */
const char *kv_header(natsMsg *reply, const char *name);

/* Fills in an error, and returns false. */
bool kv_fail(kv_error *error, const char *kind, const char *message);
bool kv_temporary(const kv_error *error);

/* Returns the time by a monotonic clock that continues while the machine is suspended. */
int64_t kv_now();

static inline int64_t kv_min(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

#endif
