// Requests, which are repeated until they are answered, and the lifetime of what a client runs in the background.

import { type Msg, MsgHdrsImpl, type NatsConnection } from "@nats-io/nats-core";
import { Wakeup, backoff, now } from "./clock.js";
import { type Message, decoder, durationText, encoder, parseDuration, readNumber, valueBytes } from "./encoding.js";
import { FINAL, KvorumError, NOT_APPLIED, closedError, isTemporary } from "./errors.js";
import { type Dial, Link } from "./link.js";
import { type Settings, randomHex } from "./options.js";

// An unanswered request is sent again after this time, which doubles up to the longest.
export const FIRST_PATIENCE = 500;
const LONGEST_PATIENCE = 4000;
// The patience for a request whose reply may be large or slow.
export const SLOW_PATIENCE = 2000;
// At most this many calls are in flight. Further ones wait, so that retries cannot multiply a large burst.
const WINDOW = 256;
// A call takes a further place in the window for each this many bytes. So about 4 MiB of requests are in flight, and
// the renewal of a lease, which shares their connection, does not wait behind more.
const PLACE_BYTES = 16 << 10;
// A node's own limit for a message. Only a lower limit, that of a hub, needs to be sent with requests.
const NODE_MAX_PAYLOAD = 8 << 20;

export interface RequestOptions {
  headers?: Record<string, string>;
  write?: boolean;
  note?: string;
  signal?: AbortSignal;
  patience?: number;
  /** A request with its own deadline bypasses the window: a lease must be renewed however busy the client is. */
  deadline?: number;
}

export class Reply {
  readonly #headers: Map<string, string[]>;

  /** sent is when the attempt that got this reply was sent. */
  constructor(readonly message: Msg, readonly sent: number) {
    this.#headers = new Map(message.headers);
  }

  header(name: string): string | undefined {
    return this.#headers.get(name)?.[0];
  }

  json<T>(): T {
    return JSON.parse(decoder.decode(this.message.data)) as T;
  }
}

/** Remembers which store some replies came from. Revisions and fences mean nothing in a restored store. */
export class StorePin {
  uid?: string;

  matches(reply: Reply): boolean {
    const uid = reply.header("Kv-Cluster-Uid") ?? this.uid;
    if (uid === "none") {
      if (this.uid !== undefined) throw new KvorumError("unavailable", "the server does not know its store yet");
      return true;
    }
    this.uid ??= uid;
    return uid === this.uid;
  }
}

/** The attempts of one request. A late reply to any of them is accepted. */
class Call {
  /** The time of sending, by reply subject. */
  readonly unanswered = new Map<string, number>();
  readonly replies: Msg[] = [];
  readonly wakeup = new Wakeup();
  /** An attempt was answered, but with an unknown outcome. */
  unknown = false;
  /** The last temporary error. */
  cause?: KvorumError;

  constructor(readonly subject: string, readonly body: Uint8Array, readonly headers: Record<string, string>) {}

  get inDoubt(): boolean {
    return this.unknown || this.unanswered.size > 0;
  }
}

export class Session {
  readonly link: Link;
  closing = false;
  #closed = false;
  #closure?: Promise<void>;
  #number = 0;
  /** One free place admits a call of any size, so this can be negative. */
  #free = WINDOW;
  /** The calls that wait for the window, with the number of places that each takes. */
  readonly #queued = new Map<Wakeup, number>();
  readonly #resources = new Set<() => unknown>();
  readonly #attempts = new Map<string, Call>();
  readonly #idPrefix = randomHex(12);

  constructor(readonly settings: Settings, dial: Dial) {
    this.link = new Link(settings, dial, (message) => {
      const call = this.#attempts.get(message.subject);
      this.#attempts.delete(message.subject);
      call?.replies.push(message);
      call?.wakeup.raise();
    });
  }

  /** Waits for the first connection. If that broke at once, it is replaced like any later one. */
  async connected(): Promise<void> {
    const settled = await this.link.settled.wait(now() + this.settings.timeout);
    if (this.link.connection === undefined && !(settled && isTemporary(this.link.error))) {
      await this.close();
      throw this.link.error;
    }
  }

  /** Registers a function that close calls and waits for. Returns a function that unregisters it. */
  adopt(shutDown: () => unknown): () => void {
    if (this.closing) throw closedError();
    this.#resources.add(shutDown);
    return () => this.#resources.delete(shutDown);
  }

  close(): Promise<void> {
    this.closing = true;
    this.#closure ??= Promise.allSettled([...this.#resources].map((shutDown) => shutDown())).then(() => {
      this.#closed = true;
      for (const wakeup of this.link.onConnect) wakeup.raise();
      return this.link.close();
    });
    return this.#closure;
  }

  /** Sends a request until it is answered. A write takes effect once, because its attempts have one id. */
  async request(subject: string, body: Uint8Array | Message, options: RequestOptions = {}): Promise<Reply> {
    const { headers = {}, write = false, note, signal, patience = FIRST_PATIENCE } = options;
    signal?.throwIfAborted();
    if (write) headers["Nats-Msg-Id"] = this.#idPrefix + this.#number++;
    if (write && note) headers["Kv-Note"] = encodeURIComponent(decoder.decode(valueBytes(note)));
    const bytes = body instanceof Uint8Array ? body : encoder.encode(JSON.stringify(body));
    const call = new Call(this.settings.subjectPrefix + subject, bytes, headers);
    const places = options.deadline === undefined ? 1 + Math.floor(bytes.length / PLACE_BYTES) : 0;
    const deadline = options.deadline ?? now() + this.settings.timeout;
    if (places > 0 && this.#free <= 0) await this.#awaitTurn(places, deadline, signal);
    else this.#free -= places;
    this.link.onConnect.add(call.wakeup);
    try {
      return await this.#repeat(call, patience + bytes.length / 1000, deadline, signal);
    } catch (error) {
      if (error instanceof KvorumError && error !== signal?.reason) {
        error.maybeApplied = write && call.inDoubt && !FINAL.includes(error.kind);
        if (error.maybeApplied) error.message += "; the write may have been applied";
      }
      throw error;
    } finally {
      this.link.onConnect.delete(call.wakeup);
      for (const inbox of call.unanswered.keys()) this.#attempts.delete(inbox);
      this.#leaveWindow(places);
    }
  }

  /** Waits until another call hands over places in the window, which removes this one from the queue. */
  async #awaitTurn(places: number, deadline: number, signal?: AbortSignal): Promise<void> {
    const turn = new Wakeup();
    this.#queued.set(turn, places);
    await turn.wait(deadline, signal).catch(() => false);
    if (this.#queued.delete(turn)) {
      signal?.throwIfAborted();
      throw new KvorumError("overloaded", "the request was not sent: too many others of this client are unanswered");
    }
  }

  #leaveWindow(places: number): void {
    this.#free += places;
    for (const [turn, needed] of this.#queued) {
      if (this.#free <= 0) return;
      this.#free -= needed;
      this.#queued.delete(turn);
      turn.raise();
    }
  }

  async #repeat(call: Call, patience: number, deadline: number, signal?: AbortSignal): Promise<Reply> {
    let used: NatsConnection | undefined; // The connection of the latest attempt.
    let latest = ""; // Its reply subject.
    let due = 0; // When to send the next attempt.
    let failures = 0;
    for (;;) {
      for (const message of call.replies.splice(0)) {
        const reply = new Reply(message, call.unanswered.get(message.subject) ?? 0);
        call.unanswered.delete(message.subject);
        const error = errorIn(reply, call.subject);
        if (error === undefined) return reply;
        call.unknown ||= !NOT_APPLIED.includes(error.kind);
        if (!isTemporary(error)) throw error;
        call.cause = error;
        if (message.subject === latest) {
          due = now() + Math.max(backoff(++failures, Math.min(patience, 1000)), parseDuration(reply.header("Kv-Retry-After") ?? ""));
        }
      }
      if (this.#closed) throw closedError();
      signal?.throwIfAborted();
      const moment = now();
      const connection = this.link.connection;
      if (connection === used && call.unanswered.has(latest) && moment >= Math.min(due, deadline)) {
        this.link.suspect();
        patience = Math.max(patience, Math.min(2 * patience, LONGEST_PATIENCE));
      }
      if (moment >= deadline) throw this.#expired(call);
      if (connection !== undefined && (connection !== used || moment >= due)) {
        call.headers["Request-Timeout"] = durationText(Math.min(deadline - moment, 60_000));
        latest = this.#send(call, connection, moment);
        used = connection;
        due = moment + patience;
      }
      await call.wakeup.wait(connection === undefined ? deadline : Math.min(due, deadline), signal);
    }
  }

  #send(call: Call, connection: NatsConnection, moment: number): string {
    const limit = connection.info?.max_payload ?? NODE_MAX_PAYLOAD;
    if (limit < NODE_MAX_PAYLOAD) call.headers["Reply-Max-Bytes"] = String(limit);
    const reply = this.link.inbox + this.#number++;
    try {
      connection.publish(call.subject, call.body, { reply, headers: MsgHdrsImpl.fromRecord(call.headers as never) });
    } catch (cause) {
      if (!String(cause).includes("max_payload")) throw cause;
      const kind = call.inDoubt ? "timeout" : "too_large"; // too_large would deny that an earlier attempt was applied.
      throw new KvorumError(kind, `the request with its headers exceeds the server's limit of ${limit} bytes`);
    }
    call.unanswered.set(reply, moment);
    this.#attempts.set(reply, call);
    return reply;
  }

  #expired(call: Call): KvorumError {
    const cause = this.link.connection === undefined ? this.link.error : call.cause;
    if (cause !== undefined && !(call.inDoubt && isTemporary(cause))) return new KvorumError(cause.kind, cause.message);
    const reason = cause?.message ?? this.link.refusal;
    return new KvorumError("timeout", `no reply to ${call.subject}` + (reason && ` (last known cause: ${reason})`));
  }
}

function errorIn(reply: Reply, subject: string): KvorumError | undefined {
  const kind = reply.header("Kv-Error");
  if (kind !== undefined) {
    const body = reply.json<{ message?: string; mod_revision?: string }>();
    const error = new KvorumError(kind, body.message ?? kind);
    if (kind === "compare_failed") error.modRevision = readNumber(body.mod_revision);
    return error;
  }
  if (reply.message.headers?.code !== 503) return undefined;
  const advice = /kv\.(sync|history)$/.test(subject)
    ? "check that the watch fan-out, kvorum-watch, is running"
    : "check that the cluster has a leader, and the subject prefix";
  return new KvorumError("unavailable", `nothing answers ${subject}: ${advice}`);
}
