// The connection to one of the servers, and its replacement when it breaks or hangs.
//
// The link reconnects by itself, with a new connection of nats.js each time. So it knows which requests were sent
// and why there is no connection, and it does not give up after a refused login.

import { type ConnectionOptions, type Msg, TimeoutError, createInbox } from "@nats-io/nats-core";
import { Wakeup, backoff, now, onAbort, sleep } from "./clock.js";
import { Connection, type Dial, LOGIN_FACTOR, NEVER, type Nats } from "./connection.js";
import { KvorumError, hasKind, isTemporary, isTlsFailure, messageOf } from "./errors.js";
import { Monitor } from "./monitor.js";
import type { Server, Settings } from "./options.js";
import { race } from "./race.js";

// A server must greet within this time. It doubles after each round with a timeout: the network may just be slow.
const CONNECT_TIMEOUT = 2000;
const LONGEST_TIMEOUT = 16_000;
// Watches and waiters outlast refused logins for this time, in which a rotated password can reach the application.
const LOGIN_GRACE = 300_000;
// A silent connection stays open for up to this time while its replacement is being opened.
const OVERLAP = 1000;

/** Keeps a connection open, with the subscription for replies. */
export class Link {
  /** Why there is no connection. */
  error: KvorumError;
  /** The last subject that the server has refused on this connection, as it describes it. */
  refusal = "";
  inbox = "";
  /** It is raised by a connection, or once no further round is worth waiting for. */
  readonly settled = new Wakeup();
  /** All servers were tried since the last connection. */
  unreachable = false;
  /** It is called if the program closes the connection that it has lent. There will be no further one. */
  onEnd?: () => void;
  /** These are called for each new connection. */
  readonly onConnect = new Set<() => void>();
  readonly monitor = new Monitor((pong) => this.#recovers(pong, this.#stop.signal));
  #connection?: Connection;
  #replacement?: Promise<[Server, Connection] | undefined>;
  #turn: number;
  #refusedSince = Infinity;
  /** By server, since the last connection. */
  readonly #failures = new Map<string, KvorumError>();
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;

  constructor(private readonly settings: Settings, private readonly dial: Dial, private readonly onReply: (message: Msg) => void) {
    this.error = new KvorumError("unavailable", settings.servers.map(({ url }) => url).join(" or ") + " does not answer");
    this.#turn = Math.floor(Math.random() * settings.servers.length);
    this.#running = this.#run(this.#stop.signal).catch((error: unknown) => {
      this.#discardReplacement();
      if (!this.#stop.signal.aborted) throw error;
    });
  }

  get connection(): Connection | undefined {
    return this.#connection?.nats.isClosed() ? undefined : this.#connection;
  }

  /** Reports whether watches and waiters keep trying after a request has failed with this error. */
  isOutage(error: unknown): boolean {
    if (hasKind(error, "login_failed")) return now() < this.#refusedSince + LOGIN_GRACE;
    return isTemporary(error) || hasKind(error, "tls");
  }

  /** This does not wait for an attempt to connect, because a DNS lookup cannot be aborted, nor a WebSocket of nats.js. */
  async close(): Promise<void> {
    const connected = this.#connection !== undefined;
    this.#stop.abort();
    if (connected) await this.#running;
  }

  async #run(signal: AbortSignal): Promise<void> {
    for (let rounds = 0, timeout = CONNECT_TIMEOUT; ; ) {
      signal.throwIfAborted();
      const found = await (this.#replacement ?? this.#tryServers(timeout, signal));
      this.#replacement = undefined;
      if (found && (await this.#serve(...found, signal)) > 1000) { // A server that drops each connection at once gets the backoff.
        [rounds, timeout] = [0, CONNECT_TIMEOUT];
        continue;
      }
      this.unreachable = true;
      if (this.settings.allowOffline || !isTemporary(this.error)) this.settled.raise();
      if (hasKind(this.error, "closed")) return this.onEnd?.();
      if ([...this.#failures.values()].some(({ cause }) => isTimeout(cause))) timeout = Math.min(2 * timeout, LONGEST_TIMEOUT);
      await sleep(backoff(++rounds, 1000), signal);
    }
  }

  /** Starts to replace a silent connection, but keeps it if the pong comes first: the line has become slow. */
  async #recovers(pong: Wakeup, signal: AbortSignal): Promise<boolean> {
    const before = [this.#turn, this.error] as const;
    const search = new AbortController();
    const unlisten = onAbort(signal, () => search.abort());
    let ended = false;
    const onEnd = () => {
      ended = true;
      unlisten();
      pong.raise();
    };
    this.#replacement = this.#tryServers(CONNECT_TIMEOUT, search.signal);
    this.#replacement.then(onEnd, onEnd);
    if (!(await pong.wait(now() + OVERLAP, signal)) || ended) return false;
    search.abort();
    this.#discardReplacement();
    [this.#turn, this.error] = before;
    this.#failures.clear();
    this.#refusedSince = Infinity;
    return true;
  }

  #discardReplacement(): void {
    this.#replacement?.then((found) => found?.[1].nats.close()).catch(() => undefined);
    this.#replacement = undefined;
  }

  /** Tries each server once. The one that was used last comes last. */
  async #tryServers(timeout: number, signal: AbortSignal): Promise<[Server, Connection] | undefined> {
    const { servers } = this.settings;
    let login: Promise<ConnectionOptions> | undefined;
    const attempt = async (signal: AbortSignal, turn?: () => Promise<void>): Promise<[Server, Connection] | undefined> => {
      signal.throwIfAborted();
      const server = servers[this.#turn++ % servers.length] as Server;
      let options: ConnectionOptions | undefined;
      try {
        const credentials = await (login ??= within(this.settings.login(), LOGIN_FACTOR * timeout, signal));
        options = { ...server.nats, ...credentials, reconnect: false, ignoreClusterUpdates: true, pingInterval: NEVER };
        // nats.js calls the authenticators after the greeting, and awaits them before it logs in.
        if (turn) options.authenticator = [options.authenticator ?? [], () => turn().then(() => undefined)].flat();
        const began = now();
        const transport = await this.dial(options, timeout, signal);
        return [server, new Connection(transport, (now() - began) / 2)]; // A handshake takes at least two round trips.
      } catch (cause) {
        signal.throwIfAborted();
        if (!options) login = undefined;
        const error = options ? explain(server, cause, this.inbox !== "") : new KvorumError("unavailable", `getting the credentials failed: ${messageOf(cause)}`, { cause });
        if (hasKind(error, "login_failed")) this.#refusedSince = Math.min(this.#refusedSince, now());
        // That one server refuses the client says more than that others are down.
        const all = [...this.#failures.set(server.url, error).values()];
        this.error = all.find((each) => !isTemporary(each)) ?? new KvorumError("unavailable", [...new Set(all.map(messageOf))].join("; "));
        return undefined;
      }
    };
    if (this.inbox === "" && servers.length > 1) {
      const found = await race(servers.map(() => attempt), ([, late]) => void late.nats.close(), signal);
      if (found) this.#turn = servers.indexOf(found[0]) + 1;
      return found;
    }
    for (let left = servers.length; left > 0; left--) {
      const found = await attempt(signal);
      if (found) return found;
    }
    return undefined;
  }

  /** Uses a connection until it fails, and returns how long it has lasted. */
  async #serve(server: Server, connection: Connection, signal: AbortSignal): Promise<number> {
    const began = now();
    const { nats } = connection;
    try {
      if (signal.aborted || nats.isClosed()) return 0;
      this.#connection = connection;
      this.#failures.clear();
      this.#refusedSince = Infinity;
      this.refusal = "";
      this.unreachable = false;
      this.error = new KvorumError("unavailable", `the connection to ${server.url} was lost`);
      this.inbox = createInbox(this.settings.inboxPrefix) + ".";
      nats.subscribe(this.inbox + "*", { callback: (error, message) => void (error ?? this.onReply(message)) });
      void this.#reportRefusals(nats, server);
      this.settled.raise();
      for (const notify of this.onConnect) notify();
      await this.monitor.follow(connection, signal);
      return now() - began;
    } finally {
      this.#connection = undefined;
      await nats.close();
    }
  }

  async #reportRefusals(nats: Nats, server: Server): Promise<void> {
    for await (const status of nats.status()) {
      if (status.type === "error" && status.error.name === "PermissionViolationError") {
        this.refusal = status.error.message;
        this.settings.warn(`${server.url}: ${this.refusal}`);
      }
    }
  }
}

/** Throws a TimeoutError if the work takes longer. The work itself goes on. */
export async function within<T>(work: Promise<T>, timeout: number, signal: AbortSignal): Promise<T> {
  const done = new Wakeup();
  work.then(done.raise, done.raise);
  if (!(await done.wait(now() + timeout, signal))) throw new TimeoutError();
  return work;
}

function isTimeout(cause: unknown): boolean {
  return cause instanceof Error && cause.name === "TimeoutError";
}

function explain({ url }: Server, cause: unknown, wasConnected: boolean): KvorumError {
  const message = messageOf(cause);
  if (hasKind(cause, "closed")) return cause as KvorumError;
  const refusal = /protected mode: .*?(?= \(authorization violation\)|'|$)/.exec(message);
  if (refusal) { // Watches outlast protected mode, so it is only an outage for a client that was connected.
    return new KvorumError(wasConnected ? "unavailable" : "permission_denied", `${url}: ${refusal[0]}`, { cause });
  }
  if (/authorization violation/i.test(message)) {
    // Ports for connections between servers refuse every client in the same words.
    const advice = "check the user, password, token, key or certificate, and that this is the port for clients";
    return new KvorumError("login_failed", `${url} refused the login: ${advice}`, { cause });
  }
  if (isTlsFailure(cause)) {
    return new KvorumError("tls", `TLS with ${url} failed: ${message}`, { cause });
  }
  return new KvorumError("unavailable", isTimeout(cause) ? `${url} does not answer` : `connecting to ${url} failed: ${message}`, { cause });
}
