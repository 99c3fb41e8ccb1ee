/*
 * The driver of examples/c. ../doc.go describes the protocol. It relies on the compact JSON that the harness writes,
 * and never frees a command.
 */
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "kvorum.h"

enum { CHECK_INTERVAL = 10, MAX_COMMANDS = 1 << 22 };

typedef struct {
    char *line;
    int64_t id, revision, fence, from, until;
    bool succeeded;
    char *key;
    kv_entry entry;
    kv_error error;
    atomic_bool stopped;
    pthread_rwlock_t guard; /* It keeps a lock from being freed during a write. */
    kv_lock *lock;
} command;

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
static command *commands[MAX_COMMANDS];
static kv_client kv;

static const char *field(const command *c, const char *name)
{
    char pattern[32];
    int length = snprintf(pattern, sizeof pattern, "\"%s\":", name);
    const char *found = strstr(c->line, pattern);
    return found == nullptr ? nullptr : found + length + (found[length] == '"');
}

static double number(const command *c, const char *name, double absent)
{
    return field(c, name) == nullptr ? absent : strtod(field(c, name), nullptr);
}

static char *text(const command *c, const char *name)
{
    const char *value = field(c, name);
    return value == nullptr ? strdup("") : strndup(value, strcspn(value, "\""));
}

static char *bytes(const command *c, const char *name, int *size)
{
    char *data = text(c, name);
    unsigned bits = 0;
    *size = 0;
    for (int i = 0; data[i] != '\0' && data[i] != '='; i++) {
        bits = bits << 6 | (unsigned)(strchr(alphabet, data[i]) - alphabet);
        if (i % 4 != 0)
            data[(*size)++] = (char)(bits >> (6 - i % 4 * 2));
    }
    data[*size] = '\0';
    return data;
}

static void print_base64(const char *name, const char *data, int size)
{
    printf("\"%s\":\"", name);
    for (int i = 0; i < size; i += 3) {
        unsigned bits = 0;
        for (int j = i; j < i + 3; j++)
            bits = bits << 8 | (j < size ? (unsigned char)data[j] : 0);
        for (int j = 0; j < 4; j++)
            putchar(i + j <= size ? alphabet[bits >> (18 - 6 * j) & 63] : '=');
    }
    printf("\",");
}

static void reply(command *c, bool done, bool ok)
{
    flockfile(stdout);
    printf("{\"id\":%" PRId64 ",\"revision\":%" PRId64 ",\"fence\":%" PRId64 ",\"from\":%" PRId64 ",\"until\":%" PRId64,
           c->id, c->revision, c->fence, c->from, c->until);
    printf(",\"done\":%s,\"succeeded\":%s", done ? "true" : "false", c->succeeded ? "true" : "false");
    if (!ok) {
        printf(",\"error\":\"%s\",\"maybe_applied\":%s,\"message\":\"", c->error.kind, kv_maybe_applied(&c->error) ? "true" : "false");
        for (const char *m = c->error.message; *m != '\0'; m++)
            printf("\\u%04x", (unsigned char)*m);
        putchar('"');
    } else if (c->entry.value != nullptr) {
        printf(",\"entries\":[{");
        print_base64("key", c->key, (int)strlen(c->key));
        print_base64("value", c->entry.value, c->entry.size);
        printf("\"create_revision\":%" PRId64 ",\"mod_revision\":%" PRId64 ",\"version\":%" PRId64 "}]",
               c->entry.create_revision, c->entry.mod_revision, c->entry.version);
    }
    puts("}");
    fflush(stdout);
    funlockfile(stdout);
    kv_entry_destroy(&c->entry);
}

static bool follow(command *c)
{
    kv_watch *watch = kv_watch_open(&kv, c->key, &c->error);
    if (watch == nullptr)
        return false;
    while (kv_watch_next(watch, &c->entry, &c->error))
        reply(c, false, true);
    kv_watch_close(watch);
    return false;
}

static bool hold(command *c)
{
    int64_t ttl = (int64_t)(number(c, "ttl", 0) * 1000);
    kv_lock *lock = kv_lock_acquire(&kv, c->key, ttl, (int64_t)(number(c, "timeout", 1e6) * 1000), &c->error);
    if (lock == nullptr)
        return false;
    c->lock = lock;
    c->fence = kv_lock_fence(lock);
    for (bool last = false; !last; nats_Sleep(CHECK_INTERVAL)) {
        last = c->stopped;
        struct timespec at;
        clock_gettime(CLOCK_MONOTONIC, &at);
        if (!kv_lock_check(lock, &c->error))
            break;
        c->until = at.tv_sec * INT64_C(1000000) + at.tv_nsec / 1000;
        if (c->from == 0) {
            c->from = c->until;
            reply(c, false, true);
        }
    }
    pthread_rwlock_wrlock(&c->guard);
    c->lock = nullptr;
    pthread_rwlock_unlock(&c->guard);
    return kv_lock_release(lock, &c->error);
}

static bool fenced(command *c, command *holder, const char *value)
{
    strcpy(c->error.kind, "lock_lost"); /* A released lock is freed, and cannot be used. */
    pthread_rwlock_rdlock(&holder->guard);
    bool ok = holder->lock != nullptr && kv_lock_put(holder->lock, c->key, value, &c->error);
    pthread_rwlock_unlock(&holder->guard);
    return ok;
}

static bool run(command *c)
{
    int size;
    c->key = bytes(c, "key", &size);
    const char *value = bytes(c, "value", &size);
    const char *op = text(c, "op");
    command *target = commands[(int)number(c, "target", 0)];
    if (strcmp(op, "connect") == 0) {
        natsOptions *options;
        natsOptions_Create(&options);
        return kv_connect(&kv, text(c, "servers"), options, (int64_t)(number(c, "timeout", 0) * 1000), &c->error);
    }
    if (strcmp(op, "put") == 0)
        return kv_put(&kv, c->key, value, size, (int64_t)number(c, "if_revision", KV_ANY_REVISION), &c->revision, &c->error);
    if (strcmp(op, "get") == 0)
        return kv_get(&kv, c->key, &c->entry, &c->error);
    if (strcmp(op, "delete") == 0)
        return kv_delete(&kv, c->key, &c->succeeded, &c->error);
    if (strcmp(op, "follow") == 0)
        return follow(c);
    if (strcmp(op, "lock") == 0)
        return hold(c);
    if (strcmp(op, "fenced") == 0)
        return fenced(c, target, value);
    if (strcmp(op, "close") == 0) {
        natsConnection_Close(kv.nats);
        return true;
    }
    if (strcmp(op, "stop") == 0) {
        target->stopped = true;
        return true;
    }
    fprintf(stderr, "unknown command %s\n", op);
    abort();
}

static void *serve(void *c)
{
    reply(c, true, run(c));
    return nullptr;
}

int main()
{
    for (;;) {
        command *c = calloc(1, sizeof *c);
        size_t capacity = 0;
        if (getline(&c->line, &capacity, stdin) < 0)
            _Exit(0);
        c->id = (int64_t)number(c, "id", 0);
        pthread_rwlock_init(&c->guard, nullptr);
        pthread_t thread;
        if (c->id >= MAX_COMMANDS)
            abort();
        commands[c->id] = c;
        if (pthread_create(&thread, nullptr, serve, c) != 0)
            abort();
        pthread_detach(thread);
    }
}
