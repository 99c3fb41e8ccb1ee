// The watches and views that applications get.

import { Wakeup, forEach, now, onAbort } from "./clock.js";
import { type Data, binaryPrefix, integer, milliseconds, only } from "./encoding.js";
import { KvorumError, hasKind } from "./errors.js";
import type { Follower } from "./follow.js";
import type { Change, Entry, WatchEvent } from "./model.js";
import type { CallOptions } from "./txn.js";

/** Aborting the signal ends the watch with its reason. */
export interface WatchOptions extends CallOptions {
  /** Watches one key instead of a prefix. */
  exact?: boolean;
  /**
   * The first change is a reset with all keys, and another reset replaces changes that are no longer available.
   * Without this option, the watch fails with compacted then.
   */
  initial?: boolean;
  /** Starts after this revision instead of now. */
  after?: number;
}

/** What watches and views have in common. */
export class Following {
  /** @internal */
  protected readonly follower: Follower;
  /** These are called when the follower ends, which may be in the middle of a shared request. */
  readonly #ended = new Set<() => void>();

  /** @internal */
  constructor(follower: Follower, signal?: AbortSignal) {
    this.follower = follower;
    const unlisten = onAbort(signal, () => follower.end(signal?.reason));
    onAbort(follower.signal, () => {
      unlisten();
      for (const wake of this.#ended) wake();
    });
  }

  /** Why changes are delayed, or have ended. It is undefined if the last fetch succeeded. */
  get error(): unknown {
    return this.follower.signal.aborted ? (this.follower.signal.reason as unknown) : this.follower.delay;
  }

  close(): void {
    this.follower.end(new KvorumError("closed", "the watch or view is closed"));
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** @internal Waits for work of the follower, but no longer than the follower lives. */
  protected untilEnd(work: Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        this.#ended.delete(wake);
        resolve();
      };
      this.#ended.add(wake);
      void work.then(wake);
    });
  }
}

/** An asynchronous iterator of changes. It ends when it or its client is closed, or throws why it cannot go on. */
export class Watch extends Following implements AsyncIterableIterator<Change> {
  /** Resolves once the watch has its starting point. Await it before a write that the watch must see. */
  readonly ready: Promise<void>;
  #step?: Promise<void>;
  readonly #signal?: AbortSignal;

  /** @internal */
  constructor(follower: Follower, { after, signal }: WatchOptions) {
    super(follower, signal);
    this.#signal = signal;
    this.#step = this.#start(follower.open(after));
    this.ready = this.#step.then(() => follower.signal.throwIfAborted());
    this.ready.catch(() => undefined); // next reports the failure to those who do not await this.
  }

  async #start(work: Promise<void>): Promise<void> {
    await this.untilEnd(work);
    this.#step = undefined;
  }

  async next(): Promise<IteratorResult<Change, undefined>> {
    const { changes, signal } = this.follower;
    for (;;) {
      if (this.#step) await this.#step;
      if (hasKind(signal.reason, "closed")) return { done: true, value: undefined };
      this.#signal?.throwIfAborted();
      const value = changes.shift();
      if (value) return { done: false, value };
      signal.throwIfAborted();
      this.#step ??= this.#start(this.follower.step());
    }
  }

  return(): Promise<IteratorResult<Change, undefined>> {
    this.close();
    return Promise.resolve({ done: true, value: undefined });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}

/** A local copy of the keys with a prefix that follows the store. It changes only by whole revisions. */
export class View extends Following {
  #entries = new Map<string, Entry>();
  readonly #waiters = new Set<Wakeup>();
  #revision = 0;
  /** Counts the updates of the entries. The revision cannot tell them: it also rises without a change of the span. */
  #updates = 0;
  readonly #timeout: number;

  /** @internal */
  constructor(follower: Follower, timeout: number, signal?: AbortSignal) {
    super(follower, signal);
    this.#timeout = timeout;
  }

  /** @internal */
  async open(): Promise<this> {
    await this.untilEnd(this.follower.open());
    await this.#apply();
    this.follower.signal.throwIfAborted();
    void this.#run();
    return this;
  }

  /** The view has all changes up to this revision. */
  get revision(): number {
    return this.#revision;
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
  snapshot(): Map<string, Entry> {
    const sorted = [...this.#current()].sort(([a], [b]) => (a < b ? -1 : 1));
    return new Map(sorted.map(([, entry]) => [entry.key, entry]));
  }

  /**
   * Yields the current snapshot, and then the newest one after each change. A slow consumer skips some.
   * It ends when the view or its client is closed, and throws if the view cannot go on.
   */
  async *snapshots(options: CallOptions = {}): AsyncGenerator<Map<string, Entry>, void> {
    const { signal } = only(options, "signal");
    const changed = new Wakeup();
    this.#waiters.add(changed);
    try {
      for (let seen = -1; !hasKind(this.follower.signal.reason, "closed"); ) {
        signal?.throwIfAborted();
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
  async wait(revision: number, { timeout = this.#timeout, signal }: CallOptions & { timeout?: number } = {}): Promise<void> {
    const deadline = now() + milliseconds("timeout", timeout);
    const changed = new Wakeup();
    this.follower.hint([integer("revision", revision), 0]);
    this.#waiters.add(changed);
    try {
      for (;;) {
        this.follower.signal.throwIfAborted();
        if (this.#revision >= revision) return;
        if (now() >= deadline) throw new KvorumError("timeout", `the view is at revision ${this.#revision}, not yet at ${revision}`);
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

  /** A reset may be large, so it is built in slices, and then shown at once. */
  async #apply(): Promise<void> {
    for (const { reset, events } of this.follower.changes.splice(0)) {
      const entries = reset ? new Map<string, Entry>() : this.#entries;
      const apply = (event: WatchEvent) => (event.type === "put" ? entries.set(binaryPrefix(event.key), event) : entries.delete(binaryPrefix(event.key)));
      if (reset) await forEach(events, apply);
      else events.forEach(apply);
      this.#entries = entries;
      if (reset || events.length > 0) this.#updates++;
    }
    this.#revision = this.follower.revision;
  }
}
