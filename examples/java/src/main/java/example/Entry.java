package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonObject;
import java.util.Base64;

/** A key with its value. Both are bytes, because other clients can write keys that are not text. */
public record Entry(byte[] key, byte[] value, long createRevision, long modRevision, long version) {
    /** Reports whether this is the event of a delete. */
    public boolean deleted() {
        return version == 0;
    }

    static Entry parse(JsonObject kv) {
        return new Entry(bytes(kv, "key"), bytes(kv, "value"),
                number(kv, "create_revision"), number(kv, "mod_revision"), number(kv, "version"));
    }

    // Replies leave out fields that are empty or zero.
    private static byte[] bytes(JsonObject kv, String field) {
        if (kv.has(field + "_base64")) {
            return Base64.getDecoder().decode(kv.get(field + "_base64").getAsString());
        }
        return kv.has(field) ? kv.get(field).getAsString().getBytes(UTF_8) : new byte[0];
    }

    private static long number(JsonObject kv, String field) {
        return kv.has(field) ? kv.get(field).getAsLong() : 0;
    }
}
