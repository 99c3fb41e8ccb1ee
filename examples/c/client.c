/* Keys, and requests that are repeated until they are answered. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "request.h"

enum {
    FIRST_ATTEMPT = 500, /* An unanswered request is sent again after this time, which doubles up to the maximum. */
    MAX_ATTEMPT = 5000,
    MAX_BACKOFF = 1000,
    RECONNECT_WAIT = 250,
    MAX_SERVERS = 16,
    MAX_SUBJECT_KEY_BYTES = 1024,
};

bool kv_fail(kv_error *error, const char *kind, const char *message)
{
    snprintf(error->kind, sizeof error->kind, "%s", kind);
    snprintf(error->message, sizeof error->message, "%s", message);
    return false;
}

bool kv_error_is(const kv_error *error, const char *kind)
{
    return strcmp(error->kind, kind) == 0;
}

bool kv_maybe_applied(const kv_error *error)
{
    return kv_error_is(error, "timeout") || kv_error_is(error, "internal");
}

bool kv_temporary(const kv_error *error)
{
    return kv_error_is(error, "timeout") || kv_error_is(error, "no_leader") || kv_error_is(error, "unavailable") ||
           kv_error_is(error, "overloaded") || kv_error_is(error, "corrupt");
}

/* Reports whether an error says nothing about an earlier attempt that got no reply. */
static bool inconclusive(const kv_error *error)
{
    return kv_temporary(error) || kv_error_is(error, "unauthenticated") || kv_error_is(error, "permission_denied") ||
           kv_error_is(error, "no_space") || kv_error_is(error, "quota_exceeded") ||
           kv_error_is(error, "unknown_operation") || kv_error_is(error, "closed");
}

int64_t kv_now()
{
    struct timespec now;
#ifdef CLOCK_BOOTTIME
    clock_gettime(CLOCK_BOOTTIME, &now);
#else
    clock_gettime(CLOCK_MONOTONIC, &now);
#endif
    return now.tv_sec * INT64_C(1000) + now.tv_nsec / 1000000;
}

bool kv_connect(kv_client *kv, const char *servers, natsOptions *options, int64_t timeout, kv_error *error)
{
    char *list = strdup(servers);
    char *rest = list;
    const char *urls[MAX_SERVERS];
    int count = 0;
    while (rest != nullptr && count < MAX_SERVERS)
        urls[count++] = strsep(&rest, ",");
    bool valid = list != nullptr && rest == nullptr && natsOptions_SetServers(options, urls, count) == NATS_OK;
    free(list);
    if (!valid)
        return kv_fail(error, "bad_request", "the list of servers is not valid, or too long");

    /* Frequent pings make the client leave a hung node before its locks expire. */
    natsOptions_SetPingInterval(options, 1000);
    natsOptions_SetMaxPingsOut(options, 2);
    natsOptions_SetMaxReconnect(options, -1);
    natsOptions_SetReconnectWait(options, RECONNECT_WAIT);
    *kv = (kv_client){.timeout = timeout};
    for (int64_t deadline = kv_now() + timeout;; nats_Sleep(RECONNECT_WAIT)) {
        natsStatus status = natsConnection_Connect(&kv->nats, options);
        if (status == NATS_OK)
            return true;
        if (status == NATS_CONNECTION_AUTH_FAILED)
            return kv_fail(error, "login_failed", natsStatus_GetText(status));
        if (kv_now() >= deadline)
            return kv_fail(error, "unavailable", natsStatus_GetText(status));
    }
}

void kv_close(kv_client *kv)
{
    natsConnection_Destroy(kv->nats);
    kv->nats = nullptr;
}

const char *kv_header(natsMsg *reply, const char *name)
{
    const char *value;
    return natsMsgHeader_Get(reply, name, &value) == NATS_OK ? value : "";
}

static int64_t number(natsMsg *reply, const char *header)
{
    return strtoll(kv_header(reply, header), nullptr, 10);
}

static const char *kind_of(natsStatus status)
{
    switch (status) {
    case NATS_NO_RESPONDERS:
        return "unavailable";
    case NATS_MAX_PAYLOAD:
        return "too_large";
    case NATS_INVALID_ARG:
    case NATS_INVALID_SUBJECT:
        return "bad_request";
    case NATS_DRAINING:
        return "closed";
    default:
        return "timeout"; /* The request may have been sent. */
    }
}

static natsMsg *attempt(const kv_client *kv, const kv_request *request, const char *id, int64_t timeout, kv_error *error)
{
    if (kv->nats == nullptr || natsConnection_IsClosed(kv->nats)) {
        kv_fail(error, "closed", "the connection is closed");
        return nullptr;
    }
    natsMsg *message = nullptr;
    natsMsg *reply = nullptr;
    natsStatus status = natsMsg_Create(&message, request->subject, nullptr, request->body, request->size);
    if (status == NATS_OK && id != nullptr)
        status = natsMsgHeader_Set(message, "Nats-Msg-Id", id);
    if (status == NATS_OK && request->if_revision != nullptr)
        status = natsMsgHeader_Set(message, "Kv-If-Revision", request->if_revision);
    if (status == NATS_OK)
        status = natsConnection_RequestMsg(&reply, kv->nats, message, timeout < 1 ? 1 : timeout);
    natsMsg_Destroy(message);
    if (status != NATS_OK) {
        kv_fail(error, kind_of(status), natsStatus_GetText(status));
        return nullptr;
    }
    if (*kv_header(reply, "Kv-Error") != '\0') {
        kv_fail(error, kv_header(reply, "Kv-Error"), kv_header(reply, "Nats-Service-Error"));
        natsMsg_Destroy(reply);
        return nullptr;
    }
    return reply;
}

natsMsg *kv_send(const kv_client *kv, kv_request request, kv_error *error)
{
    /* All attempts of a write have the same id, so the store applies only the first that arrives. */
    natsInbox *id = nullptr;
    if (request.write && natsInbox_Create(&id) != NATS_OK) {
        kv_fail(error, "unavailable", "out of memory");
        return nullptr;
    }
    int64_t deadline = kv_now() + request.timeout;
    int64_t attempt_time = FIRST_ATTEMPT;
    bool in_doubt = false;
    natsMsg *reply;
    for (int64_t backoff = KV_FIRST_BACKOFF;; backoff = kv_min(2 * backoff, MAX_BACKOFF)) {
        reply = attempt(kv, &request, id, kv_min(request.wait + attempt_time, deadline - kv_now()), error);
        if (reply != nullptr || !kv_temporary(error) || kv_now() + backoff >= deadline)
            break;
        in_doubt |= kv_maybe_applied(error);
        nats_Sleep(backoff);
        attempt_time = kv_min(2 * attempt_time, MAX_ATTEMPT);
    }
    if (reply == nullptr && in_doubt && inconclusive(error))
        strcpy(error->kind, "timeout");
    natsInbox_Destroy(id);
    return reply;
}

bool kv_subject(char subject[KV_SUBJECT_SIZE], const char *operation, const char *key, kv_error *error)
{
    bool rooted = key[0] == '/';
    bool leading_tilde = strcmp(key, "/~") == 0 || strncmp(key, "/~/", 3) == 0;
    const char *limit = subject + strlen(operation) + MAX_SUBJECT_KEY_BYTES;
    char *end = subject + sprintf(subject, "%s%s", operation, leading_tilde ? "%7E" : rooted ? "" : "~.");
    for (const char *next = key + rooted + leading_tilde; end <= limit; next++) {
        unsigned char byte = (unsigned char)*next;
        if ((byte == '/' || byte == '\0') && end[-1] == '.')
            *end++ = '%'; /* an empty segment */
        if (byte == '\0')
            break;
        if (byte == '/')
            *end++ = '.';
        else if (byte > ' ' && byte < 127 && strchr(".*>%", byte) == nullptr)
            *end++ = (char)byte;
        else
            end += sprintf(end, "%%%02X", byte);
    }
    *end = '\0';
    if (key[0] == '\0' || end > limit)
        return kv_fail(error, "bad_key", "the key is empty, or too long for a subject");
    return true;
}

bool kv_get(const kv_client *kv, const char *key, kv_entry *entry, kv_error *error)
{
    *entry = (kv_entry){};
    char subject[KV_SUBJECT_SIZE];
    if (!kv_subject(subject, "kv.get.", key, error))
        return false;
    natsMsg *reply = kv_send(kv, (kv_request){.subject = subject, .timeout = kv->timeout}, error);
    if (reply == nullptr)
        return kv_error_is(error, "not_found");
    int size = natsMsg_GetDataLength(reply);
    *entry = (kv_entry){
        .value = size > 0 ? natsMsg_GetData(reply) : "",
        .size = size,
        .create_revision = number(reply, "Kv-Create-Revision"),
        .mod_revision = number(reply, "Kv-Mod-Revision"),
        .version = number(reply, "Kv-Version"),
        .reply = reply,
    };
    return true;
}

void kv_entry_destroy(kv_entry *entry)
{
    natsMsg_Destroy(entry->reply);
    *entry = (kv_entry){};
}

bool kv_put(const kv_client *kv, const char *key, const void *value, int size, int64_t if_revision, int64_t *revision,
            kv_error *error)
{
    char subject[KV_SUBJECT_SIZE];
    if (!kv_subject(subject, "kv.put.", key, error))
        return false;
    char condition[24];
    snprintf(condition, sizeof condition, "%" PRId64, if_revision);
    kv_request request = {.subject = subject, .body = value, .size = size, .write = true, .timeout = kv->timeout};
    request.if_revision = if_revision == KV_ANY_REVISION ? nullptr : condition;
    natsMsg *reply = kv_send(kv, request, error);
    if (reply == nullptr)
        return false;
    if (revision != nullptr)
        *revision = number(reply, "Kv-Revision");
    natsMsg_Destroy(reply);
    return true;
}

bool kv_delete(const kv_client *kv, const char *key, bool *existed, kv_error *error)
{
    char subject[KV_SUBJECT_SIZE];
    if (!kv_subject(subject, "kv.delete.", key, error))
        return false;
    natsMsg *reply = kv_send(kv, (kv_request){.subject = subject, .write = true, .timeout = kv->timeout}, error);
    if (reply == nullptr)
        return false;
    *existed = number(reply, "Kv-Deleted") > 0;
    natsMsg_Destroy(reply);
    return true;
}
