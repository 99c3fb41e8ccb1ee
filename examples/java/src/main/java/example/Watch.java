package example;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import io.nats.client.Connection;
import io.nats.client.Dispatcher;
import io.nats.client.Message;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;

/**
 * Follows the keys below a prefix, by the six rules of Kvorum's WATCHING.md. Published events are only hints that there
 * is something to fetch, so a lost or repeated one does no harm. One thread at a time may use a watch.
 */
public final class Watch implements AutoCloseable {
    /** The events of one revision. With reset, they are all keys below the prefix, and replace what was known before. */
    public record Change(long revision, boolean reset, List<Entry> events) {}

    /** A revision, and the place within it. */
    private record Position(long revision, long sub) {
        static final long END = Long.MAX_VALUE;

        static Position parse(String text) {
            String[] parts = text.split("\\.");
            return new Position(Long.parseLong(parts[0]), parts.length > 1 ? Long.parseLong(parts[1]) : END);
        }

        boolean isAfter(Position other) {
            return revision != other.revision ? revision > other.revision : sub > other.sub;
        }

        long lastCompleteRevision() {
            return sub == END ? revision : revision - 1;
        }

        @Override
        public String toString() {
            return sub == END ? Long.toString(revision) : revision + "." + sub;
        }
    }

    private static final long POLL_MILLIS = 5000;
    private static final System.Logger LOG = System.getLogger(Watch.class.getName());

    private final Kvorum kv;
    private final String prefix;
    private final String tokens;
    private final Dispatcher hints;
    private final Deque<Entry> fetched = new ArrayDeque<>();
    private boolean relist = true;
    private Position position; // All events up to here were fetched. It is null while a list is due.
    private String store;
    private boolean caughtUp; // The last fetch left nothing more to fetch.
    private long hinted; // The highest revision of any hint. It is guarded by this.

    private Watch(Kvorum kv, String prefix) throws KvorumException {
        if (!prefix.endsWith("/") || prefix.equals("/")) {
            throw new KvorumException("bad_key", "the prefix must end with a slash after a segment, like /db/");
        }
        this.kv = kv;
        this.prefix = prefix;
        tokens = Kvorum.tokens(prefix.substring(0, prefix.length() - 1));
        hints = kv.connection.createDispatcher(this::onHint);
        hints.subscribe("kvwatch." + tokens + ".>").subscribe("kvtail.under." + tokens);
    }

    /** Starts with a reset. It resets again if changes that it has missed are compacted, and after a restore. */
    public static Watch open(Kvorum kv, String prefix) throws KvorumException {
        return new Watch(kv, prefix);
    }

    /** Starts after a revision. Instead of a reset, it fails with compacted. */
    public static Watch after(Kvorum kv, String prefix, long revision) throws KvorumException, InterruptedException {
        Watch watch = new Watch(kv, prefix);
        watch.relist = false;
        watch.position = new Position(revision, Position.END);
        try {
            watch.store = watch.probe().store();
        } catch (KvorumException | InterruptedException e) {
            watch.close();
            throw e;
        }
        return watch;
    }

    /** Waits for the next change. During an outage, it logs warnings and keeps trying. */
    public Change next() throws KvorumException, InterruptedException {
        long backoff = 0;
        while (fetched.isEmpty() || fetched.peek().modRevision() > position.lastCompleteRevision()) {
            Thread.sleep(backoff);
            backoff = Math.clamp(2 * backoff, Kvorum.FIRST_BACKOFF_MILLIS, POLL_MILLIS);
            try {
                if (position == null) {
                    return list();
                }
                if (caughtUp) {
                    awaitHint();
                }
                boolean moved = fetch();
                if (moved || caughtUp && !isBehindHint()) {
                    backoff = 0;
                }
            } catch (KvorumException e) {
                if (e.is("compacted") && relist) {
                    fetched.clear();
                    position = null;
                } else if (e.temporary()) {
                    LOG.log(System.Logger.Level.WARNING, "changes of {0} are delayed: {1}", prefix, e.getMessage());
                } else {
                    throw e;
                }
            }
        }
        long revision = fetched.peek().modRevision();
        List<Entry> events = new ArrayList<>();
        while (!fetched.isEmpty() && fetched.peek().modRevision() == revision) {
            events.add(fetched.remove());
        }
        return new Change(revision, false, events);
    }

    @Override
    public void close() {
        if (kv.connection.getStatus() != Connection.Status.CLOSED && hints.isActive()) {
            kv.connection.closeDispatcher(hints);
        }
    }

    private synchronized void onHint(Message message) {
        Reply hint = new Reply(message);
        String at = hint.header("Kv-Through").isEmpty() ? hint.header("Kv-Revision") : hint.header("Kv-Through");
        hinted = Math.max(hinted, Position.parse(at).revision());
        notifyAll();
    }

    private synchronized boolean isBehindHint() {
        return hinted > position.revision();
    }

    /** Waits for a hint after the position, but not for long, because hints can be lost. */
    private synchronized void awaitHint() throws InterruptedException {
        long deadline = Kvorum.now() + POLL_MILLIS;
        while (!isBehindHint() && Kvorum.now() < deadline) {
            wait(Math.max(1, deadline - Kvorum.now()));
        }
    }

    private Change list() throws KvorumException, InterruptedException {
        synchronized (this) {
            hinted = 0; // Earlier hints may be from another store.
        }
        List<Entry> entries = new ArrayList<>();
        Reply reply = kv.read("kv.list." + tokens, Map.of());
        store = reply.store();
        while (true) {
            JsonObject page = checked(reply);
            page.getAsJsonArray("kvs").forEach(entry -> entries.add(Entry.parse(entry.getAsJsonObject())));
            if (!page.has("continue")) {
                position = Position.parse(page.get("revision").getAsString());
                caughtUp = false;
                return new Change(position.revision(), true, entries);
            }
            reply = kv.read("kv.list." + tokens, Map.of("continue", page.get("continue")));
        }
    }

    /** Fetches a page of events, and reports whether the position has moved. */
    private boolean fetch() throws KvorumException, InterruptedException {
        caughtUp = false;
        String since = position.toString();
        Map<String, ?> range = Map.of("key", prefix, "prefix", true, "since", since);
        JsonObject page = checked(kv.read("kv.sync", Map.of("ranges", List.of(range), "events", true)));
        Position through = Position.parse(page.get("published").getAsString());
        boolean more = through.sub() != Position.END;
        if (page.has("changed")) { // The events are not in that reply.
            try {
                page = checked(kv.read("kv.history." + tokens, Map.of("since", since)));
            } catch (KvorumException e) {
                if (e.is("future_revision")) {
                    checkNotAheadOfStore();
                    return false;
                }
                throw e;
            }
            through = Position.parse(page.get("through").getAsString());
            more = page.has("more");
            if (!more) {
                through = new Position(through.revision(), Position.END);
            }
        }
        if (position.isAfter(through)) {
            checkNotAheadOfStore();
            return false;
        }
        if (page.has("events")) {
            for (JsonElement event : page.getAsJsonArray("events")) {
                fetched.add(Entry.parse(event.getAsJsonObject().getAsJsonObject("kv")));
            }
        }
        boolean moved = through.isAfter(position);
        position = through;
        caughtUp = !more;
        return moved;
    }

    /** A server that is behind the position will catch up, unless the store itself is behind it. */
    private void checkNotAheadOfStore() throws KvorumException, InterruptedException {
        if (checked(probe()).get("revision").getAsLong() < position.revision()) {
            throw new KvorumException("compacted", "the store does not have revision " + position.revision());
        }
    }

    private Reply probe() throws KvorumException, InterruptedException {
        return kv.read("kv.list." + tokens, Map.of("limit", 1, "keys_only", true));
    }

    private JsonObject checked(Reply reply) throws KvorumException {
        if (!reply.isFrom(store)) {
            throw new KvorumException("compacted", "the store was restored from a backup, or set up anew");
        }
        return reply.json();
    }
}
