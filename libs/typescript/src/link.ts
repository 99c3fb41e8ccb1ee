// The connection to one of the servers, and its replacement when it breaks or hangs.
//
// The link reconnects by itself, with a new connection of nats.js each time. So it knows which requests were sent
// and why there is no connection, and it does not give up after a refused login.

import { type ConnectionOptions, type Msg, type NatsConnection, type Subscription, createInbox } from "@nats-io/nats-core";
import { Wakeup, backoff, now, sleep } from "./clock.js";
import { KvorumError, isTemporary, messageOf } from "./errors.js";
import type { Server, Settings } from "./options.js";

// A server that answers neither of two pings within this time each, and sends nothing else, is considered hung.
const PING_TIMEOUT = 500;
// The same limit for a new connection. Both limits double after each expiry, because the network may just be slow.
const CONNECT_TIMEOUT = 2000;
const LONGEST_TIMEOUT = 16_000;

export type Dial = (options: ConnectionOptions, signal: AbortSignal) => Promise<NatsConnection>;
type Handler = (message: Msg) => void;

interface Listener {
  subject: string;
  handler: Handler;
  subscription?: Subscription;
}

/** Keeps a connection open, with the subscription for replies and those of the listeners. */
export class Link {
  /** Why there is no connection. */
  error: KvorumError;
  /** The last subject that the server has refused on this connection, as it describes it. */
  refusal = "";
  inbox = "";
  /** It is raised by a connection, or by a refusal after all servers were tried. */
  readonly settled = new Wakeup();
  /** These are raised by each new connection. */
  readonly onConnect = new Set<Wakeup>();
  #nats?: NatsConnection;
  #pingTimeout = PING_TIMEOUT;
  readonly #listeners = new Set<Listener>();
  readonly #suspect = new Wakeup();
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;

  constructor(private readonly settings: Settings, private readonly dial: Dial, private readonly onReply: Handler) {
    this.error = new KvorumError("unavailable", settings.servers.map(({ url }) => url).join(" or ") + " does not answer");
    this.#running = this.#run();
  }

  get connection(): NatsConnection | undefined {
    return this.#nats?.isClosed() ? undefined : this.#nats;
  }

  /** Has the link check that the server still answers. */
  suspect(): void {
    this.#suspect.raise();
  }

  /** This does not wait for an attempt to connect, because a DNS lookup cannot be aborted, nor a WebSocket of nats.js. */
  async close(): Promise<void> {
    const connected = this.#nats !== undefined;
    this.#stop.abort();
    if (connected) await this.#running;
  }

  /** Subscribes on this and all later connections. Returns a function that unsubscribes. */
  listen(subject: string, handler: Handler): () => void {
    const listener: Listener = { subject: this.settings.subjectPrefix + subject, handler };
    this.#listeners.add(listener);
    this.#subscribe(listener);
    return () => {
      this.#listeners.delete(listener);
      listener.subscription?.unsubscribe();
    };
  }

  #subscribe(listener: Listener): void {
    listener.subscription = this.connection?.subscribe(listener.subject, {
      callback: (error, message) => {
        if (error === null) listener.handler(message);
      },
    });
  }

  async #run(): Promise<void> {
    const { servers } = this.settings;
    const { signal } = this.#stop;
    const failures = new Map<string, KvorumError>();
    let attempts = 0;
    let timeout = CONNECT_TIMEOUT;
    for (let turn = Math.floor(Math.random() * servers.length); !signal.aborted; turn++) {
      const server = servers[turn % servers.length] as Server;
      let nats: NatsConnection | undefined;
      try {
        if (attempts >= servers.length) await sleep(backoff(attempts / servers.length, 1000), signal);
        attempts++;
        nats = await this.dial({ ...server.nats, timeout, reconnect: false, ignoreClusterUpdates: true, pingInterval: 10_000 }, signal);
        signal.throwIfAborted();
        failures.clear();
        const connectedAt = now();
        this.#adopt(nats, server);
        await this.#monitor(nats);
        this.error = new KvorumError("unavailable", `the connection to ${server.url} was lost`);
        if (now() - connectedAt > 1000) { // A server that drops each connection at once gets the backoff.
          attempts = 0;
          timeout = CONNECT_TIMEOUT;
        }
      } catch (cause) {
        if (signal.aborted) return;
        if (isTimeout(cause) && attempts >= servers.length) timeout = Math.min(2 * timeout, LONGEST_TIMEOUT);
        failures.set(server.url, explain(server, cause));
        // That one server refuses the client says more than that others are down.
        const all = [...failures.values()];
        this.error = all.find((error) => !isTemporary(error)) ?? new KvorumError("unavailable", all.map(messageOf).join("; "));
        if (attempts >= servers.length && !isTemporary(this.error)) this.settled.raise();
      } finally {
        this.#nats = undefined;
        await nats?.close();
      }
    }
  }

  #adopt(nats: NatsConnection, server: Server): void {
    this.#nats = nats;
    this.refusal = "";
    this.inbox = createInbox(this.settings.inboxPrefix) + ".";
    for (const listener of [{ subject: this.inbox + "*", handler: this.onReply }, ...this.#listeners]) this.#subscribe(listener);
    void nats.closed().then(this.#suspect.raise);
    void this.#reportRefusals(nats, server);
    this.settled.raise();
    for (const wakeup of this.onConnect) wakeup.raise();
  }

  async #reportRefusals(nats: NatsConnection, server: Server): Promise<void> {
    for await (const status of nats.status()) {
      if (status.type === "error" && status.error.name === "PermissionViolationError") {
        this.refusal = status.error.message;
        this.settings.warn(`${server.url}: ${this.refusal}`);
      }
    }
  }

  /** Returns when the connection is broken, or the server hangs. */
  async #monitor(nats: NatsConnection): Promise<void> {
    while (!nats.isClosed()) {
      const probeAt = this.#pingTimeout > PING_TIMEOUT ? now() + 1000 : Infinity;
      if (await this.#suspect.wait(probeAt, this.#stop.signal)) {
        if (!(await this.#responds(nats))) break;
      } else if (await this.#ping(nats, PING_TIMEOUT)) {
        // The network is not slow. Without this, a few hung servers in a row would cost the client its locks.
        this.#pingTimeout = PING_TIMEOUT;
      }
    }
    if (!nats.isClosed()) this.#pingTimeout = Math.min(2 * this.#pingTimeout, LONGEST_TIMEOUT);
  }

  /** The second ping keeps a stall of this process from being blamed on the server. */
  async #responds(nats: NatsConnection): Promise<boolean> {
    const received = nats.stats().inMsgs;
    for (let ping = 0; ping < 2 && !nats.isClosed(); ping++) {
      if (await this.#ping(nats, this.#pingTimeout)) return true;
    }
    return !nats.isClosed() && nats.stats().inMsgs !== received;
  }

  async #ping(nats: NatsConnection, timeout: number): Promise<boolean> {
    const pong = new Wakeup();
    nats.flush().then(pong.raise, pong.raise);
    return (await pong.wait(now() + timeout, this.#stop.signal)) && !nats.isClosed();
  }
}

function isTimeout(cause: unknown): boolean {
  return cause instanceof Error && cause.name === "TimeoutError";
}

function explain({ url }: Server, cause: unknown): KvorumError {
  const message = messageOf(cause);
  if (/authorization violation/i.test(message)) {
    return new KvorumError("login_failed", `${url} refused the login: check the user, password, token, key or certificate`, { cause });
  }
  if (/certificate|SSL routines|support 'tls'|doesn't exist/i.test(message)) {
    return new KvorumError("tls", `TLS with ${url} failed: ${message}`, { cause });
  }
  return new KvorumError("unavailable", isTimeout(cause) ? `${url} does not answer` : `connecting to ${url} failed: ${message}`, { cause });
}
