/* Writes a key in three ways, and watches it. The argument has the URLs of all nodes, separated by commas. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "kvorum.h"

static const char key[] = "/example/primary";
static kv_error error;

static void require(bool ok)
{
    if (!ok) {
        fprintf(stderr, "%s: %s\n", error.kind, error.message);
        exit(EXIT_FAILURE);
    }
}

static void print_next(kv_watch *watch)
{
    kv_entry entry;
    require(kv_watch_next(watch, &entry, &error));
    printf("watch: %s %s\n", key, entry.value == nullptr ? "deleted" : entry.value);
    kv_entry_destroy(&entry);
}

int main(int argc, char **argv)
{
    natsOptions *options;
    if (natsOptions_Create(&options) != NATS_OK)
        return EXIT_FAILURE;
    kv_client kv;
    require(kv_connect(&kv, argc > 1 ? argv[1] : "nats://127.0.0.1:4222", options, 30000, &error));
    natsOptions_Destroy(options);
    kv_watch *watch = kv_watch_open(&kv, key, &error);
    require(watch != nullptr);

    require(kv_put(&kv, key, "10.0.0.6", strlen("10.0.0.6"), KV_ANY_REVISION, nullptr, &error));
    kv_entry entry;
    require(kv_get(&kv, key, &entry, &error));
    printf("get: %s\n", entry.value == nullptr ? "deleted" : entry.value);
    print_next(watch);

    /* This write fails with compare_failed if somebody has changed the key since the get. */
    require(kv_put(&kv, key, "10.0.0.7", strlen("10.0.0.7"), entry.mod_revision, nullptr, &error));
    kv_entry_destroy(&entry);
    print_next(watch);

    kv_lock *lock = kv_lock_acquire(&kv, "/locks/example", 10000, 60000, &error);
    require(lock != nullptr);
    /* The store refuses this write once the lock is lost. */
    require(kv_lock_put(lock, key, "10.0.0.8", &error));
    require(kv_lock_release(lock, &error));
    print_next(watch);

    kv_watch_close(watch);
    kv_close(&kv);
    nats_Close();
    return EXIT_SUCCESS;
}
