// Requests, which are repeated until they are answered (libs/api/RETRIES.md).

import { type Msg, MsgHdrsImpl } from "@nats-io/nats-core";
import { Wakeup, backoff, now } from "./clock.js";
import { type Connection, type Dial, LARGE_BYTES } from "./connection.js";
import { type Message, decoder, durationText, encoder, parseDuration, readNumber, valueBytes } from "./encoding.js";
import { FINAL, KvorumError, NOT_APPLIED, closedError, isTemporary } from "./errors.js";
import { Link } from "./link.js";
import { type Settings, randomHex } from "./options.js";

// An unanswered request is sent again after this time and two pings. It doubles up to the longest.
export const FIRST_PATIENCE = 500;
const LONGEST_PATIENCE = 4000;
// The patience for a request whose reply may be large or slow.
export const SLOW_PATIENCE = 2500;
// A large request also has to cross the links between the nodes, so it is repeated later.
const PATIENCE_PER_BYTE = 2000 / (1 << 20);
// The first ping is sent after half of the patience, or after this time.
const FIRST_PING = 250;
// The store remembers the id of a write for at least 15 seconds. A later attempt could be applied a second time.
const REPEAT_WINDOW = 12_000;
// The id floor of writes until a reply has named one.
const NO_FLOOR = "none";
// When authentication is enabled or a password changes, a node refuses requests just before it closes their connection.
// This many repeats take about two seconds.
const UNAUTHENTICATED_REPEATS = 8;
// At most this many calls are in flight. Further ones wait, so that retries cannot multiply a large burst.
const WINDOW = 256;
// A call takes a further place in the window for each this many bytes. So about 4 MiB of requests are in flight.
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
  /** The deadline does not count the time in which the connection is busy, like the default timeout. */
  elastic?: boolean;
  /** How long the server may hold the request on purpose. */
  wait?: number;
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

/** The attempts of one request. A late reply to any of them is accepted. */
class Call {
  /** The time of sending, by reply subject. */
  readonly unanswered = new Map<string, number>();
  readonly replies: Msg[] = [];
  readonly wakeup = new Wakeup();
  /** When the first attempt was sent that was answered with an unknown outcome. */
  unknown = Infinity;
  /** A success without its results, which another open attempt may still bring. */
  partial?: Reply;
  /** The last temporary error. */
  cause?: KvorumError;
  failures = 0;
  unauthenticated = 0;
  /** An attempt was refused because its id floor was too old. */
  floorRenewed = false;
  /** The connection of the latest attempt. */
  connection?: Connection;
  /** Its reply subject. */
  latest = "";
  /** A ping has shown that the server has read it. */
  arrived = false;
  /** When to send the next ping or attempt. */
  due = 0;
  patience: number;
  readonly headers: Record<string, string>;

  /** The call keeps its owner from being collected. */
  constructor(readonly subject: string, readonly body: Uint8Array, readonly options: RequestOptions, readonly owner?: object) {
    this.patience = (options.patience ?? FIRST_PATIENCE) + body.length * PATIENCE_PER_BYTE;
    this.headers = options.headers ?? {};
  }

  get inDoubt(): boolean {
    return this.unknown < Infinity || this.unanswered.size > 0;
  }

  mayRepeat(moment: number): boolean {
    return !this.options.write || moment <= Math.min(this.unknown, ...this.unanswered.values()) + REPEAT_WINDOW;
  }

  /** Takes the floor of a refusal, unless another attempt may have taken effect below it. */
  renewFloor(reply: Reply): boolean {
    const leaderTime = Number(reply.header("Kv-Id-Floor-Expired"));
    if (!leaderTime || !this.headers["Request-Id-Floor"]) return false;
    // The leader's clock also shows the time for which this machine was frozen.
    const frozen = Math.max(0, leaderTime - Date.now());
    if (this.inDoubt && (this.floorRenewed || !this.mayRepeat(now() + frozen))) return false;
    // An upload that outlasts every floor relies on that of its node.
    if (this.floorRenewed) delete this.headers["Request-Id-Floor"];
    else this.headers["Request-Id-Floor"] = reply.header("Kv-Id-Floor") ?? NO_FLOOR;
    this.floorRenewed = true;
    return true;
  }

  startInterval(moment: number): void {
    this.arrived = false;
    this.due = moment + (this.options.wait ?? 0) + Math.min(this.patience / 2, FIRST_PING);
  }

  /** Returns a successful reply if one has come, and throws an error that ends the call. */
  takeReplies(): Reply | undefined {
    for (const message of this.replies.splice(0)) {
      const reply = new Reply(message, this.unanswered.get(message.subject) ?? 0);
      this.unanswered.delete(message.subject);
      this.connection?.acknowledge(reply.sent);
      let error = errorIn(reply, this.subject);
      if (error === undefined) {
        if (!reply.header("Kv-Omitted") || !reply.header("Kv-Duplicate")) return reply;
        [this.partial, this.patience] = [reply, SLOW_PATIENCE];
        this.startInterval(now());
      }
      if (error === undefined || this.partial) continue;
      if (this.renewFloor(reply)) {
        if (message.subject === this.latest) this.due = now();
        continue;
      }
      if (!NOT_APPLIED.includes(error.kind)) this.unknown = Math.min(this.unknown, reply.sent);
      if (error.kind === "unauthenticated" && this.unauthenticated++ < UNAUTHENTICATED_REPEATS) error = new KvorumError("unavailable", error.message);
      if (!isTemporary(error)) throw error;
      this.cause = error;
      if (message.subject === this.latest) {
        const pause = backoff(++this.failures, Math.min(this.patience, 1000));
        this.due = now() + Math.max(pause, parseDuration(reply.header("Kv-Retry-After") ?? ""));
      }
    }
    return undefined;
  }
}

/** Takes each call to its outcome. */
export class Sender {
  readonly link: Link;
  #closed = false;
  #number = 0;
  #floor = NO_FLOOR;
  /** One free place admits a call of any size, so this can be negative. */
  #free = WINDOW;
  /** The calls that wait for the window, with the number of places that each takes. */
  readonly #queued = new Map<Wakeup, number>();
  readonly #active = new Set<Call>();
  readonly #attempts = new Map<string, Call>();
  readonly #idPrefix = randomHex(12);

  constructor(readonly settings: Settings, dial: Dial) {
    this.link = new Link(settings, dial, (message) => {
      const call = this.#attempts.get(message.subject);
      this.#attempts.delete(message.subject);
      if (call?.options.write) this.#floor = new Map(message.headers).get("Kv-Id-Floor")?.[0] ?? this.#floor;
      call?.replies.push(message);
      call?.wakeup.raise();
    });
    this.link.onConnect.add(() => this.#wakeAll());
  }

  close(): Promise<void> {
    this.#closed = true;
    this.#wakeAll();
    return this.link.close();
  }

  #wakeAll(): void {
    for (const call of this.#active) call.wakeup.raise();
  }

  /** Sends a request until it is answered. A write takes effect once, because its attempts have one id. */
  async request(subject: string, body: Uint8Array | Message, options: RequestOptions, owner?: object): Promise<Reply> {
    const { write = false, note, signal } = options;
    signal?.throwIfAborted();
    const bytes = body instanceof Uint8Array ? body : encoder.encode(JSON.stringify(body));
    const call = new Call(this.settings.subjectPrefix + subject, bytes, options, owner);
    if (write) call.headers["Nats-Msg-Id"] = this.#idPrefix + this.#number++;
    if (write && note) call.headers["Kv-Note"] = encodeURIComponent(decoder.decode(valueBytes(note)));
    const places = options.deadline === undefined ? 1 + Math.floor(bytes.length / PLACE_BYTES) : 0;
    const deadline = this.#deadline(options);
    if (places > 0 && this.#free <= 0) await this.#awaitTurn(places, deadline, signal);
    else this.#free -= places;
    this.#active.add(call);
    try {
      return await this.#repeat(call, deadline, signal);
    } catch (error) {
      if (error instanceof KvorumError && error !== signal?.reason) {
        if (call.partial) return call.partial;
        error.maybeApplied = write && call.inDoubt && !FINAL.includes(error.kind);
        if (error.maybeApplied) error.message += "; the write may have been applied";
      }
      throw error;
    } finally {
      this.#active.delete(call);
      for (const inbox of call.unanswered.keys()) this.#attempts.delete(inbox);
      this.#leaveWindow(places);
    }
  }

  #deadline({ deadline, elastic }: RequestOptions): () => number {
    const { monitor } = this.link;
    const { busyTime } = monitor;
    const end = deadline ?? now() + this.settings.timeout;
    return elastic || (this.settings.elastic && deadline === undefined) ? () => end + monitor.busyTime - busyTime : () => end;
  }

  /** Waits until another call hands over places in the window, which removes this one from the queue. */
  async #awaitTurn(places: number, deadline: () => number, signal?: AbortSignal): Promise<void> {
    const turn = new Wakeup();
    this.#queued.set(turn, places);
    while (this.#queued.has(turn) && !signal?.aborted && now() < deadline()) await turn.wait(deadline(), signal).catch(() => false);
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

  async #repeat(call: Call, deadline: () => number, signal?: AbortSignal): Promise<Reply> {
    for (;;) {
      const reply = call.takeReplies();
      if (reply) return reply;
      if (this.#closed) throw closedError();
      signal?.throwIfAborted();
      const moment = now();
      const { connection, monitor } = this.link;
      if (moment >= deadline()) {
        if (connection) monitor.confirms(moment, call.wakeup); // Even a client with a very short timeout has to leave a hung server.
        throw this.#expired(call);
      }
      if (call.partial) {
        call.latest = this.#openAttempt(call);
        if (!call.latest || this.#needsRepeat(call, moment)) return call.partial;
      } else if (connection !== undefined && (connection !== call.connection || this.#needsRepeat(call, moment))) {
        call.headers["Request-Timeout"] = durationText(Math.min(deadline() - moment, 60_000));
        call.latest = call.mayRepeat(moment) ? this.#send(call, connection, moment) : this.#openAttempt(call);
        if (!call.latest) throw new KvorumError("timeout", `no reply to ${call.subject}, and after ${REPEAT_WINDOW} ms it cannot be repeated safely`);
        call.connection = connection;
        call.startInterval(moment);
      }
      // An overdue call waits for a connection or a pong, and both wake it.
      await call.wakeup.wait(call.due > moment ? Math.min(call.due, deadline()) : deadline(), signal);
    }
  }

  /** The first pong shows that the request has arrived, and the second that no reply is on the line. */
  #needsRepeat(call: Call, moment: number): boolean {
    if (moment < call.due) return false;
    if (!call.unanswered.has(call.latest)) return true;
    if (!this.link.monitor.confirms(call.due, call.wakeup)) return false;
    if (!call.arrived) {
      call.arrived = true;
      call.due = moment + Math.max(call.patience / 2, call.patience - FIRST_PING);
      return false;
    }
    call.patience = Math.max(call.patience, Math.min(2 * call.patience, LONGEST_PATIENCE));
    return true;
  }

  /** Returns the reply subject of an attempt that was sent on this connection, and so may still be answered. */
  #openAttempt(call: Call): string {
    const newest = [...call.unanswered.keys()].at(-1);
    return this.link.connection && newest?.startsWith(this.link.inbox) ? newest : "";
  }

  #send(call: Call, connection: Connection, moment: number): string {
    const limit = connection.nats.info?.max_payload ?? NODE_MAX_PAYLOAD;
    if (limit < Number(call.headers["Reply-Max-Bytes"] ?? NODE_MAX_PAYLOAD)) call.headers["Reply-Max-Bytes"] = String(limit);
    if (call.options.write && !call.latest) call.headers["Request-Id-Floor"] = this.#floor;
    const reply = this.link.inbox + this.#number++;
    try {
      connection.nats.publish(call.subject, call.body, { reply, headers: MsgHdrsImpl.fromRecord(call.headers) });
    } catch (cause) {
      if (!String(cause).includes("max_payload")) throw cause;
      const kind = call.inDoubt ? "timeout" : "too_large"; // too_large would deny that an earlier attempt was applied.
      throw new KvorumError(kind, `the request with its headers exceeds the server's limit of ${limit} bytes`);
    }
    if (call.body.length >= LARGE_BYTES) connection.uploads.push({ sent: moment, size: call.body.length });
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
  const need = /kv\.(sync|history)$/.test(subject) ? "the watch fan-out, kvorum-watch, is running" : "the cluster has a leader";
  return new KvorumError("unavailable", `nothing answers ${subject}: check the subject prefix, the NATS account, and that ${need}`);
}
