/* A watch that reads its key after each published event, and every few seconds, because events can be lost. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "request.h"

enum { POLL_INTERVAL = 5000 };

struct kv_watch {
    const kv_client *kv;
    natsSubscription *events;
    /* The state that was returned last. A restored store has another UID, and may use the same revision again. */
    int64_t mod_revision;
    char store[KV_STORE_SIZE];
    char key[];
};

kv_watch *kv_watch_open(const kv_client *kv, const char *key, kv_error *error)
{
    char subject[KV_SUBJECT_SIZE];
    if (!kv_subject(subject, "kvwatch.", key, error))
        return nullptr;
    kv_watch *watch = calloc(1, sizeof *watch + strlen(key) + 1);
    natsStatus status =
        watch == nullptr ? NATS_NO_MEMORY : natsConnection_SubscribeSync(&watch->events, kv->nats, subject);
    if (status != NATS_OK) {
        kv_fail(error, "unavailable", natsStatus_GetText(status));
        free(watch);
        return nullptr;
    }
    watch->kv = kv;
    watch->mod_revision = -1;
    strcpy(watch->key, key);
    return watch;
}

/* Waits for an event, and discards all that have arrived, because one read covers them. */
static void await_events(kv_watch *watch)
{
    natsMsg *event = nullptr;
    for (int64_t wait = POLL_INTERVAL; natsSubscription_NextMsg(&event, watch->events, wait) == NATS_OK; wait = 0)
        natsMsg_Destroy(event);
}

bool kv_watch_next(kv_watch *watch, kv_entry *entry, kv_error *error)
{
    for (;; await_events(watch)) {
        if (!kv_get(watch->kv, watch->key, entry, error)) {
            if (!kv_temporary(error))
                return false;
            fprintf(stderr, "changes of %s are delayed: %s: %s\n", watch->key, error->kind, error->message);
            continue;
        }
        const char *store = entry->reply == nullptr ? "" : kv_header(entry->reply, "Kv-Cluster-Uid");
        if (entry->mod_revision != watch->mod_revision || strcmp(store, watch->store) != 0) {
            watch->mod_revision = entry->mod_revision;
            snprintf(watch->store, sizeof watch->store, "%s", store);
            return true;
        }
        kv_entry_destroy(entry);
    }
}

void kv_watch_close(kv_watch *watch)
{
    natsSubscription_Destroy(watch->events);
    free(watch);
}
