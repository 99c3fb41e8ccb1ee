package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.annotations.SerializedName;
import io.nats.client.Options;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** The driver of examples/java. ../doc.go describes the protocol. */
public final class Driver {
    private static final class Command {
        int id;
        int target;
        String op;
        String servers;
        String key = "";
        String value = "";
        long revision;
        @SerializedName("if_revision")
        Long ifRevision;
        double ttl;
        double timeout = 1e6;
        /** Fields that all further replies have. */
        final transient Map<String, Object> hold = new HashMap<>();
    }

    private static final long CHECK_MILLIS = 10;
    private static final Gson GSON = new Gson();
    private static final Map<Integer, Lock> LOCKS = new ConcurrentHashMap<>();
    private static final Map<Integer, Map<String, ?>> SNAPSHOTS = new ConcurrentHashMap<>();
    private static final Set<Integer> STOPPED = ConcurrentHashMap.newKeySet();
    private static volatile Kvorum kv;

    private Driver() {}

    static void main() {
        ExecutorService threads = Executors.newCachedThreadPool();
        new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines().forEach(line -> threads.execute(() -> {
            Command command = GSON.fromJson(line, Command.class);
            Map<String, ?> result = outcome(() -> run(command));
            command.hold.put("done", true);
            reply(command, result);
        }));
        System.exit(0);
    }

    private static Map<String, ?> outcome(Callable<Map<String, ?>> call) {
        try {
            return call.call();
        } catch (KvorumException e) {
            return Map.of("error", e.kind(), "message", e.getMessage(), "maybe_applied", e.maybeApplied());
        } catch (Exception e) {
            return Map.of("error", "untyped", "message", e.toString(), "maybe_applied", true);
        }
    }

    private static Map<String, ?> run(Command command) throws KvorumException, InterruptedException {
        String key = new String(Base64.getDecoder().decode(command.key), UTF_8);
        byte[] value = Base64.getDecoder().decode(command.value);
        switch (command.op) {
            case "connect" -> kv = new Kvorum(Options.builder().servers(command.servers.split(",")), duration(command.timeout));
            case "put" -> {
                return Map.of("revision", command.ifRevision == null ? kv.put(key, value) : kv.putIf(key, value, command.ifRevision));
            }
            case "get" -> {
                return Map.of("entries", entries(kv.get(key).stream().toList()));
            }
            case "delete" -> {
                return Map.of("succeeded", kv.delete(key));
            }
            case "watch" -> watch(command, key);
            case "view" -> {
                SNAPSHOTS.put(command.id, outcome(() -> view(command, key)));
                return SNAPSHOTS.get(command.id);
            }
            case "snapshot" -> {
                return SNAPSHOTS.get(command.target);
            }
            case "lock" -> hold(command, key);
            case "fenced" -> {
                return Map.of("revision", LOCKS.get(command.target).put(key, value));
            }
            case "stop" -> STOPPED.add(command.target);
            default -> throw new IllegalArgumentException("unknown command " + command.op);
        }
        return Map.of();
    }

    private static void watch(Command command, String prefix) throws KvorumException, InterruptedException {
        try (Watch watch = Watch.after(kv, prefix, command.revision)) {
            reply(command, Map.of());
            while (true) {
                Watch.Change change = watch.next();
                reply(command, Map.of("revision", change.revision(), "entries", entries(change.events())));
            }
        }
    }

    private static Map<String, ?> view(Command command, String prefix) throws KvorumException, InterruptedException {
        Map<byte[], Entry> view = new TreeMap<>(Arrays::compareUnsigned);
        try (Watch watch = Watch.open(kv, prefix)) {
            while (true) {
                Watch.Change change = watch.next();
                if (change.reset()) {
                    view.clear();
                }
                change.events().forEach(event -> view.compute(event.key(), (_, _) -> event.deleted() ? null : event));
                if (SNAPSHOTS.put(command.id, Map.of("entries", entries(view.values()))) == null) {
                    reply(command, Map.of());
                }
            }
        }
    }

    private static void hold(Command command, String name) throws KvorumException, InterruptedException {
        try (Lock lock = Lock.acquire(kv, name, duration(command.ttl), duration(command.timeout))) {
            LOCKS.put(command.id, lock);
            for (boolean last = false; !last; Thread.sleep(CHECK_MILLIS)) {
                last = STOPPED.contains(command.id);
                long at = System.nanoTime() / 1000;
                lock.check();
                command.hold.putAll(Map.of("fence", lock.fence(), "until", at));
                if (command.hold.putIfAbsent("from", at) == null) {
                    reply(command, Map.of());
                }
            }
        }
    }

    private static List<?> entries(Collection<Entry> entries) {
        Base64.Encoder base64 = Base64.getEncoder();
        return entries.stream().map(e -> Map.of(
                "key", base64.encodeToString(e.key()), "value", base64.encodeToString(e.value()), "deleted", e.deleted(),
                "create_revision", e.createRevision(), "mod_revision", e.modRevision(), "version", e.version())).toList();
    }

    private static Duration duration(double seconds) {
        return Duration.ofMillis(Math.round(seconds * 1000));
    }

    private static void reply(Command command, Map<String, ?> fields) {
        Map<String, Object> all = new HashMap<>(command.hold);
        all.putAll(fields);
        all.put("id", command.id);
        byte[] line = (GSON.toJson(all) + "\n").getBytes(UTF_8);
        System.out.write(line, 0, line.length);
        System.out.flush();
    }
}
