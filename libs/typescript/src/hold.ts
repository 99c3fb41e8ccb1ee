// Leases that are renewed in the background, and the queues of locks on top of them (libs/api/LEASES.md).
//
// Each lock has a lease of its own. Revoking that lease releases the lock or leaves the queue, whatever became of
// earlier requests. A contender joins the queue once, and then follows its head with kv.elect.observe: that tells
// it when its turn has come, and when its key was deleted.

import { Wakeup, backoff, now, onAbort, sleep } from "./clock.js";
import {
  type Data, type Message, binaryKey, durationText, keyField, keyText, milliseconds, only, readNumber, valueField,
} from "./encoding.js";
import { KvorumError, hasKind, isTemporary, messageOf } from "./errors.js";
import { Entry, type WireEntry } from "./model.js";
import { randomHex } from "./options.js";
import { FIRST_PATIENCE, type Reply, type RequestOptions } from "./sender.js";
import { type Session, StorePin } from "./session.js";
import type { Spare } from "./spare.js";
import type { CallOptions, Commit, WireTxnResult, WriteOptions } from "./txn.js";

export interface LeaseOptions extends CallOptions {
  /** The time to live in milliseconds. The default is 10,000. */
  ttl?: number;
}

/** The signal cancels only the wait. */
export interface CampaignOptions extends LeaseOptions, WriteOptions {
  /** How long to wait, in milliseconds, before failing with lock_timeout. 0 never queues. There is no default limit. */
  timeout?: number;
}

export interface LockOptions extends CampaignOptions {
  /** What others see of the holder. The default names this host and process. */
  value?: Data;
}

// A holder relies on its lease for this part of the TTL. The rest allows for clock drift and for stopping the work.
const TRUSTED_FRACTION = 0.95;
// The duration of one kv.elect.observe. A request that is lost with a leader delays the news by about as long.
const OBSERVE_WAIT = 2000;
// How long a cancelled waiter delays its caller in order to leave the queue.
const LEAVE_WAIT = 1000;

/** A lease, and the lock that it holds or waits for if it has a name. */
export class Hold {
  /** It is chosen here, so that an unanswered grant can be revoked. */
  readonly id = "1" + randomHex(8).slice(1);
  fence = 0;
  /** When the last acknowledged renewal was sent. */
  #renewed = Infinity;
  #revocation?: Promise<KvorumError | undefined>;
  readonly #ended = new AbortController();
  readonly #turn = new Wakeup();
  readonly #pin = new StorePin();
  readonly #disown: () => void;

  constructor(readonly session: Session, readonly ttl: number, readonly name?: string, private readonly note?: string) {
    this.#disown = session.adopt(() => {
      this.end("the client was closed");
      return this.release();
    });
  }

  /** Its reason says why the hold has ended. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** The UID of the store that granted the lease, once a reply has told it. */
  get clusterUid(): string | undefined {
    return this.#pin.uid;
  }

  get #deadline(): number {
    return this.#renewed + TRUSTED_FRACTION * this.ttl;
  }

  #lost(reason: string, cause?: unknown): KvorumError {
    const what = this.name === undefined ? `lease ${this.id}` : `lock ${keyText(this.name)}`;
    const message = `the ${what} is no longer held: ${reason}` + (cause === undefined ? "" : `: ${messageOf(cause)}`);
    return new KvorumError(this.name === undefined ? "lease_lost" : "lock_lost", message, { cause });
  }

  /** Returns why the hold cannot be relied on. It reads the clock, since the event loop may have been blocked. */
  problem(): KvorumError | undefined {
    if (!this.signal.aborted && now() >= this.#deadline) {
      const { connection, error } = this.session.link;
      this.end(`it was not renewed within its TTL of ${this.ttl} ms${connection ? "" : `: ${error.message}`}`);
    }
    return this.signal.reason as KvorumError | undefined;
  }

  /** Stops renewing. The lease is revoked only by release, because the holder may still be working. */
  end(reason: string, cause?: unknown): KvorumError {
    if (!this.signal.aborted) this.#ended.abort(this.#lost(reason, cause));
    return this.signal.reason as KvorumError;
  }

  /** Revokes the lease. The result is an error if that shows that the hold was lost before. */
  release(): Promise<KvorumError | undefined> {
    this.end("it was released");
    this.#revocation ??= this.#revoke().finally(this.#disown);
    return this.#revocation;
  }

  /** Releases, and waits only briefly: the cluster may be unreachable. */
  async leave(): Promise<void> {
    const left = new Wakeup();
    void this.release().then(left.raise);
    await left.wait(now() + LEAVE_WAIT);
  }

  async #revoke(first = true): Promise<KvorumError | undefined> {
    const deadline = now() + Math.min(this.session.settings.timeout, Math.max(this.ttl, LEAVE_WAIT));
    try {
      const note = this.fence ? this.note : undefined;
      const reply = await this.session.request("kv.lease.revoke", { id: this.id }, { write: true, note, deadline });
      if (this.fence && reply.json<{ deleted: string }>().deleted === "0") return this.#lost("its key was deleted");
    } catch (error) {
      // This request may have overtaken the unanswered grant.
      if (hasKind(error, "lease_not_found") && first && this.#renewed === Infinity) return this.#revoke(false);
      // After the deadline, the lease may have expired while this request was retried, which is no loss.
      if (hasKind(error, "lease_not_found")) return now() < this.#deadline ? this.#lost("its lease was revoked") : undefined;
      if (this.#renewed !== Infinity) {
        this.session.settings.warn(`the lease ${this.id} was not revoked, and is left to expire: ${messageOf(error)}`);
      }
    }
    return undefined;
  }

  async #request(subject: string, body: Message, options: RequestOptions, via: Session | Spare = this.session): Promise<Reply> {
    const reply = await via.request(subject, body, { ...options, signal: this.signal });
    if (!this.#pin.matches(reply)) throw this.end("the store was restored from a backup or set up anew");
    return reply;
  }

  async grant(): Promise<void> {
    const sent = now(); // The reply to a later attempt may be that of the first.
    await this.#request("kv.lease.grant", { id: this.id, ttl: durationText(this.ttl) }, { write: true });
    this.#renewed = now() > sent + this.ttl / 3 ? await this.#renew(now() + this.session.settings.timeout) : sent;
    this.#keepAlive().catch((error) => this.end("renewing it failed", error));
  }

  /** Returns when the acknowledged renewal was sent. */
  async #renew(deadline: number): Promise<number> {
    const patience = Math.min(FIRST_PATIENCE, this.ttl / 10);
    for (;;) {
      try {
        const reply = await this.#request("kv.lease.keepalive", { ids: [this.id] }, { patience, deadline }, this.session.spare);
        const { error } = reply.json<{ leases: [{ error?: string }] }>().leases[0];
        if (error === undefined) return reply.sent;
        if (error === "lease_not_found") throw this.end("its lease has expired or was revoked");
        throw new KvorumError("unavailable", `the server cannot renew the lease: ${error}`);
      } catch (error) {
        if (!isTemporary(error) || now() + patience >= deadline) throw error;
      }
      await sleep(patience, this.signal);
    }
  }

  /** Starts a renewal every third of the TTL, even if earlier ones are unanswered. */
  async #keepAlive(): Promise<void> {
    for (let previous = this.#renewed; ; ) {
      await sleep(previous + this.ttl / 3 - now(), this.signal);
      if (this.problem()) return;
      const started = now();
      void this.#extend(previous, started);
      previous = started;
    }
  }

  /** A renewal has to succeed before the previous one runs out, unless a later one does. */
  async #extend(previous: number, started: number): Promise<void> {
    try {
      await this.#renew(previous + TRUSTED_FRACTION * this.ttl);
      this.#renewed = Math.max(this.#renewed, started);
    } catch (error) {
      if (this.#renewed < started) this.end("renewing it failed", error);
    }
  }

  /** Joins the queue, and returns whether the lock was acquired before the deadline. */
  async join(name: string, value: Message, deadline: number): Promise<boolean> {
    const body = { ...keyField("name", name), ...value, lease: this.id };
    const reply = await this.#request("kv.elect.campaign", body, { write: true, note: this.note });
    const { held, fence } = reply.json<{ held: boolean; fence: string }>();
    return this.#awaitTurn(name, readNumber(fence), held, deadline);
  }

  /** Acquires the lock if it is free. Otherwise it writes nothing, so that it delays no other contender. */
  async take(name: string, value: Message): Promise<boolean> {
    const put = { ...keyField("key", `${name}/${this.id}`), ...value, lease: this.id };
    const noSemaphore = { ...keyField("lock", `${name}/slots`), fence: 0 };
    const body = { if: [{ ...keyField("lock", name), fence: 0 }, noSemaphore], then: [{ put }], else: [{ txn: { if: [noSemaphore] } }] };
    const reply = (await this.#request("kv.txn", body, { write: true, note: this.note })).json<WireTxnResult>();
    if (reply.results?.[0]?.txn?.succeeded === false) {
      throw new KvorumError("bad_request", `${keyText(name)} is in use as a semaphore, so it cannot be a lock too: use another name`);
    }
    return reply.succeeded && this.#awaitTurn(name, readNumber(reply.revision), true, 0);
  }

  async #awaitTurn(name: string, fence: number, held: boolean, deadline: number): Promise<boolean> {
    this.fence = fence;
    this.#followQueue(name, held ? this.fence : 0).catch((error) => this.end("observing it failed", error));
    const acquired = held || (await this.#turn.wait(deadline, this.signal));
    const problem = this.problem();
    if (problem) throw problem;
    return acquired;
  }

  async #followQueue(name: string, after: number): Promise<void> {
    for (;;) {
      const reply = await observe(this.session, name, after, this.signal);
      if (!this.#pin.matches(reply)) throw this.end("the store was restored from a backup or set up anew");
      const head = leaderIn(reply);
      const first = head?.createRevision ?? Infinity;
      after = head?.modRevision ?? 0;
      if (first === this.fence) this.#turn.raise();
      if (first > this.fence && readNumber(reply.json<{ revision: string }>().revision) >= this.fence) {
        throw this.end("its key was deleted, or its lease has ended");
      }
    }
  }

  /** Runs either branch of a transaction only if the lock is held when the store applies it. */
  readonly commit: Commit = async (txn, options) => {
    const problem = this.problem();
    if (problem) throw problem;
    const fence = { ...keyField("lock", this.name ?? ""), fence: this.fence };
    // The nested transaction tells a lost lock from a failed condition.
    const otherwise = txn.if.length > 0 ? [{ txn: { if: [fence], then: txn.else } }] : [];
    const body = { if: [fence, ...txn.if], then: txn.then, else: otherwise };
    const reply = (await this.session.request("kv.txn", body, options)).json<WireTxnResult>();
    if (reply.succeeded || reply.results_omitted) return reply; // The result for a lost lock is too small to omit.
    const nested = reply.results?.[0]?.txn;
    if (!nested?.succeeded) throw this.end("the store refused a write with its fence");
    return { ...reply, results: nested.results };
  };

  async proclaim(value: Data, { note, signal }: WriteOptions): Promise<void> {
    const body = { ...keyField("name", this.name ?? ""), ...valueField(value), lease: this.id, fence: this.fence };
    try {
      await this.session.request("kv.elect.proclaim", body, { write: true, note, signal });
    } catch (error) {
      throw hasKind(error, "not_held", "lease_not_found") ? this.end("the store refused a write with its fence") : error;
    }
  }
}

/** Runs the steps that start a hold, and releases it unless they succeed. */
async function start(hold: Hold, signal: AbortSignal | undefined, steps: () => Promise<boolean>): Promise<boolean> {
  const unlisten = onAbort(signal, () => hold.end("the wait was aborted"));
  let started = false;
  try {
    await hold.grant();
    started = (await steps()) && !hold.signal.aborted;
  } finally {
    unlisten();
    if (!started) {
      await hold.leave();
      signal?.throwIfAborted();
    }
  }
  return started;
}

export async function grant(session: Session, options: LeaseOptions): Promise<Hold> {
  const { ttl = 10_000, signal } = only(options, "ttl", "signal");
  const hold = new Hold(session, milliseconds("ttl", ttl));
  await start(hold, signal, () => Promise.resolve(true));
  hold.signal.throwIfAborted();
  return hold;
}

/**
 * Waits for a lock, through outages. A waiter that loses its place starts again at the end of the queue.
 *
 * A restored store may not know the holder, which can keep working until its lease would have expired. So when the
 * cluster's UID has changed, the waiter lets one TTL pass before it queues again.
 */
export async function acquire(session: Session, data: Data, value: Data, options: CampaignOptions): Promise<Hold> {
  const { ttl = 10_000, timeout, note, signal } = only(options, "ttl", "timeout", "note", "signal");
  const name = binaryKey(data);
  const message = valueField(value);
  const deadline = timeout === undefined ? Infinity : now() + milliseconds("timeout", timeout);
  milliseconds("ttl", ttl);
  if (timeout === 0 && (await readLeader(session, name, signal))) { // This read saves three writes.
    throw new KvorumError("lock_timeout", `the lock ${keyText(name)} is held`);
  }
  let clusterUid: string | undefined;
  const contend = async (hold: Hold): Promise<boolean> => {
    if (clusterUid !== undefined && clusterUid !== hold.clusterUid) {
      session.settings.warn(`the store was restored or set up anew: queueing for ${keyText(name)} in ${ttl} ms`);
      await sleep(Math.min(ttl, deadline - now()), hold.signal);
      if (now() >= deadline) return false;
      clusterUid = hold.clusterUid;
    }
    return timeout === 0 ? hold.take(name, message) : hold.join(name, message, deadline);
  };
  for (let failures = 1; ; failures++) {
    const hold = new Hold(session, ttl, name, note);
    try {
      if (await start(hold, signal, () => contend(hold))) return hold;
    } catch (error) {
      signal?.throwIfAborted();
      const placeLost = hasKind(error, "lock_lost", "lease_not_found", "not_held", "already_held");
      if (!placeLost && (!session.link.isOutage(error) || now() >= deadline)) throw error;
      if (!session.closing) session.settings.warn(`still waiting for the lock ${keyText(name)}: ${messageOf(error)}`);
    }
    if (now() >= deadline) throw new KvorumError("lock_timeout", `the lock ${keyText(name)} was not acquired within the timeout`);
    clusterUid ??= hold.clusterUid;
    await sleep(session.closing ? 0 : backoff(failures, 1000), signal);
  }
}

export async function readLeader(session: Session, name: string, signal?: AbortSignal): Promise<Entry | undefined> {
  return leaderIn(await session.request("kv.elect.leader", keyField("name", name), { signal }));
}

export function leaderIn(reply: Reply): Entry | undefined {
  const { leader } = reply.json<{ leader?: WireEntry }>();
  return leader && new Entry(leader);
}

/** Replies once the mod revision of the queue's head differs from after, or after some seconds. */
export async function observe(session: Session, name: string, after: number, signal?: AbortSignal): Promise<Reply> {
  const body = { ...keyField("name", name), after, wait: durationText(OBSERVE_WAIT) };
  for (;;) {
    const deadline = now() + OBSERVE_WAIT + session.settings.timeout;
    try {
      return await session.request("kv.elect.observe", body, { wait: OBSERVE_WAIT, deadline, elastic: true, signal });
    } catch (error) {
      if (!session.link.isOutage(error) || signal?.aborted) throw error;
      session.settings.warn(`changes of ${keyText(name)} are delayed: ${messageOf(error)}`);
    }
  }
}
