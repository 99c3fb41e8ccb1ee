/* Uses nats.c's KeyValue API at the server in argv[1]. It exits with 1 at the first surprise. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <nats/nats.h>

#define WAIT_MS 60000
#define MANY 3000 /* values of 1 KiB: enough for flow control */

#define CHECK(condition) do { \
        if (!(condition)) { \
            printf("line %d: %s (last error: %s)\n", __LINE__, #condition, nats_GetLastError(nullptr)); \
            exit(1); \
        } \
    } while (0)
#define OK(call) CHECK((call) == NATS_OK)

static bool is_put(kvEntry *e, const char *key, const char *value)
{
    return e != nullptr && kvEntry_Operation(e) == kvOp_Put && strcmp(kvEntry_Key(e), key) == 0 && strcmp(kvEntry_ValueString(e), value) == 0;
}

static kvEntry *next(kvWatcher *w)
{
    kvEntry *e = nullptr;
    OK(kvWatcher_Next(&e, w, WAIT_MS));
    return e;
}

static void test_writes(kvStore *kv)
{
    uint64_t first, second;
    kvEntry *e;
    kvEntryList history;

    CHECK(kvStore_Get(&e, kv, "a.b") == NATS_NOT_FOUND);
    OK(kvStore_CreateString(&first, kv, "a.b", "1"));
    CHECK(kvStore_CreateString(nullptr, kv, "a.b", "x") != NATS_OK);
    OK(kvStore_UpdateString(&second, kv, "a.b", "2", first));
    CHECK(kvStore_UpdateString(nullptr, kv, "a.b", "x", first) != NATS_OK);
    OK(kvStore_Get(&e, kv, "a.b"));
    CHECK(is_put(e, "a.b", "2") && kvEntry_Revision(e) == second);
    CHECK(llabs(kvEntry_Created(e) / 1000000 - nats_Now()) < 3600 * 1000);
    OK(kvStore_GetRevision(&e, kv, "a.b", first));
    CHECK(is_put(e, "a.b", "1"));

    OK(kvStore_Delete(kv, "a.b"));
    CHECK(kvStore_Get(&e, kv, "a.b") == NATS_NOT_FOUND);
    OK(kvStore_CreateString(nullptr, kv, "a.b", "3"));
    OK(kvStore_History(&history, kv, "a.b", nullptr));
    CHECK(history.Count == 3 && is_put(history.Entries[0], "a.b", "2") && is_put(history.Entries[2], "a.b", "3"));
    CHECK(kvEntry_Operation(history.Entries[1]) == kvOp_Delete);
}

static void test_watch(kvStore *kv)
{
    kvWatcher *w;
    kvEntryList history;

    OK(kvStore_Watch(&w, kv, "a.*", nullptr));
    CHECK(is_put(next(w), "a.b", "3"));
    CHECK(next(w) == nullptr);
    OK(kvStore_PutString(nullptr, kv, "other", "x"));
    OK(kvStore_PutString(nullptr, kv, "a.c", "4"));
    CHECK(is_put(next(w), "a.c", "4"));
    OK(kvStore_Purge(kv, "a.b", nullptr));
    CHECK(kvEntry_Operation(next(w)) == kvOp_Purge);
    kvWatcher_Destroy(w);
    OK(kvStore_History(&history, kv, "a.b", nullptr));
    CHECK(history.Count == 1);
}

static void test_listing(kvStore *kv)
{
    kvKeysList keys;
    kvStatus *status;

    OK(kvStore_Keys(&keys, kv, nullptr));
    CHECK(keys.Count == 2);
    OK(kvStore_PurgeDeletes(kv, &(kvPurgeOptions){.DeleteMarkersOlderThan = -1}));
    OK(kvStore_Status(&status, kv));
    CHECK(kvStatus_Values(status) == 2 && kvStatus_History(status) == 3);
}

static void test_flow_control(jsCtx *js, kvStore *kv)
{
    static char value[1024];
    char subject[32];
    kvWatcher *w;
    int count = 0;

    for (int i = 0; i < MANY; i++) {
        snprintf(subject, sizeof subject, "$KV.c.many.%d", i);
        OK(js_PublishAsync(js, subject, value, sizeof value, nullptr));
        if (i % 100 == 99)
            OK(js_PublishAsyncComplete(js, &(jsPubOptions){.MaxWait = WAIT_MS}));
    }
    OK(kvStore_Watch(&w, kv, "many.>", nullptr));
    for (kvEntry *e; (e = next(w)) != nullptr; kvEntry_Destroy(e))
        count++;
    CHECK(count == MANY);
    kvWatcher_Destroy(w);
}

int main(int argc, char **argv)
{
    natsConnection *nc;
    jsCtx *js;
    kvStore *kv;

    CHECK(argc == 2);
    OK(natsConnection_ConnectTo(&nc, argv[1]));
    OK(natsConnection_JetStream(&js, nc, &(jsOptions){.Wait = WAIT_MS}));
    CHECK(js_KeyValue(&kv, js, "c") == NATS_NOT_FOUND);
    OK(js_CreateKeyValue(&kv, js, &(kvConfig){.Bucket = "c", .History = 3}));
    test_writes(kv);
    OK(js_KeyValue(&kv, js, "c"));
    test_watch(kv);
    test_listing(kv);
    test_flow_control(js, kv);
    OK(js_DeleteKeyValue(js, "c"));
    CHECK(js_KeyValue(&kv, js, "c") == NATS_NOT_FOUND);
    puts("passed");
    return 0;
}
