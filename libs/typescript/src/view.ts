// The views that applications get.

import { Wakeup, forEach, interruptible, now, sleep } from "./clock.js";
import { type Data, binaryPrefix, integer, milliseconds, only } from "./encoding.js";
import { KvorumError, hasKind, messageOf } from "./errors.js";
import type { Cached, Follower } from "./follow.js";
import type { Entry, Snapshot, WatchEvent } from "./model.js";
import type { Session } from "./session.js";
import type { CallOptions } from "./txn.js";
import { Following } from "./watch.js";

// The least time between two writes of a cache file.
const CACHE_PAUSE = 1000;
// While the keys do not change, the time in a cache file may fall this far behind.
const CACHE_REFRESH = 60_000;

/** Aborting the signal ends the view with its reason. */
export interface ViewOptions extends CallOptions {
  /** The view keeps its keys in this file too, and opens from it if no node answers. Browsers have none. */
  cacheFile?: string;
}

export interface Cache {
  /** Returns undefined if the file does not exist. */
  load(): Promise<Cached | undefined>;
  save(content: Cached<Entry>): Promise<void>;
}

/** A local copy of the keys with a prefix that follows the store. It changes only by whole revisions. */
export class View extends Following {
  #entries = new Map<string, Entry>();
  readonly #waiters = new Set<Wakeup>();
  /** The follower's state, as of the entries. */
  #state: Pick<Follower, "revision" | "clusterUid" | "currentAt" | "fromCache"> = { revision: 0, clusterUid: undefined, currentAt: 0, fromCache: false };
  /** Counts the updates of the entries. The revision cannot tell them: it also rises without a change of the span. */
  #updates = 0;
  /** What the cache file has. */
  #stored = { updates: 0, currentAt: 0 };
  readonly #session: Session;

  /** @internal */
  constructor(follower: Follower, session: Session, signal?: AbortSignal) {
    super(follower, signal);
    this.#session = session;
  }

  /** @internal */
  async open(cache?: Cache, cached?: Cached): Promise<this> {
    await this.untilEnd(this.follower.open(undefined, cached));
    await this.#apply();
    try {
      this.follower.signal.throwIfAborted();
      this.#stored = { updates: this.#updates, currentAt: this.#state.currentAt };
      if (cache && !this.fromCache) {
        await this.#save(cache).catch((error: unknown) => {
          if (!cached) throw error;
          this.#stored.updates = -1; // #keep tries again, and warns.
        });
      }
      this.follower.signal.throwIfAborted();
    } catch (error) {
      this.follower.end(error);
      throw error;
    }
    void this.#run();
    if (cache) {
      const keeping = this.#keep(cache);
      void keeping.finally(this.#session.adopt(() => keeping));
    }
    return this;
  }

  /** The view has all changes up to this revision. */
  get revision(): number {
    return this.#state.revision;
  }

  /** The view has every write that was acknowledged more than this many milliseconds ago. It is normally below 10,000. */
  get age(): number {
    return now() - this.#state.currentAt;
  }

  /** Whether the entries are those of the cache file, because no node has answered yet. */
  get fromCache(): boolean {
    return this.#state.fromCache;
  }

  get size(): number {
    return this.#current().size;
  }

  get(key: Data): Entry | undefined {
    return this.#current().get(binaryPrefix(key));
  }

  has(key: Data): boolean {
    return this.get(key) !== undefined;
  }

  /** Returns a copy of all entries, in key order. */
  snapshot(): Snapshot {
    const sorted = [...this.#current()].sort(([a], [b]) => (a < b ? -1 : 1));
    const { revision, clusterUid } = this.#state;
    return Object.assign(new Map(sorted.map(([, entry]) => [entry.key, entry])), { revision, clusterUid });
  }

  /**
   * Yields the current snapshot, and then the newest one after each change. A slow consumer skips some.
   * It ends when the view or its client is closed, and throws if the view cannot go on.
   */
  snapshots(options: CallOptions = {}): AsyncGenerator<Snapshot, void> {
    return interruptible(only(options, "signal").signal, (signal) => this.#snapshots(signal));
  }

  async *#snapshots(signal: AbortSignal): AsyncGenerator<Snapshot, void> {
    const changed = new Wakeup();
    this.#waiters.add(changed);
    try {
      for (let seen = -1; !hasKind(this.follower.signal.reason, "closed"); ) {
        signal.throwIfAborted();
        this.follower.signal.throwIfAborted();
        if (seen === this.#updates) {
          await changed.wait(Infinity, signal);
        } else {
          seen = this.#updates;
          yield this.snapshot();
        }
      }
    } finally {
      this.#waiters.delete(changed);
    }
  }

  /** Waits until the view has reached a revision, or rejects with timeout. The default is the client's timeout. */
  async wait(revision: number, { timeout = this.#session.settings.timeout, signal }: CallOptions & { timeout?: number } = {}): Promise<void> {
    const deadline = now() + milliseconds("timeout", timeout);
    const changed = new Wakeup();
    this.follower.hint([integer("revision", revision), 0]);
    this.#waiters.add(changed);
    try {
      for (;;) {
        this.follower.signal.throwIfAborted();
        if (this.revision >= revision && !this.fromCache) return; // The file may be that of another store.
        const state = this.fromCache ? "has the keys of its cache file" : `is at revision ${this.revision}`;
        if (now() >= deadline) throw new KvorumError("timeout", `the view ${state}, and is not yet at revision ${revision}`);
        await changed.wait(deadline, signal);
      }
    } finally {
      this.#waiters.delete(changed);
    }
  }

  /** A view that no longer follows the store refuses to be read. */
  #current(): Map<string, Entry> {
    this.follower.signal.throwIfAborted();
    return this.#entries;
  }

  async #run(): Promise<void> {
    while (!this.follower.signal.aborted) {
      await this.untilEnd(this.follower.step());
      await this.#apply();
      for (const waiter of this.#waiters) waiter.raise();
    }
  }

  async #save(cache: Cache): Promise<void> {
    const stored = { updates: this.#updates, currentAt: this.#state.currentAt };
    await cache.save({ ...this.#state, events: [...this.#entries.values()] });
    this.#stored = stored;
  }

  /** Writes the cache file whenever the entries have changed, also after the view has ended. */
  async #keep(cache: Cache): Promise<void> {
    const { signal } = this.follower;
    const changed = new Wakeup();
    this.#waiters.add(changed);
    for (let last = false, failing = false; !last; ) {
      last = signal.aborted;
      if (this.#updates === this.#stored.updates && this.#state.currentAt <= this.#stored.currentAt + CACHE_REFRESH) {
        await changed.wait(Infinity, signal).catch(() => undefined);
        continue;
      }
      try {
        await this.#save(cache);
        failing = false;
      } catch (error) {
        if (!failing) this.#session.settings.warn(messageOf(error));
        failing = true;
      }
      await sleep(CACHE_PAUSE, signal).catch(() => undefined);
    }
  }

  /** A reset may be large, so it is built in slices, and then shown at once. */
  async #apply(): Promise<void> {
    const changes = this.follower.changes.splice(0);
    const start = changes.findLastIndex(({ reset }) => reset);
    const entries = start < 0 ? this.#entries : new Map<string, Entry>();
    const apply = (event: WatchEvent) => (event.type === "put" ? entries.set(binaryPrefix(event.key), event) : entries.delete(binaryPrefix(event.key)));
    if (start >= 0) await forEach(changes[start]?.events ?? [], apply);
    for (const { events } of changes.slice(start + 1)) events.forEach(apply);
    this.#entries = entries;
    if (changes.length > 0) this.#updates++;
    const { revision, clusterUid, currentAt, fromCache } = this.follower;
    this.#state = { revision, clusterUid, currentAt, fromCache };
  }
}
