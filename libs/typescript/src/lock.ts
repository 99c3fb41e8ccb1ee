// The leases, locks and leaderships that applications get.

import { type Data, keyText, only } from "./encoding.js";
import type { Hold } from "./hold.js";
import { type DeleteOptions, type PutOptions, writeInBody } from "./store.js";
import { Txn, type WriteOptions } from "./txn.js";

/** What leases and locks have in common: they are renewed in the background until they are released or lost. */
export class Held {
  /** @internal */
  protected readonly hold: Hold;
  #released = false;

  /** @internal */
  constructor(hold: Hold) {
    this.hold = hold;
  }

  /** Aborts when it is lost or released. Pass it to the work that relies on it. */
  get signal(): AbortSignal {
    return this.hold.signal;
  }

  /** Whether check would pass. */
  get held(): boolean {
    return this.hold.problem() === undefined;
  }

  /** Throws lock_lost, or lease_lost for a lease, unless it is still held. This sends no request. */
  check(): void {
    const problem = this.hold.problem();
    if (problem) throw problem;
  }

  /** Gives it up. Rejects like check if it was lost before. Later calls do nothing. */
  async release(): Promise<void> {
    if (this.#released) return;
    this.#released = true;
    const known = this.hold.problem();
    const revocation = this.hold.release();
    const loss = known ?? (await revocation);
    if (loss) throw loss;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

/** A lease. Releasing it deletes its keys. */
export class Lease extends Held {
  /** 16 hex digits. */
  get id(): string {
    return this.hold.id;
  }
}

/** A lock that was acquired. Its writes are fenced: the store applies them only while the lock is held. */
export class Lock extends Held {
  get name(): string {
    return keyText(this.hold.name ?? "");
  }

  /** The fencing token. Every later holder has a greater one. */
  get fence(): number {
    return this.hold.fence;
  }

  /** Writes a key and returns the revision, or rejects with lock_lost. */
  async put(key: Data, value: Data, options: PutOptions = {}): Promise<number> {
    const { ttl, lease } = only(options, "ifUnchanged", "ifRevision", "ttl", "lease", "note", "signal");
    return (await writeInBody(this.txn().put(key, value, { ttl, lease }), key, options)).revision;
  }

  /** Deletes a key and returns whether it existed, or rejects with lock_lost. */
  async delete(key: Data, options: DeleteOptions = {}): Promise<boolean> {
    only(options, "ifUnchanged", "ifRevision", "note", "signal");
    return (await writeInBody(this.txn().delete(key), key, options)).results[0] === 1;
  }

  /** Starts a transaction whose commit rejects with lock_lost, and runs neither branch, without the lock. */
  txn(): Txn {
    return new Txn(this.hold.commit);
  }
}

/** An election that was won. It is a lock whose value others can read and observe. */
export class Leadership extends Lock {
  /** Changes the leader's value, or rejects with lock_lost. */
  async proclaim(value: Data, options: WriteOptions = {}): Promise<void> {
    this.check();
    await this.hold.proclaim(value, only(options, "note", "signal"));
  }
}
