package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.nats.client.Message;

/** The reply to a request. */
record Reply(Message message) {
    /** Returns the empty string if the header is absent. */
    String header(String name) {
        String value = message.hasHeaders() ? message.getHeaders().getFirst(name) : null;
        return value == null ? "" : value;
    }

    long number(String header) {
        return Long.parseLong(header(header));
    }

    JsonObject json() {
        return JsonParser.parseString(new String(message.getData(), UTF_8)).getAsJsonObject();
    }

    /** Returns the UID of the store. It changes with a restore, after which older revisions and fences mean nothing. */
    String store() {
        return header("Kv-Cluster-Uid");
    }

    boolean isFrom(String store) throws KvorumException {
        if (store().equals("none") && !store.equals("none")) {
            throw new KvorumException("unavailable", "the server does not know its store yet");
        }
        return store().equals(store);
    }
}
