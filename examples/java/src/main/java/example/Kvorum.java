package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import io.nats.client.AuthenticationException;
import io.nats.client.Connection;
import io.nats.client.Message;
import io.nats.client.NUID;
import io.nats.client.Nats;
import io.nats.client.Options;
import io.nats.client.impl.Headers;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.StringJoiner;

/** Reads and writes keys, and repeats requests until they are answered. Any thread may use it. */
public final class Kvorum {
    // An unanswered request is sent again after this time, which doubles up to the maximum.
    private static final long FIRST_ATTEMPT_MILLIS = 500;
    private static final long MAX_ATTEMPT_MILLIS = 5000;
    static final long FIRST_BACKOFF_MILLIS = 50;
    private static final long MAX_BACKOFF_MILLIS = 1000;
    private static final long RECONNECT_MILLIS = 250;
    private static final int MAX_SUBJECT_KEY_BYTES = 1024;
    private static final Gson GSON = new Gson();

    final Connection connection;
    final long timeoutMillis;

    /** Connects. The options name all nodes, and any login or TLS settings. The timeout is that of this and each later call. */
    public Kvorum(Options.Builder options, Duration timeout) throws KvorumException, InterruptedException {
        timeoutMillis = timeout.toMillis();
        // Frequent pings make the client leave a hung node before its locks expire.
        options.pingInterval(Duration.ofSeconds(1)).maxPingsOut(2);
        options.maxReconnects(-1).reconnectWait(Duration.ofMillis(RECONNECT_MILLIS));
        connection = connect(options.build(), now() + timeoutMillis);
    }

    private static Connection connect(Options options, long deadline) throws KvorumException, InterruptedException {
        while (true) {
            try {
                return Nats.connect(options);
            } catch (AuthenticationException e) {
                throw new KvorumException("login_failed", e.getMessage());
            } catch (IOException e) {
                if (now() >= deadline) {
                    throw new KvorumException("unavailable", e.getMessage());
                }
            }
            Thread.sleep(RECONNECT_MILLIS);
        }
    }

    public void close() throws InterruptedException {
        connection.close();
    }

    /** Reads a key. The result reflects every write that was acknowledged before the call. */
    public Optional<Entry> get(String key) throws KvorumException, InterruptedException {
        try {
            Reply reply = request("kv.get." + tokens(key), new Headers(), new byte[0], timeoutMillis, 0);
            return Optional.of(new Entry(utf8(key), reply.message().getData(),
                    reply.number("Kv-Create-Revision"), reply.number("Kv-Mod-Revision"), reply.number("Kv-Version")));
        } catch (KvorumException e) {
            if (e.is("not_found")) {
                return Optional.empty();
            }
            throw e;
        }
    }

    /** Writes a key, and returns its new mod revision. */
    public long put(String key, byte[] value) throws KvorumException, InterruptedException {
        return request("kv.put." + tokens(key), writeHeaders(), value, timeoutMillis, 0).number("Kv-Revision");
    }

    /** Writes a key if it has this mod revision, or for 0 if it does not exist. Otherwise it fails with compare_failed. */
    public long putIf(String key, byte[] value, long modRevision) throws KvorumException, InterruptedException {
        Headers headers = writeHeaders().put("Kv-If-Revision", Long.toString(modRevision));
        return request("kv.put." + tokens(key), headers, value, timeoutMillis, 0).number("Kv-Revision");
    }

    /** Deletes a key, and reports whether it existed. */
    public boolean delete(String key) throws KvorumException, InterruptedException {
        return request("kv.delete." + tokens(key), writeHeaders(), new byte[0], timeoutMillis, 0).number("Kv-Deleted") > 0;
    }

    /** Sends a JSON request that changes nothing. */
    Reply read(String subject, Map<String, ?> body) throws KvorumException, InterruptedException {
        return request(subject, new Headers(), json(body), timeoutMillis, 0);
    }

    /** Sends a JSON request that must take effect only once. */
    Reply write(String subject, Map<String, ?> body) throws KvorumException, InterruptedException {
        return request(subject, writeHeaders(), json(body), timeoutMillis, 0);
    }

    /** All attempts of a write have the same id, so the store applies only the first that arrives. */
    static Headers writeHeaders() {
        return new Headers().put("Nats-Msg-Id", NUID.nextGlobal());
    }

    /** Repeats a request for up to limitMillis. The server may take waitMillis to answer a long poll. */
    Reply request(String subject, Headers headers, byte[] body, long limitMillis, long waitMillis)
            throws KvorumException, InterruptedException {
        long deadline = now() + limitMillis;
        long attemptMillis = FIRST_ATTEMPT_MILLIS;
        boolean inDoubt = false;
        for (long backoff = FIRST_BACKOFF_MILLIS; ; backoff = Math.min(2 * backoff, MAX_BACKOFF_MILLIS)) {
            try {
                return attempt(subject, headers, body, Math.min(waitMillis + attemptMillis, deadline - now()));
            } catch (KvorumException e) {
                if (!e.temporary() || now() + backoff >= deadline) {
                    // These errors say nothing about an earlier attempt that got no reply.
                    boolean inconclusive = e.temporary() || e.is("unauthenticated", "permission_denied")
                            || e.is("no_space", "quota_exceeded", "unknown_operation", "closed");
                    if (inDoubt && inconclusive && !e.maybeApplied()) {
                        throw new KvorumException("timeout", "an attempt got no reply, and the last failed with " + e.getMessage());
                    }
                    throw e;
                }
                inDoubt |= e.maybeApplied();
            }
            Thread.sleep(backoff);
            attemptMillis = Math.min(2 * attemptMillis, MAX_ATTEMPT_MILLIS);
        }
    }

    private Reply attempt(String subject, Headers headers, byte[] body, long limitMillis)
            throws KvorumException, InterruptedException {
        long limit = connection.getMaxPayload();
        if (limit > 0 && body.length + headers.serializedLength() > limit) {
            throw new KvorumException("too_large", "the server accepts messages of up to " + limit + " bytes");
        }
        Message message;
        try {
            message = connection.request(subject, headers, body, Duration.ofMillis(Math.max(1, limitMillis)));
        } catch (IllegalStateException e) { // The connection is closed, or its buffer is full.
            boolean closed = connection.getStatus() == Connection.Status.CLOSED;
            throw new KvorumException(closed ? "closed" : "unavailable", e.getMessage());
        }
        if (message == null) {
            throw new KvorumException("timeout", "no reply to " + subject);
        }
        Reply reply = new Reply(message);
        if (!reply.header("Kv-Error").isEmpty()) {
            throw new KvorumException(reply.header("Kv-Error"), reply.header("Nats-Service-Error"));
        }
        return reply;
    }

    /** Encodes a key for a subject: /db/primary is db.primary, and db/primary is ~.db.primary. */
    static String tokens(String key) throws KvorumException {
        StringJoiner tokens = new StringJoiner(".");
        boolean rooted = key.startsWith("/");
        if (!rooted) {
            tokens.add("~");
        }
        for (String segment : key.substring(rooted ? 1 : 0).split("/", -1)) {
            StringBuilder token = new StringBuilder(segment.isEmpty() ? "%" : "");
            boolean leadingTilde = tokens.length() == 0 && segment.equals("~");
            for (byte b : utf8(segment)) {
                boolean plain = b > ' ' && b < 127 && ".*>%".indexOf(b) < 0 && !leadingTilde;
                token.append(plain ? Character.toString(b) : String.format("%%%02X", b));
            }
            tokens.add(token);
        }
        if (key.isEmpty() || tokens.length() > MAX_SUBJECT_KEY_BYTES) {
            throw new KvorumException("bad_key", "the key is empty, or too long for a subject");
        }
        return tokens.toString();
    }

    static byte[] json(Map<String, ?> body) throws KvorumException {
        return utf8(GSON.toJson(body));
    }

    private static byte[] utf8(String text) throws KvorumException {
        if (!UTF_8.newEncoder().canEncode(text)) { // getBytes would replace a lone surrogate with "?".
            throw new KvorumException("bad_request", "the text is not valid Unicode");
        }
        return text.getBytes(UTF_8);
    }

    /** Returns milliseconds of the monotonic clock. */
    static long now() {
        return System.nanoTime() / 1_000_000;
    }
}
