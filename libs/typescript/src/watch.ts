// The watches that applications get, and what views share with them.

import { onAbort } from "./clock.js";
import { KvorumError, hasKind } from "./errors.js";
import type { Follower } from "./follow.js";
import type { Change } from "./model.js";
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

  /** Why changes are delayed, or have ended. It is undefined if the client is connected, and the last fetch succeeded. */
  get error(): unknown {
    return this.follower.problem();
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
