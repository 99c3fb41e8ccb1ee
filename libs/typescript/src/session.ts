// What the objects of one client share, and the lifetime of what it runs in the background.

import { borrow } from "./borrowed.js";
import { now } from "./clock.js";
import type { Dial } from "./connection.js";
import type { Message } from "./encoding.js";
import { KvorumError, closedError, hasKind, isTemporary } from "./errors.js";
import { Hints } from "./hints.js";
import type { Link } from "./link.js";
import type { Settings } from "./options.js";
import { type Reply, type RequestOptions, SLOW_PATIENCE, Sender } from "./sender.js";
import { Spare } from "./spare.js";

// Everything on a connection waits behind a page, so one should take this time and eight round trips.
const PAGE_TIME = 2000;
const SMALLEST_PAGE_BYTES = 32 << 10;
const FIRST_PAGE_BYTES = 512 << 10;
const LARGEST_PAGE_BYTES = 4 << 20;

// Calls, leases and watches refer to their session, but its connection does not. So a session is collected once
// nothing can use it any more.
const dropped = new FinalizationRegistry<Sender>((sender) => void sender.close());

/** Returns a function that closes a client whose connection has ended for good. It does not keep the session alive. */
function closer(sender: Sender, session: WeakRef<Session>): () => void {
  return () => {
    void sender.close(); // First, so that the releases of locks fail at once.
    void session.deref()?.close();
  };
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

export class Session {
  readonly link: Link;
  readonly hints: Hints;
  readonly spare: Spare;
  closing = false;
  #closure?: Promise<void>;
  #pageBytes = FIRST_PAGE_BYTES;
  readonly #sender: Sender;
  readonly #resources = new Set<() => unknown>();

  constructor(readonly settings: Settings, dial: Dial) {
    this.#sender = new Sender(settings, settings.borrowed ? borrow(settings.borrowed, settings.subjectPrefix) : dial);
    this.link = this.#sender.link;
    this.link.onEnd = closer(this.#sender, new WeakRef(this));
    this.hints = new Hints(this.#sender);
    this.spare = new Spare(this.#sender, dial);
    dropped.register(this, this.#sender);
  }

  /** Waits for the first connection. If that broke at once, it is replaced like any later one. */
  async connected(): Promise<void> {
    const settled = await this.link.settled.wait(now() + this.settings.timeout);
    if (this.link.connection !== undefined) return;
    if (!((settled || this.settings.allowOffline) && isTemporary(this.link.error))) {
      await this.close();
      throw this.link.error;
    }
    this.link.unreachable ||= !settled;
  }

  /** Registers a function that close calls and waits for. Returns a function that unregisters it. */
  adopt(shutDown: () => unknown): () => void {
    if (this.closing) throw closedError();
    this.#resources.add(shutDown);
    return () => this.#resources.delete(shutDown);
  }

  close(): Promise<void> {
    this.closing = true;
    this.#closure ??= Promise.allSettled([...this.#resources].map((shutDown) => shutDown())).then(async () => {
      await Promise.all([this.#sender.close(), this.spare.close()]);
    });
    return this.#closure;
  }

  request(subject: string, body: Uint8Array | Message, options: RequestOptions = {}): Promise<Reply> {
    return this.#sender.request(subject, body, options, this);
  }

  /** Requests a page of keys or events, of a size that suits the line. */
  async requestPage(subject: string, body: Message, options: RequestOptions, size = this.#pageBytes): Promise<Reply> {
    const { busyTime } = this.link.monitor;
    const inBody = subject === "kv.range";
    const headers = inBody || size >= LARGEST_PAGE_BYTES ? undefined : { "Reply-Max-Bytes": String(size) };
    let reply: Reply;
    try {
      reply = await this.request(subject, inBody ? { ...body, max_bytes: size } : body, { patience: SLOW_PATIENCE, ...options, headers });
    } catch (error) {
      if (hasKind(error, "timeout") && this.link.monitor.busyTime > busyTime) { // The next call may succeed with a smaller page.
        this.#pageBytes = Math.max(Math.floor(this.#pageBytes / 4), SMALLEST_PAGE_BYTES);
      }
      if (!headers || !hasKind(error, "too_large")) throw error;
      return this.requestPage(subject, body, options, 4 * size); // One event is larger than the page.
    }
    const { connection, monitor } = this.link;
    const bytes = Math.min(reply.message.data.length, size);
    if (connection && bytes >= size / 4) {
      const fitting = Math.floor((bytes * (PAGE_TIME + 8 * connection.roundTrip)) / Math.max(now() - reply.sent, 1));
      const least = monitor.busyTime > busyTime ? SMALLEST_PAGE_BYTES : this.#pageBytes; // Smaller pages do not help a slow server.
      this.#pageBytes = Math.min(Math.max(fitting, least), LARGEST_PAGE_BYTES);
    }
    return reply;
  }
}
