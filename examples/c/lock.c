/*
 * A lock with a lease of its own, which a thread renews. The same thread observes the head of the lock's queue, and so
 * notices when the holder's key is deleted. Revoking the lease releases the lock, or leaves the queue.
 */
#include <inttypes.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "request.h"

enum {
    TRUSTED_PERCENT = 95, /* of the TTL. The rest allows for clock drift and for stopping the work. */
    OBSERVE_WAIT = 2000,
    STEP_TIMEOUT = 5000,
};

struct kv_lock {
    const kv_client *kv;
    char *name; /* as a JSON string */
    int64_t ttl, fence;
    char lease[17];
    char store[KV_STORE_SIZE];
    pthread_t keeper;
    bool held;
    int64_t observed;            /* the mod revision of the head of the queue */
    _Atomic int64_t renewed;     /* when the last acknowledged renewal was sent */
    _Atomic(const char *) ended; /* why the lock is no longer held */
};

/* Returns text as a JSON string, or nullptr without memory. Free the result. */
static char *quote(const char *text)
{
    char *quoted = malloc(strlen("\\u0000") * strlen(text) + sizeof "\"\"");
    if (quoted == nullptr)
        return nullptr;
    char *end = stpcpy(quoted, "\"");
    for (const unsigned char *byte = (const unsigned char *)text; *byte != '\0'; byte++) {
        if (*byte < ' ' || *byte == '"' || *byte == '\\')
            end += sprintf(end, "\\u%04x", *byte);
        else
            *end++ = (char)*byte;
    }
    strcpy(end, "\"");
    return quoted;
}

/*
 * Returns the value of a field in a JSON reply, after any opening quote, or "" if it is absent. This is enough for the
 * replies below, in which no name occurs twice. Keys and values cannot match, because their quotes are escaped.
 */
static const char *field(natsMsg *reply, const char *name)
{
    char pattern[32];
    int length = snprintf(pattern, sizeof pattern, "\"%s\":", name);
    const char *found = strstr(natsMsg_GetData(reply), pattern);
    return found == nullptr ? "" : found + length + strspn(found + length, " \"");
}

static int64_t number(natsMsg *reply, const char *name)
{
    return strtoll(field(reply, name), nullptr, 10);
}

static bool field_is(natsMsg *reply, const char *name, const char *value)
{
    return strncmp(field(reply, name), value, strlen(value)) == 0;
}

/* Records the first reason, and returns false. A lock that was lost stays lost. */
static bool lose(kv_lock *lock, const char *reason, kv_error *error)
{
    const char *none = nullptr;
    atomic_compare_exchange_strong(&lock->ended, &none, reason);
    return kv_fail(error, "lock_lost", lock->ended);
}

static int64_t trusted_for(const kv_lock *lock)
{
    return lock->renewed + lock->ttl * TRUSTED_PERCENT / 100 - kv_now();
}

bool kv_lock_check(kv_lock *lock, kv_error *error)
{
    if (lock->ended != nullptr || trusted_for(lock) <= 0)
        return lose(lock, "the lease was not renewed in time", error);
    return true;
}

int64_t kv_lock_fence(const kv_lock *lock)
{
    return lock->fence;
}

/* Sends a request with a formatted body. Destroy the reply. */
static natsMsg *send_json(const kv_lock *lock, kv_request request, kv_error *error, const char *format, ...)
{
    char *body;
    va_list arguments;
    va_start(arguments);
    request.size = vasprintf(&body, format, arguments);
    va_end(arguments);
    if (request.size < 0) {
        kv_fail(error, "unavailable", "out of memory");
        return nullptr;
    }
    request.body = body;
    natsMsg *reply = kv_send(lock->kv, request, error);
    free(body);
    return reply;
}

/* Reports whether there is a reply from the store that granted the lease. Fences mean nothing in another store. */
static bool from_own_store(kv_lock *lock, natsMsg *reply, kv_error *error)
{
    if (reply == nullptr)
        return false;
    const char *store = kv_header(reply, "Kv-Cluster-Uid");
    if (strcmp(store, lock->store) == 0)
        return true;
    if (strcmp(store, "none") == 0)
        return kv_fail(error, "unavailable", "the server does not know its store yet");
    return lose(lock, "the store was restored from a backup, or set up anew", error);
}

static bool renew(kv_lock *lock, kv_error *error)
{
    int64_t sent = kv_now();
    kv_request request = {.subject = "kv.lease.keepalive", .timeout = kv_min(STEP_TIMEOUT, trusted_for(lock))};
    natsMsg *reply = send_json(lock, request, error, "{\"ids\":[\"%s\"]}", lock->lease);
    bool ok = from_own_store(lock, reply, error);
    if (ok && field_is(reply, "error", "lease_not_found"))
        ok = lose(lock, "the lease has expired or was revoked", error);
    else if (ok && *field(reply, "error") != '\0')
        ok = kv_fail(error, "unavailable", "the lease cannot be renewed now");
    else if (ok)
        lock->renewed = sent;
    natsMsg_Destroy(reply);
    return ok;
}

static bool observe(kv_lock *lock, int64_t wait, int64_t timeout, kv_error *error)
{
    kv_request request = {.subject = "kv.elect.observe", .timeout = timeout, .wait = wait};
    natsMsg *reply = send_json(lock, request, error, "{\"name\":%s,\"after\":%" PRId64 ",\"wait\":\"%" PRId64 "ms\"}",
                               lock->name, lock->observed, wait);
    bool ok = from_own_store(lock, reply, error);
    if (ok) {
        int64_t head = number(reply, "create_revision");
        lock->observed = number(reply, "mod_revision");
        if (head == lock->fence)
            lock->held = true;
        else if (number(reply, "revision") >= lock->fence && (head == 0 || head > lock->fence))
            ok = lose(lock, "the lock's key was deleted, or its lease has ended", error);
    }
    natsMsg_Destroy(reply);
    return ok;
}

/* Renews the lease if a third of its TTL has passed, and otherwise observes the queue for up to wait. */
static bool step(kv_lock *lock, int64_t wait, kv_error *error)
{
    if (!kv_lock_check(lock, error))
        return false;
    int64_t until_renewal = lock->renewed + lock->ttl / 3 - kv_now();
    int64_t timeout = kv_min(STEP_TIMEOUT, until_renewal + lock->ttl / 10);
    if (until_renewal <= 0 ? renew(lock, error) : observe(lock, kv_min(wait, until_renewal), timeout, error))
        return true;
    if (!kv_temporary(error))
        return false;
    nats_Sleep(KV_FIRST_BACKOFF);
    return true;
}

static void *keep(void *lock)
{
    kv_error error;
    while (step(lock, OBSERVE_WAIT, &error))
        continue;
    if (!kv_error_is(&error, "lock_lost"))
        fprintf(stderr, "a lock cannot be renewed: %s: %s\n", error.kind, error.message);
    lose(lock, "the renewal has failed", &error);
    return nullptr;
}

static bool grant(kv_lock *lock, kv_error *error)
{
    lock->renewed = kv_now();
    kv_request request = {.subject = "kv.lease.grant", .write = true, .timeout = lock->kv->timeout};
    natsMsg *reply = send_json(lock, request, error, "{\"ttl\":\"%" PRId64 "ms\"}", lock->ttl);
    if (reply == nullptr)
        return false;
    snprintf(lock->lease, sizeof lock->lease, "%.16s", field(reply, "id"));
    snprintf(lock->store, sizeof lock->store, "%s", kv_header(reply, "Kv-Cluster-Uid"));
    natsMsg_Destroy(reply);
    return true;
}

/* Joins the queue, and waits until the lock is held. */
static bool queue(kv_lock *lock, int64_t deadline, kv_error *error)
{
    kv_request request = {.subject = "kv.elect.campaign", .write = true, .timeout = lock->kv->timeout};
    natsMsg *reply = send_json(lock, request, error, "{\"name\":%s,\"lease\":\"%s\"}", lock->name, lock->lease);
    bool ok = from_own_store(lock, reply, error);
    if (ok) {
        lock->fence = number(reply, "fence");
        lock->held = field_is(reply, "held", "true");
        lock->observed = lock->held ? lock->fence : 0;
    }
    natsMsg_Destroy(reply);
    while (ok && !lock->held) {
        int64_t left = deadline - kv_now();
        if (left <= 0)
            return kv_fail(error, "lock_timeout", "the lock was not acquired in time");
        ok = step(lock, kv_min(left, OBSERVE_WAIT), error);
    }
    return ok && kv_lock_check(lock, error);
}

/* Revokes the lease, and reports whether somebody else had removed it or its key. */
static bool revoke_lease(const kv_lock *lock)
{
    kv_error error;
    kv_request request = {.subject = "kv.lease.revoke", .write = true, .timeout = kv_min(lock->kv->timeout, lock->ttl)};
    natsMsg *reply = send_json(lock, request, &error, "{\"id\":\"%s\"}", lock->lease);
    if (reply == nullptr) /* A lease that is not revoked expires, possibly while this request is repeated. */
        return kv_error_is(&error, "lease_not_found") && trusted_for(lock) > 0;
    bool removed = number(reply, "deleted") == 0;
    natsMsg_Destroy(reply);
    return removed;
}

static bool place_lost(const kv_error *error)
{
    return kv_error_is(error, "lock_lost") || kv_error_is(error, "lease_not_found") || kv_error_is(error, "not_held") ||
           kv_error_is(error, "already_held");
}

/* Queues with a new lease, and starts the thread once the lock is held. */
static bool contend(kv_lock *lock, int64_t deadline, kv_error *error)
{
    if (!grant(lock, error))
        return false;
    bool ok = queue(lock, deadline, error);
    if (ok && pthread_create(&lock->keeper, nullptr, keep, lock) != 0)
        ok = kv_fail(error, "unavailable", "cannot start a thread");
    if (!ok)
        revoke_lease(lock);
    return ok;
}

kv_lock *kv_lock_acquire(const kv_client *kv, const char *name, int64_t ttl, int64_t timeout, kv_error *error)
{
    int64_t deadline = kv_now() + timeout;
    kv_lock *lock = malloc(sizeof *lock);
    char *quoted = quote(name);
    kv_fail(error, "unavailable", "out of memory");
    while (lock != nullptr && quoted != nullptr) {
        *lock = (kv_lock){.kv = kv, .name = quoted, .ttl = ttl};
        if (contend(lock, deadline, error))
            return lock;
        if (!place_lost(error))
            break;
        if (kv_now() >= deadline) {
            kv_fail(error, "lock_timeout", "the lock was not acquired in time");
            break;
        }
    }
    free(quoted);
    free(lock);
    return nullptr;
}

bool kv_lock_put(kv_lock *lock, const char *key, const char *value, kv_error *error)
{
    if (!kv_lock_check(lock, error))
        return false;
    char *quoted_key = quote(key);
    char *quoted_value = quote(value);
    natsMsg *reply = nullptr;
    if (quoted_key == nullptr || quoted_value == nullptr)
        kv_fail(error, "unavailable", "out of memory");
    else
        reply = send_json(lock, (kv_request){.subject = "kv.txn", .write = true, .timeout = lock->kv->timeout}, error,
                          "{\"if\":[{\"lock\":%s,\"fence\":%" PRId64 "}],\"then\":[{\"put\":{\"key\":%s,\"value\":%s}}]}",
                          lock->name, lock->fence, quoted_key, quoted_value);
    bool ok = reply != nullptr;
    if (ok && !field_is(reply, "succeeded", "true"))
        ok = lose(lock, "the store refused a write with the lock's fence", error);
    natsMsg_Destroy(reply);
    free(quoted_key);
    free(quoted_value);
    return ok;
}

bool kv_lock_release(kv_lock *lock, kv_error *error)
{
    bool held = kv_lock_check(lock, error);
    lock->ended = "the lock was released";
    if (revoke_lease(lock) && held)
        held = kv_fail(error, "lock_lost", "the lock was lost before its release");
    pthread_join(lock->keeper, nullptr); /* The revoke has ended the thread's long poll. */
    free(lock->name);
    free(lock);
    return held;
}
