package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.nats.client.Options;
import java.time.Duration;

/** Writes a key in three ways, and watches it. The argument has the URLs of all nodes, separated by commas. */
public final class Main {
    private static final String KEY = "/example/primary";

    private Main() {}

    static void main(String[] args) throws KvorumException, InterruptedException {
        String servers = args.length > 0 ? args[0] : "nats://127.0.0.1:4222";
        Kvorum kv = new Kvorum(Options.builder().servers(servers.split(",")), Duration.ofSeconds(30));
        try (Watch watch = Watch.open(kv, "/example/")) {
            kv.put(KEY, "10.0.0.6".getBytes(UTF_8));
            Entry entry = kv.get(KEY).orElseThrow();
            IO.println("get: " + new String(entry.value(), UTF_8));
            print(watch.next());

            // This write fails with compare_failed if somebody has changed the key since the get.
            kv.putIf(KEY, "10.0.0.7".getBytes(UTF_8), entry.modRevision());
            print(watch.next());

            Duration ttl = Duration.ofSeconds(10);
            try (Lock lock = Lock.acquire(kv, "/locks/example", ttl, Duration.ofMinutes(1))) {
                // The store refuses this write once the lock is lost.
                lock.put(KEY, "10.0.0.8".getBytes(UTF_8));
            }
            print(watch.next());
        } finally {
            kv.close();
        }
    }

    private static void print(Watch.Change change) {
        for (Entry event : change.events()) {
            String value = event.deleted() ? "deleted" : new String(event.value(), UTF_8);
            IO.println("watch: " + new String(event.key(), UTF_8) + " " + value);
        }
    }
}
