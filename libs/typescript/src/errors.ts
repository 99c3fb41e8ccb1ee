/** The kinds of errors. libs/api/ERRORS.md defines those of the server, which may add more. */
export type ErrorKind =
  | "bad_request" | "bad_key" | "duplicate_key" | "too_large" | "too_many_ops"
  | "compare_failed" | "compacted" | "future_revision" | "lease_not_found" | "no_space" | "quota_exceeded"
  | "unavailable" | "no_leader" | "overloaded" | "corrupt" | "timeout" | "internal"
  | "login_failed" | "unauthenticated" | "permission_denied"
  // These come from the client.
  | "tls" | "closed" | "lock_lost" | "lease_lost" | "lock_timeout"
  | (string & {});

/** Every failure of this package, except the reason of an aborted signal. */
export class KvorumError extends Error {
  override readonly name = "KvorumError";
  /** True if the call was a write that may have taken effect, or may still do so. */
  maybeApplied = false;
  /** For compare_failed: the key's mod revision, or 0 if the key does not exist. */
  modRevision?: number;

  constructor(readonly kind: ErrorKind, message: string, options?: ErrorOptions) {
    super(message, options);
  }
}

const TEMPORARY = ["unavailable", "no_leader", "overloaded", "corrupt", "timeout"];

/**
 * All attempts of a write get the same of these errors, because the store remembers it or the request is invalid.
 * Any other error says nothing about an attempt that is still unanswered.
 */
export const FINAL = [
  "compare_failed", "lease_not_found", "not_held", "already_held", "lease_exists",
  "bad_request", "bad_key", "duplicate_key", "too_large", "too_many_ops",
];

/** The attempt that gets one of these errors was not applied. The outcome of any other is unknown. */
export const NOT_APPLIED = [
  ...FINAL, "not_found", "compacted", "future_revision", "unknown_operation", "no_space", "quota_exceeded",
  "unavailable", "no_leader", "overloaded", "corrupt", "login_failed", "unauthenticated", "permission_denied",
];

export function hasKind(error: unknown, ...kinds: ErrorKind[]): boolean {
  return error instanceof KvorumError && kinds.includes(error.kind);
}

/** Reports whether the cluster cannot answer at the moment, so that a later attempt may succeed. */
export function isTemporary(error: unknown): boolean {
  return hasKind(error, ...TEMPORARY);
}

/** Reports whether an attempt to connect has failed because of TLS. */
export function isTlsFailure(cause: unknown): boolean {
  return hasKind(cause, "tls") || /certificate|SSL routines|PEM routines|support 'tls'/i.test(messageOf(cause));
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export function closedError(): KvorumError {
  return new KvorumError("closed", "the client is closed");
}
