import java.nio.charset.StandardCharsets;
import java.time.Duration;

/** What the test asks of each language's recipe: see doc.go. */
public class Driver {
    static String mine;

    public static void main(String[] args) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, e) -> { // the client's threads would keep it running
            e.printStackTrace();
            System.exit(1);
        });
        Kv kv = new Kv(args[0]);
        String name = args[2];
        int number = Integer.parseInt(args[3]);
        switch (args[1]) {
            case "count":
                for (int i = 0; i < number; i++) {
                    kv.change(name, old -> String.valueOf(old == null ? 1 : Integer.parseInt(new String(old)) + 1).getBytes());
                }
                break;
            case "follow":
                kv.watch(name, (key, value) -> {
                    String text = value == null ? "deleted" : new String(value, StandardCharsets.UTF_8);
                    new java.io.PrintStream(System.out, true, StandardCharsets.UTF_8).println(key + " " + text);
                    if (text.equals("end")) System.exit(0);
                });
                break;
            default:
                try {
                    kv.locked(name, Duration.ofSeconds(9), fence -> {
                        mine = fence;
                        try {
                            System.out.println("held " + fence + " " + kv.putLocked(name, fence, name + "-state", "mine"));
                            Thread.sleep(1000L * number);
                        } catch (Exception e) {
                            // It was interrupted.
                        }
                    });
                    System.out.println("done");
                } catch (Kv.KvException e) {
                    System.out.println("lost " + e.kind + " " + kv.putLocked(name, mine, name + "-state", "late"));
                }
        }
        System.exit(0);
    }
}
