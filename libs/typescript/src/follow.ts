// The six rules of a watch, from libs/api/WATCHING.md.
//
// Published events are only hints that there is something to fetch. Only replies move a follower's position, so a
// lost, repeated or late message cannot corrupt it.

import type { Msg } from "@nats-io/nats-core";
import { Wakeup, backoff, forEach, now, sleep } from "./clock.js";
import { type Message, Span, integer, keyText, readKey, readNumber } from "./encoding.js";
import { KvorumError, closedError, hasKind, isTemporary } from "./errors.js";
import { type Change, WatchEvent, type WireEvent } from "./model.js";
import { readSpan } from "./pages.js";
import { FIRST_PATIENCE, type Reply } from "./sender.js";
import { type Session, StorePin } from "./session.js";
import type { WirePage } from "./store.js";

// A follower fetches at least this often, in case hints are lost or its subscriptions were refused.
const POLL_INTERVAL = 5000;
// One kv.sync has at most this many ranges. With the longest keys, that still fits a hub's 1 MiB.
const SYNC_RANGES = 128;

/** A revision and the place within it, which is infinite for the end of the revision. */
type Position = readonly [revision: number, sub: number];

/** Events, the position up to which they are complete, and whether more are available. */
interface Page {
  events?: WireEvent[];
  through: string;
  more?: boolean;
}

/** The content of a cache file. */
export interface Cached<T = WatchEvent> {
  events: T[];
  revision: number;
  clusterUid?: string;
  currentAt: number;
}

function parsePosition(text: string): Position {
  const [revision, sub] = text.split(".");
  return [readNumber(revision), sub === undefined ? Infinity : Number(sub)];
}

function isAfter(a: Position, b: Position): boolean {
  return a[0] > b[0] || (a[0] === b[0] && a[1] > b[1]);
}

/** Combines the fetches of a client's followers, and sends one kv.sync at a time. */
export class SyncBatcher {
  readonly #queue: { range: Message; resolve: (result: [Reply, Page?]) => void; reject: (error: unknown) => void }[] = [];
  #running = false;

  constructor(private readonly session: Session) {}

  /** The page is missing if the range needs kv.history instead. */
  fetch(range: Message): Promise<[Reply, Page?]> {
    return new Promise((resolve, reject) => {
      this.#queue.push({ range, resolve, reject });
      if (!this.#running) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#running = true;
    while (this.#queue.length > 0) {
      const batch = this.#queue.splice(0, SYNC_RANGES);
      try {
        const body = { ranges: batch.map(({ range }) => range), events: true };
        const reply = await this.session.requestPage("kv.sync", body, { patience: FIRST_PATIENCE, elastic: true });
        const { events, published, changed } = reply.json<{ events?: WireEvent[]; published: string; changed?: string[] }>();
        const page = { events, through: published, more: published.includes(".") };
        batch.forEach(({ resolve }, index) => resolve(changed?.includes(String(index)) ? [reply] : [reply, page]));
      } catch (error) {
        for (const { reject } of batch) reject(error);
      }
    }
    this.#running = false;
  }
}

/**
 * Fetches the changes of a span. It does so only in step, so a slow consumer costs no memory.
 *
 * A fan-out also answers while it is cut off from the nodes. So with tracksAge, the follower regularly reads the
 * store's revision, and is current as of that read once it has reached that revision.
 */
export class Follower {
  readonly changes: Change[] = [];
  /** All changes up to here were appended to changes. */
  revision = 0;
  /** Why the last fetch failed, while the follower keeps trying. */
  delay?: KvorumError;
  /** revision includes every write that was acknowledged before this time. */
  currentAt = 0;
  /** No node has answered yet. */
  fromCache = false;
  /** A revision of the store, and when it was requested. */
  #awaited?: { revision: number; began: number };
  #pin = new StorePin();
  #position: Position = [0, Infinity];
  #hinted: Position = [0, 0];
  /** The events so far of a revision that has more. */
  #incomplete: WatchEvent[] = [];
  #mustList = false;
  #due = 0;
  /** Consecutive fetches that did not reach the highest hint. */
  #fruitless = 0;
  /** When the position was last known to exist in the store. */
  #confirmed = 0;
  readonly #wake = new Wakeup();
  readonly #subscribed = new Wakeup();
  readonly #ended = new AbortController();
  readonly #cleanups: (() => unknown)[] = [];

  constructor(
    private readonly session: Session,
    private readonly batcher: SyncBatcher,
    private readonly span: Span,
    private readonly relist: boolean,
    private readonly tracksAge = false,
  ) {
    this.#cleanups.push(session.adopt(() => this.end(closedError())), session.hints.listen(span, this));
  }

  /** Its reason says why the follower has ended. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  get clusterUid(): string | undefined {
    return this.#pin.uid;
  }

  /** Returns why changes are delayed, or have ended. */
  problem(): unknown {
    const { link } = this.session;
    if (this.signal.aborted) return this.signal.reason;
    return link.connection ? this.delay : link.error;
  }

  end(reason: unknown): void {
    this.#ended.abort(reason);
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
  }

  /** Never rejects: a failure ends the follower. During an outage, it starts with the cached keys if there are any. */
  async open(after?: number, cached?: Cached): Promise<void> {
    const { link } = this.session;
    try {
      if (cached && link.unreachable && isTemporary(link.error)) throw link.error;
      await this.#start(after);
    } catch (error) {
      if (cached && isTemporary(error) && !this.signal.aborted) this.#fallBack(cached, error as KvorumError);
      else this.end(error);
    }
  }

  async #start(after?: number): Promise<void> {
    if (this.relist) {
      await this.#list();
    } else {
      const newest = await this.#storeRevision(this.span);
      if (after !== undefined && integer("after", after) > newest) {
        throw new KvorumError("future_revision", `revision ${after} does not exist yet: the store is at ${newest}`);
      }
      this.#moveTo(after ?? newest);
    }
    await this.#fetchFirst();
    await this.#subscribed.wait(now() + this.session.settings.timeout, this.signal);
  }

  #fallBack({ events, revision, clusterUid, currentAt }: Cached, outage: KvorumError): void {
    const { warn } = this.session.settings;
    this.delay = outage;
    // If only the fan-out is missing, the listed keys are newer than the file's.
    if (this.changes.length > 0) return warn(`changes of ${keyText(this.span.key)} are delayed: ${outage.message}`);
    warn(`the keys of ${keyText(this.span.key)} come from the cache file: ${outage.message}`);
    this.changes.push({ revision, events, reset: true });
    [this.revision, this.currentAt, this.#pin.uid] = [revision, currentAt, clusterUid];
    this.fromCache = this.#mustList = true;
  }

  /** Without a fan-out, opening fails instead of stalling later. That of a new cluster soon knows its store. */
  async #fetchFirst(): Promise<void> {
    const deadline = now() + this.session.settings.timeout;
    for (let failures = 1; ; failures++) {
      try {
        return await this.#fetchOrRelist();
      } catch (error) {
        if (!hasKind(error, "unavailable") || now() >= deadline) throw error;
      }
      await sleep(backoff(failures, 1000), this.signal);
    }
  }

  hint(position: Position): void {
    if (!isAfter(position, this.#position)) return;
    if (isAfter(position, this.#hinted)) this.#hinted = position;
    this.#wake.raise();
  }

  onSubscribed(): void {
    this.#subscribed.raise();
    this.#wake.raise();
  }

  onHint({ headers }: Msg): void {
    const uid = headers?.get("Kv-Cluster-Uid");
    const through = headers?.get("Kv-Through");
    if (uid && uid !== this.#pin.uid) this.#wake.raise();
    else if (through) this.hint([parseInt(through), Number(through.split(".")[1] ?? Infinity)]);
    else this.hint([Number(headers?.get("Kv-Revision")), Number(headers?.get("Kv-Sub"))]);
  }

  /** Waits until a fetch is due, and fetches. Never rejects: a lasting failure ends the follower. */
  async step(): Promise<void> {
    try {
      await this.#wake.wait(this.#due, this.signal);
      await this.#fetchOrRelist();
      this.delay = undefined;
    } catch (error) {
      const refused = this.fromCache && hasKind(error, "login_failed"); // Cached keys get no time of grace.
      if (this.signal.aborted || refused || !(this.session.link.isOutage(error) || hasKind(error, "internal"))) return this.end(error);
      const delay = error as KvorumError;
      if (this.delay?.kind !== delay.kind) this.session.settings.warn(`changes of ${keyText(this.span.key)} are delayed: ${delay.message}`);
      this.delay = delay;
      this.#retryLater();
    }
  }

  #retryLater(): void {
    this.#due = now() + backoff(++this.#fruitless, POLL_INTERVAL);
  }

  async #fetchOrRelist(): Promise<void> {
    try {
      if (!this.#mustList) await this.#fetch();
    } catch (error) {
      if (!this.relist || !hasKind(error, "compacted")) throw error;
      this.#mustList = true;
    }
    if (this.#mustList) await this.#list();
  }

  async #list(): Promise<void> {
    const began = now();
    const options = { signal: this.signal, elastic: true };
    const [events, { revision, pin }] = await readSpan(this.session, this.span, options, (kv) => new WatchEvent({ type: "put", kv }));
    [this.#pin, this.currentAt, this.fromCache] = [pin, began, false];
    this.#moveTo(revision);
    this.changes.push({ revision, events, reset: true });
  }

  #moveTo(revision: number): void {
    this.revision = revision;
    this.#position = [revision, Infinity];
    this.#hinted = [0, 0];
    this.#incomplete = [];
    this.#awaited = undefined;
    this.#mustList = false;
    this.#confirmed = now();
    this.#due = 0;
  }

  async #storeRevision(span: Span): Promise<number> {
    // With both options, a node answers even while a bucket's purge has yet to remove some of the keys.
    const body = { ...span.message(), count_only: true, keys_only: true };
    const reply = await this.session.request("kv.range", body, { signal: this.signal });
    this.#checkStore(reply);
    return readNumber(reply.json<WirePage>().revision);
  }

  #checkStore(reply: Reply): void {
    if (!this.#pin.matches(reply)) {
      throw new KvorumError("compacted", "the store was restored from a backup or set up anew: read the keys again");
    }
  }

  async #fetch(): Promise<void> {
    const began = now();
    if (this.tracksAge && !this.#awaited && began >= this.currentAt + POLL_INTERVAL) {
      const revision = await this.#storeRevision(new Span(this.span.key || "\0", false)); // Counting the span would cost more.
      this.#awaited = { revision, began };
      if (isAfter([revision, 0], this.#hinted)) this.#hinted = [revision, 0];
    }
    const { events = [], through: text, more = false } = await this.#nextPage();
    const through = parsePosition(text);
    const progress = isAfter(through, this.#position);
    const behind = isAfter(this.#position, through);
    if (!behind) {
      this.#confirmed = now();
      await this.#apply(events, through, more);
    } else if (now() > this.#confirmed + POLL_INTERVAL) {
      if ((await this.#storeRevision(this.span)) < this.#position[0]) {
        throw new KvorumError("compacted", "the store has gone back to an earlier revision: read the keys again");
      }
      this.#confirmed = now();
    }
    if (this.#awaited && this.revision >= this.#awaited.revision) [this.currentAt, this.#awaited] = [this.#awaited.began, undefined];
    if (more && progress) {
      this.#due = 0;
    } else if (behind || isAfter(this.#hinted, this.#position)) {
      this.#retryLater();
    } else {
      this.#fruitless = 0;
      this.#due = (this.tracksAge && !this.#awaited ? this.currentAt : now()) + POLL_INTERVAL;
    }
  }

  async #nextPage(): Promise<Page> {
    const [revision, sub] = this.#position;
    const range = { ...this.span.message(), since: sub === Infinity ? `${revision}` : `${revision}.${sub}` };
    const [synced, page] = await this.batcher.fetch(range);
    this.#checkStore(synced);
    if (page) return page;
    try {
      const reply = await this.session.requestPage("kv.history", range, { elastic: true, signal: this.signal });
      this.#checkStore(reply);
      return reply.json<Page>();
    } catch (error) {
      if (hasKind(error, "future_revision")) return { through: "0.0" }; // The server that answered is behind.
      throw error;
    }
  }

  async #apply(events: WireEvent[], through: Position, more: boolean): Promise<void> {
    await forEach(events, (event) => {
      const position: Position = [readNumber(event.revision), Number(event.sub)];
      if (isAfter(position, this.#position) && this.span.contains(readKey(event.kv))) {
        this.#deliverUpTo(position[0] - 1);
        this.#incomplete.push(new WatchEvent(event));
      }
    });
    const complete = through[1] === Infinity || !more ? through[0] : through[0] - 1;
    this.#deliverUpTo(complete);
    this.#position = through;
    this.revision = Math.max(this.revision, complete);
  }

  #deliverUpTo(revision: number): void {
    const [first] = this.#incomplete;
    if (first !== undefined && first.modRevision <= revision) {
      this.changes.push({ revision: first.modRevision, events: this.#incomplete, reset: false });
      this.#incomplete = [];
    }
  }
}
