// A key that is kept in the store on a lease, by the same rules as `kvorum register`.

import { backoff, sleep } from "./clock.js";
import { type Data, binaryKey, keyText, only, valueBytes } from "./encoding.js";
import { KvorumError, hasKind, messageOf } from "./errors.js";
import { type Hold, type LeaseOptions, grant } from "./hold.js";
import type { Session } from "./session.js";
import { get, put } from "./store.js";
import type { WriteOptions } from "./txn.js";

/** The signal cancels only the first write. */
export interface RegisterOptions extends LeaseOptions, WriteOptions {}

interface Registered {
  key: string;
  value: Uint8Array;
  note?: string;
}

// The longest time between two checks of the key. A short lease has three checks in each TTL.
const CHECK_INTERVAL = 5000;

/** A key that is kept in the store for as long as this process lives. */
export class Registration {
  #newest: Hold;
  /**
   * The lease that the key was last seen with. The store may still have it after the client has given it up, so it
   * is revoked only once the key has moved to the newest.
   */
  #attached: Hold;
  /** The key's mod revision then. */
  #revision: number;
  #error?: KvorumError;
  readonly #registered: Registered;
  readonly #released = new AbortController();
  readonly #running: Promise<void>;

  /** @internal */
  constructor(registered: Registered, hold: Hold, revision: number) {
    this.#registered = registered;
    this.#newest = this.#attached = hold;
    this.#revision = revision;
    const disown = hold.session.adopt(() => this.release());
    this.#running = this.#run().finally(disown);
  }

  /** Why the key may not be in the store. It is undefined if the last check found it, and its lease is held. */
  get error(): KvorumError | undefined {
    return (this.#released.signal.reason as KvorumError | undefined) ?? this.#error ?? this.#attached.problem();
  }

  /** Deletes the key, unless another client has overwritten it. Later calls do nothing. */
  release(): Promise<void> {
    this.#released.abort(new KvorumError("closed", "the registration was released"));
    this.#newest.end("it was released");
    return this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  async #run(): Promise<void> {
    const { signal } = this.#released;
    const { session, ttl } = this.#newest;
    const interval = Math.min(ttl / 3, CHECK_INTERVAL);
    for (let failures = 0; !signal.aborted; ) {
      try {
        if (failures > 0) await sleep(backoff(failures, interval), signal);
        else await sleep(interval, this.#newest.signal).catch(() => signal.throwIfAborted());
        await this.#repair(signal);
        this.#error = undefined;
        failures = 0;
      } catch (cause) {
        if (signal.aborted) break;
        const error = cause instanceof KvorumError ? cause : new KvorumError("internal", messageOf(cause), { cause });
        if (hasKind(error, "lease_not_found")) this.#newest.end("it has expired or was revoked");
        if (!hasKind(this.#error, error.kind)) session.settings.warn(`${this.#registered.key} cannot be registered: ${error.message}`);
        this.#error = error;
        failures++;
      }
    }
    await Promise.all([this.#attached.release(), this.#newest.release()]);
  }

  async #repair(signal: AbortSignal): Promise<void> {
    const { key, value, note } = this.#registered;
    const { session, ttl } = this.#newest;
    if (this.#newest.problem()) {
      if (this.#newest !== this.#attached) void this.#newest.release();
      this.#newest = await grant(session, { ttl, signal });
    }
    const lease = this.#newest.id;
    const entry = await get(session, key, { signal });
    if (entry?.lease === lease && entry.value.length === value.length && entry.value.every((byte, i) => byte === value[i])) {
      this.#revision = entry.modRevision;
    } else if (entry && entry.lease !== lease && entry.lease !== this.#attached.id && entry.modRevision > this.#revision) {
      // Two processes with one key must not keep overwriting it. An older value has come back with a restore.
      throw new KvorumError("compare_failed", "another client has overwritten the key; it is registered again once that is deleted");
    } else {
      this.#revision = await put(session, key, value, { lease, ifUnchanged: entry, note, signal });
    }
    if (this.#attached !== this.#newest) void this.#attached.release();
    this.#attached = this.#newest;
  }
}

/** Replaces an existing key, which a crashed predecessor may have left. */
export async function register(session: Session, key: Data, value: Data, options: RegisterOptions): Promise<Registration> {
  const { ttl, note, signal } = only(options, "ttl", "note", "signal");
  const registered = { key: keyText(binaryKey(key)), value: valueBytes(value), note };
  const hold = await grant(session, { ttl, signal });
  try {
    return new Registration(registered, hold, await put(session, registered.key, registered.value, { lease: hold, note, signal }));
  } catch (error) {
    await hold.leave();
    throw error;
  }
}
