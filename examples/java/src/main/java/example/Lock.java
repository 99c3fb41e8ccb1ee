package example;

import com.google.gson.JsonObject;
import io.nats.client.impl.Headers;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicReference;

/**
 * A lock with a lease of its own, which a thread renews. The same thread observes the head of the lock's queue, and so
 * notices when the holder's key is deleted. Revoking the lease releases the lock, or leaves the queue.
 */
public final class Lock implements AutoCloseable {
    /** A point in time by two clocks, because the monotonic clock stops while the machine is suspended. */
    private record Moment(long monotonic, long wall) {
        static Moment now() {
            return new Moment(Kvorum.now(), System.currentTimeMillis());
        }

        long elapsed() {
            return Math.max(Kvorum.now() - monotonic, System.currentTimeMillis() - wall);
        }
    }

    // A holder relies on this part of the TTL. The rest allows for clock drift and for stopping the work.
    private static final double TRUSTED_FRACTION = 0.95;
    private static final long OBSERVE_MILLIS = 2000;
    private static final long STEP_MILLIS = 5000;

    private final Kvorum kv;
    private final String name;
    private final long ttl;
    private final String lease;
    private final String store;
    private final Thread keeper = Thread.ofPlatform().name("kvorum-lock").daemon().unstarted(this::keep);
    private final AtomicReference<String> ended = new AtomicReference<>(); // Why the lock is no longer held.
    private final CompletableFuture<String> lost = new CompletableFuture<>();
    private volatile Moment renewed; // When the last acknowledged renewal was sent.
    private long fence;
    private long observed; // The mod revision of the head of the queue.
    private boolean held;

    private Lock(Kvorum kv, String name, long ttl) throws KvorumException, InterruptedException {
        this.kv = kv;
        this.name = name;
        this.ttl = ttl;
        renewed = Moment.now();
        Reply granted = kv.write("kv.lease.grant", Map.of("ttl", ttl + "ms"));
        lease = granted.json().get("id").getAsString();
        store = granted.store();
    }

    /** Waits for the lock, and fails with lock_timeout after the timeout. A waiter that loses its place queues again. */
    public static Lock acquire(Kvorum kv, String name, Duration ttl, Duration timeout)
            throws KvorumException, InterruptedException {
        long deadline = Kvorum.now() + timeout.toMillis();
        do {
            Lock lock = new Lock(kv, name, ttl.toMillis());
            boolean acquired = false;
            try {
                acquired = lock.queue(deadline);
            } catch (KvorumException e) {
                if (!e.is("lock_lost", "lease_not_found", "not_held", "already_held")) {
                    throw e;
                }
            } finally {
                if (!acquired) {
                    lock.revoke();
                }
            }
            if (acquired) {
                lock.keeper.start();
                return lock;
            }
        } while (Kvorum.now() < deadline);
        throw new KvorumException("lock_timeout", name + " was not acquired in time");
    }

    /** Returns the fencing token. Every later holder has a greater one. */
    public long fence() {
        return fence;
    }

    /** Fails with lock_lost unless the lock can still be relied on. Call it before each step of the work. */
    public void check() throws KvorumException {
        if (ended.get() != null || trustedMillis() <= 0) {
            throw lose("it was not renewed in time");
        }
    }

    /** Completes with the reason when the lock is lost, for example to interrupt the work. */
    public CompletionStage<String> lost() {
        return lost.minimalCompletionStage();
    }

    /** Writes a key only if the lock is held when the store applies the write, and returns the revision. */
    public long put(String key, byte[] value) throws KvorumException, InterruptedException {
        check();
        Map<String, ?> put = Map.of("key", key, "value_base64", Base64.getEncoder().encodeToString(value));
        JsonObject result = kv.write("kv.txn", Map.of(
                "if", List.of(Map.of("lock", name, "fence", fence)),
                "then", List.of(Map.of("put", put)))).json();
        if (!result.get("succeeded").getAsBoolean()) {
            throw lose("the store refused a write with its fence");
        }
        return result.get("revision").getAsLong();
    }

    /** Releases the lock, and fails with lock_lost if it was lost before. The work must have stopped. */
    @Override
    public void close() throws KvorumException {
        if (trustedMillis() <= 0) {
            lose("it was not renewed in time");
        }
        boolean wasHeld = ended.compareAndSet(null, "it was released");
        keeper.interrupt();
        boolean wasRemoved = revoke();
        if (!wasHeld || wasRemoved) {
            throw wasHeld ? new KvorumException("lock_lost", name + " was lost before its release") : lose(ended.get());
        }
    }

    private boolean queue(long deadline) throws KvorumException, InterruptedException {
        JsonObject place = checked(kv.write("kv.elect.campaign", Map.of("name", name, "lease", lease)));
        fence = place.get("fence").getAsLong();
        held = place.get("held").getAsBoolean();
        while (!held && Kvorum.now() < deadline) {
            step(deadline - Kvorum.now());
        }
        check();
        return held;
    }

    private void keep() {
        try {
            while (true) {
                step(OBSERVE_MILLIS);
            }
        } catch (KvorumException | InterruptedException | RuntimeException e) {
            lose("its renewal has stopped: " + e);
        }
    }

    /** Renews the lease if a third of its TTL has passed, and otherwise observes the queue for up to waitMillis. */
    private void step(long waitMillis) throws KvorumException, InterruptedException {
        check();
        long untilRenewal = ttl / 3 - renewed.elapsed();
        try {
            if (untilRenewal <= 0) {
                renew();
            } else {
                long wait = Math.clamp(Math.min(waitMillis, untilRenewal), 1, OBSERVE_MILLIS);
                observe(wait, Math.min(STEP_MILLIS, untilRenewal + ttl / 10));
            }
        } catch (KvorumException e) {
            if (!e.temporary()) {
                throw e;
            }
            Thread.sleep(Kvorum.FIRST_BACKOFF_MILLIS);
        }
    }

    private void renew() throws KvorumException, InterruptedException {
        Moment sent = Moment.now();
        byte[] body = Kvorum.json(Map.of("ids", List.of(lease)));
        Reply reply = kv.request("kv.lease.keepalive", new Headers(), body, Math.min(STEP_MILLIS, trustedMillis()), 0);
        JsonObject result = checked(reply).getAsJsonArray("leases").get(0).getAsJsonObject();
        if (!result.has("error")) {
            renewed = sent;
        } else if (result.get("error").getAsString().equals("lease_not_found")) {
            throw lose("its lease has expired or was revoked");
        } else {
            throw new KvorumException("unavailable", "the lease cannot be renewed now");
        }
    }

    private void observe(long waitMillis, long limitMillis) throws KvorumException, InterruptedException {
        byte[] body = Kvorum.json(Map.of("name", name, "after", observed, "wait", waitMillis + "ms"));
        JsonObject result = checked(kv.request("kv.elect.observe", new Headers(), body, limitMillis, waitMillis));
        Entry head = result.has("leader") ? Entry.parse(result.getAsJsonObject("leader")) : null;
        observed = head == null ? 0 : head.modRevision();
        if (head != null && head.createRevision() == fence) {
            held = true;
        } else if (result.get("revision").getAsLong() >= fence && (head == null || head.createRevision() > fence)) {
            throw lose("its key was deleted, or its lease has ended");
        }
    }

    /** Revokes the lease, and reports whether somebody else had removed it or its key. */
    private boolean revoke() {
        boolean interrupted = Thread.interrupted(); // An interrupted holder must release too.
        try {
            byte[] body = Kvorum.json(Map.of("id", lease));
            Reply reply = kv.request("kv.lease.revoke", Kvorum.writeHeaders(), body, Math.min(kv.timeoutMillis, ttl), 0);
            return reply.json().get("deleted").getAsLong() == 0;
        } catch (KvorumException e) { // A lease that is not revoked expires, possibly while this request is repeated.
            return e.is("lease_not_found") && trustedMillis() > 0;
        } catch (InterruptedException e) {
            interrupted = true;
            return false;
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private long trustedMillis() {
        return (long) (TRUSTED_FRACTION * ttl) - renewed.elapsed();
    }

    private JsonObject checked(Reply reply) throws KvorumException {
        if (!reply.isFrom(store)) {
            throw lose("the store was restored from a backup, or set up anew");
        }
        return reply.json();
    }

    /** Records the first reason. A lock that was lost stays lost. */
    private KvorumException lose(String reason) {
        if (ended.compareAndSet(null, reason)) {
            lost.complete(reason);
        }
        return new KvorumException("lock_lost", name + " is no longer held: " + ended.get());
    }
}
