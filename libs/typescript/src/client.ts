import { backoff, interruptible, sleep } from "./clock.js";
import { type Data, Span, binaryKey, binaryPrefix, only, valueBytes } from "./encoding.js";
import { KvorumError, hasKind } from "./errors.js";
import { Follower, SyncBatcher } from "./follow.js";
import { type CampaignOptions, type Hold, type LeaseOptions, type LockOptions, acquire, grant, leaderIn, observe, readLeader } from "./hold.js";
import { Leadership, Lease, Lock } from "./lock.js";
import { Entry, type Listing } from "./model.js";
import { Cursor, type ListOptions, type ScanOptions, readSpan } from "./pages.js";
import { type RegisterOptions, type Registration, register } from "./register.js";
import type { Session } from "./session.js";
import * as store from "./store.js";
import type { Addition, CallOptions, Lifetime, Txn, WriteOptions } from "./txn.js";
import { type Cache, View, type ViewOptions } from "./view.js";
import { Watch, type WatchOptions } from "./watch.js";

type Work<T> = (lock: Lock) => T | Promise<T>;

/** A connection to a cluster, from connect. */
export class Kvorum {
  readonly #session: Session;
  readonly #batcher: SyncBatcher;
  /** The default value of locks. A browser has none, because it cannot hold locks. */
  readonly #holder?: string;
  /** A browser has no files. */
  readonly #cacheFile?: (path: string, span: Span) => Cache;

  /** @internal */
  constructor(session: Session, holder?: string, cacheFile?: (path: string, span: Span) => Cache) {
    this.#session = session;
    this.#batcher = new SyncBatcher(session);
    this.#holder = holder;
    this.#cacheFile = cacheFile;
  }

  /** Returns a key, or undefined if it does not exist. */
  get(key: Data, options: store.GetOptions = {}): Promise<Entry | undefined> {
    return store.get(this.#session, key, options);
  }

  /** Returns the milliseconds until a key expires: Infinity without a TTL or lease, and undefined for a missing key. */
  timeLeft(key: Data, options: CallOptions = {}): Promise<number | undefined> {
    return store.timeLeft(this.#session, key, options);
  }

  /** Returns the keys that start with a prefix, all as of one revision. */
  async list(prefix: Data, options: ListOptions = {}): Promise<Listing> {
    only(options, "after", "limit", "keysOnly", "folders", "revision", "signal");
    const span = new Span(binaryPrefix(prefix), true);
    const [entries, { revision, more }] = await readSpan(this.#session, span, options, (kv) => new Entry(kv));
    return { entries, revision, more };
  }

  /** Yields the entries of list, with one page in memory. Throws compacted if their revision is compacted. */
  scan(prefix: Data, options: ScanOptions = {}): AsyncGenerator<Entry, void> {
    only(options, "after", "keysOnly", "folders", "revision", "signal");
    return interruptible(options.signal, (signal) => this.#scan(prefix, { ...options, signal }));
  }

  async *#scan(prefix: Data, options: ScanOptions): AsyncGenerator<Entry, void> {
    const cursor = new Cursor(this.#session, new Span(binaryPrefix(prefix), true), options);
    while (!cursor.done) {
      for (const kv of await cursor.readPage()) yield new Entry(kv);
    }
  }

  /** Writes a key, and returns the revision. */
  put(key: Data, value: Data, options: store.PutOptions = {}): Promise<number> {
    return store.put(this.#session, key, value, options);
  }

  /** Adds to a key's value, a decimal integer, and returns the sum. A missing key counts as 0. */
  async add(key: Data, amount = 1, options: Addition & WriteOptions = {}): Promise<number> {
    const { note, signal, ...addition } = only(options, "bound", "ttl", "renew", "lease", "note", "signal");
    return (await this.txn().add(key, amount, addition).commit({ note, signal })).results[0] as number;
  }

  /**
   * Replaces a key's value atomically, and returns the new value. The function gets the entry, or undefined for a
   * missing key. It is called again if another client writes the key meanwhile.
   */
  async update<T extends Data>(
    key: Data,
    change: (old: Entry | undefined) => T | Promise<T>,
    options: WriteOptions & Lifetime = {},
  ): Promise<T> {
    only(options, "ttl", "lease", "note", "signal");
    for (let conflicts = 0; ; conflicts++) {
      const old = await this.get(key, { signal: options.signal });
      const value = await change(old);
      try {
        await this.put(key, valueBytes(value), { ...options, ifUnchanged: old });
        return value;
      } catch (error) {
        if (!hasKind(error, "compare_failed")) throw error;
      }
      await sleep(backoff(conflicts, 500) / 10, options.signal);
    }
  }

  /** Deletes a key, and returns whether it existed. */
  delete(key: Data, options: store.DeleteOptions = {}): Promise<boolean> {
    return store.remove(this.#session, key, options);
  }

  /** Deletes all keys that start with a prefix, which must not be empty. Returns their number. */
  async deletePrefix(prefix: Data, options: WriteOptions = {}): Promise<number> {
    return (await this.txn().deletePrefix(prefix).commit(options)).results[0] as number;
  }

  txn(): Txn {
    return store.txn(this.#session);
  }

  /** Follows the keys that start with a prefix. */
  watch(prefix: Data, options: WatchOptions = {}): Watch {
    const { exact = false, initial = false, after } = only(options, "exact", "initial", "after", "signal");
    if (initial && after !== undefined) {
      throw new KvorumError("bad_request", "a watch starts with the initial keys or after a revision, but not both");
    }
    const span = new Span(exact ? binaryKey(prefix) : binaryPrefix(prefix), !exact);
    return new Watch(new Follower(this.#session, this.#batcher, span, initial), options);
  }

  /** Returns a local copy of the keys that start with a prefix. Aborting the signal ends it. */
  async view(prefix: Data, options: ViewOptions = {}): Promise<View> {
    const { cacheFile, signal } = only(options, "cacheFile", "signal");
    if (cacheFile !== undefined && !this.#cacheFile) throw new KvorumError("bad_request", "browsers have no cache files");
    const span = new Span(binaryPrefix(prefix), true);
    const cache = cacheFile === undefined ? undefined : this.#cacheFile?.(cacheFile, span);
    const cached = cache && (await cache.load());
    return new View(new Follower(this.#session, this.#batcher, span, true, true), this.#session, signal).open(cache, cached);
  }

  /** Grants a lease, and renews it until it is released. */
  async lease(options: LeaseOptions = {}): Promise<Lease> {
    return new Lease(await grant(this.#session, options));
  }

  /** Writes a key with a lease, and writes it again whenever it is lost, until the registration is released. */
  register(key: Data, value: Data, options: RegisterOptions = {}): Promise<Registration> {
    return register(this.#session, key, value, options);
  }

  /** Waits for a lock, and renews it until it is released. */
  async lock(name: Data, options: LockOptions = {}): Promise<Lock> {
    const { value = this.#holder ?? "", ttl, timeout, note, signal } = only(options, "value", "ttl", "timeout", "note", "signal");
    return new Lock(await this.#acquire(name, value, { ttl, timeout, note, signal }));
  }

  /** Runs work under a lock, and releases it when the work has ended. Rejects with lock_lost if the lock was lost. */
  withLock<T>(name: Data, work: Work<T>): Promise<T>;
  withLock<T>(name: Data, options: LockOptions, work: Work<T>): Promise<T>;
  async withLock<T>(name: Data, ...rest: [Work<T>] | [LockOptions, Work<T>]): Promise<T> {
    const [options, work] = rest.length === 1 ? [{}, rest[0]] : rest;
    if (typeof work !== "function") throw new KvorumError("bad_request", "the last argument of withLock must be a function");
    const lock = await this.lock(name, options);
    let result: T;
    try {
      result = await work(lock);
    } catch (error) {
      // Node's own functions report an aborted signal as an AbortError, whose cause is the loss.
      const aborted = lock.signal.aborted && error instanceof Error && error.cause === lock.signal.reason;
      await lock.release().catch(() => undefined);
      throw aborted ? lock.signal.reason : error;
    }
    await lock.release();
    return result;
  }

  /** Waits to become the leader of an election, like lock, and publishes a value. */
  async campaign(name: Data, value: Data, options: CampaignOptions = {}): Promise<Leadership> {
    return new Leadership(await this.#acquire(name, value, options));
  }

  #acquire(name: Data, value: Data, options: CampaignOptions): Promise<Hold> {
    if (!this.#holder) throw new KvorumError("bad_request", "browsers cannot hold locks, because they delay the timers of hidden tabs");
    return acquire(this.#session, name, value, options);
  }

  /** Returns the entry of an election's leader, whose create revision is its fence, or undefined. */
  async leader(name: Data, { signal }: CallOptions = {}): Promise<Entry | undefined> {
    return readLeader(this.#session, binaryKey(name), signal);
  }

  /** Yields the leader now, and the newest one after each change, until the client is closed. */
  observe(name: Data, options: CallOptions = {}): AsyncGenerator<Entry | undefined, void> {
    return interruptible(options.signal, (signal) => this.#observe(name, signal));
  }

  async *#observe(name: Data, signal: AbortSignal): AsyncGenerator<Entry | undefined, void> {
    let known = await this.leader(name, { signal });
    yield known;
    try {
      for (;;) {
        const leader = leaderIn(await observe(this.#session, binaryKey(name), known?.modRevision ?? 0, signal));
        if (leader?.modRevision !== known?.modRevision || leader?.key !== known?.key) yield leader;
        known = leader;
      }
    } catch (error) {
      if (!hasKind(error, "closed")) throw error;
    }
  }

  /** Releases all locks and leases, ends all watches, and closes the connection unless the program has made it. */
  close(): Promise<void> {
    return this.#session.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
