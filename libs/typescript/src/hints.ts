// The subscriptions of watches.
//
// A node cannot refuse a subscription above the user's limit of watches, and closes the connection instead. So the
// client asks how many there is room for before it subscribes, also on each new connection.

import type { Msg, Subscription } from "@nats-io/nats-core";
import { now } from "./clock.js";
import type { Connection } from "./connection.js";
import type { Span } from "./encoding.js";
import { KvorumError } from "./errors.js";
import type { Sender } from "./sender.js";

// Without an answer within this time and four round trips, the node alone enforces the limit.
const STATUS_TIMEOUT = 3000;
// A listener keeps only its tails once events of other keys exceed its own by this many bytes within the period.
const FOREIGN_BYTES = 256 << 10;
const FOREIGN_PERIOD = 10_000;
const EVENT_HEADER_BYTES = 300;

export interface Receiver {
  onHint(message: Msg): void;
  onSubscribed(): void;
  end(reason: KvorumError): void;
}

/** A hub's JetStream can send to the subjects of events. A stream adds a header, and a consumer a reply subject. */
function fromJetStream(message: Msg): boolean {
  return Boolean(message.reply) || message.headers?.has("Nats-Stream") === true;
}

/** The two subscriptions of a span. Subjects end at a slash, so those of `flags:` cover the whole store. */
class Listener {
  wantsEvents = true;
  #events?: Subscription;
  #tails?: Subscription;
  #foreignBytes = 0;
  #periodEnd = 0;
  readonly #ownEvents: string;

  constructor(private readonly span: Span, private readonly subjectPrefix: string, readonly receiver: Receiver) {
    this.#ownEvents = subjectPrefix + span.eventSubjectStart();
  }

  subscribe({ nats }: Connection): void {
    const [events, tails] = this.span.hintSubjects();
    const subscribe = (subject: string, handler: (message: Msg) => void) =>
      nats.subscribe(this.subjectPrefix + subject, {
        callback: (error, message) => {
          if (!error && !fromJetStream(message)) handler(message);
        },
      });
    this.#tails = subscribe(tails, (message) => this.receiver.onHint(message));
    if (this.wantsEvents) this.#events = subscribe(events, (message) => this.#onEvent(message));
    this.receiver.onSubscribed();
  }

  close(): void {
    this.#events?.unsubscribe();
    this.#tails?.unsubscribe();
  }

  #onEvent(message: Msg): void {
    if (now() > this.#periodEnd) [this.#foreignBytes, this.#periodEnd] = [0, now() + FOREIGN_PERIOD];
    const size = EVENT_HEADER_BYTES + message.data.length;
    if (message.subject.startsWith(this.#ownEvents)) {
      this.#foreignBytes -= size;
      return this.receiver.onHint(message);
    }
    this.#foreignBytes += size;
    if (this.#foreignBytes > FOREIGN_BYTES) {
      this.wantsEvents = false;
      this.#events?.unsubscribe();
    }
  }
}

/** Subscribes a client's listeners on each connection, the oldest first, and ends those above the limit. */
export class Hints {
  readonly #listeners = new Set<Listener>();
  /** These have no subscriptions on the present connection. */
  #pending = new Set<Listener>();
  /** No limit is known on this connection. */
  #unlimited?: Connection;
  #running = false;

  constructor(private readonly sender: Sender) {
    sender.link.onConnect.add(() => {
      this.#pending = new Set(this.#listeners);
      void this.#run();
    });
  }

  /** Returns a function that unsubscribes. */
  listen(span: Span, receiver: Receiver): () => void {
    const listener = new Listener(span, this.sender.settings.subjectPrefix, receiver);
    this.#listeners.add(listener);
    this.#pending.add(listener);
    void this.#run();
    return () => {
      this.#listeners.delete(listener);
      this.#pending.delete(listener);
      listener.close();
    };
  }

  async #run(): Promise<void> {
    if (this.#running) return;
    this.#running = true;
    const { link } = this.sender;
    for (let connection = link.connection; connection && this.#pending.size > 0; connection = link.connection) {
      const [limit, used] = await this.#usage(connection);
      if (connection !== link.connection) continue;
      // Only at the limit does the node stop counting the user's dead connections. So the rest asks again.
      const room = limit - used;
      for (const listener of [...this.#pending].slice(0, room > 0 ? room : Infinity)) {
        this.#pending.delete(listener);
        if (room > 0 || !listener.wantsEvents) listener.subscribe(connection);
        else listener.receiver.end(new KvorumError("overloaded", `the user has reached its limit of ${limit} watches on each node`));
      }
    }
    this.#running = false;
  }

  async #usage(connection: Connection): Promise<[limit: number, used: number]> {
    if (connection !== this.#unlimited) {
      const deadline = now() + STATUS_TIMEOUT + 4 * connection.roundTrip;
      const status = await this.sender.request("kv.auth.status", {}, { deadline, elastic: true })
        .then((reply) => reply.json<{ limits?: { watches?: string }; watches?: string }>())
        .catch(() => undefined);
      const limit = Number(status?.limits?.watches ?? 0);
      if (limit > 0) return [limit, Number(status?.watches ?? 0)];
    }
    this.#unlimited = connection;
    return [Infinity, 0];
  }
}
