package example;

import java.util.Set;

/** A failure. Its kind is one of the protocol's, or closed, lock_lost or lock_timeout. */
public final class KvorumException extends Exception {
    private static final long serialVersionUID = 1;
    private static final Set<String> TEMPORARY = Set.of("timeout", "no_leader", "unavailable", "overloaded", "corrupt");

    private final String kind;

    KvorumException(String kind, String message) {
        super(kind + ": " + message);
        this.kind = kind;
    }

    public String kind() {
        return kind;
    }

    /** Reports whether a write that has failed with this error may have been applied. */
    public boolean maybeApplied() {
        return is("timeout", "internal");
    }

    boolean temporary() {
        return TEMPORARY.contains(kind);
    }

    boolean is(String... kinds) {
        return Set.of(kinds).contains(kind);
    }
}
