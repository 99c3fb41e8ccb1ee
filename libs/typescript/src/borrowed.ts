// A NATS connection that belongs to the program.
//
// The link gets a proxy of it for the time until it breaks, as if that were a connection of its own. Closing the proxy
// only removes its subscriptions. So after each reconnect, requests are repeated and watches fetch what they have missed.

import type { NatsConnection, Status, Subscription } from "@nats-io/nats-core";
import { Wakeup } from "./clock.js";
import type { Dial, Nats } from "./connection.js";
import { KvorumError } from "./errors.js";
import { within } from "./link.js";

/** nats.js has no way to end a waiting iteration of its statuses. So there is one for each connection, and not for each client. */
const proxies = new WeakMap<NatsConnection, Set<ConnectionProxy>>();

function proxiesOf(nats: NatsConnection): Set<ConnectionProxy> {
  const known = proxies.get(nats);
  if (known) return known;
  const open = new Set<ConnectionProxy>();
  proxies.set(nats, open);
  void (async () => {
    for await (const status of nats.status()) for (const proxy of open) proxy.onStatus(status);
  })();
  void nats.closed().then(() => open.forEach((proxy) => void proxy.close()));
  return open;
}

class ConnectionProxy implements Nats {
  #open = true;
  #resolveClosed?: () => void;
  readonly #closed = new Promise<void>((resolve) => (this.#resolveClosed = resolve));
  readonly #subscriptions = new Set<Subscription>();
  readonly #errors: Status[] = [];
  readonly #wake = new Wakeup();

  constructor(private readonly nats: NatsConnection, private readonly subjectPrefix: string) {
    proxiesOf(nats).add(this);
  }

  get info(): Nats["info"] {
    return this.nats.info;
  }

  readonly publish: Nats["publish"] = (...message) => this.nats.publish(...message);
  readonly flush: Nats["flush"] = () => this.nats.flush();
  readonly closed: Nats["closed"] = () => this.#closed;
  readonly isClosed: Nats["isClosed"] = () => !this.#open || hasEnded(this.nats);

  readonly subscribe: Nats["subscribe"] = (subject, options) => {
    const subscription = this.nats.subscribe(subject, options);
    this.#subscriptions.add(subscription);
    void subscription.closed.then(() => this.#subscriptions.delete(subscription));
    return subscription;
  };

  close(): Promise<void> {
    this.#open = false;
    proxiesOf(this.nats).delete(this);
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    this.#wake.raise();
    this.#resolveClosed?.();
    return this.#closed;
  }

  onStatus(status: Status): void {
    if (status.type === "disconnect") void this.close();
    // The refusals of the program's own subjects are not the client's to report.
    if (status.type === "error" && status.error.message.includes(`"${this.subjectPrefix}kv`)) {
      this.#errors.push(status);
      this.#wake.raise();
    }
  }

  async *status(): AsyncGenerator<Status, void> {
    while (this.#open) {
      await this.#wake.wait(Infinity);
      yield* this.#errors.splice(0);
    }
  }
}

function hasEnded(nats: NatsConnection): boolean {
  return nats.isClosed() || nats.isDraining();
}

/** Returns a function that waits until the connection's server answers, instead of connecting. */
export function borrow(nats: NatsConnection, subjectPrefix: string): Dial {
  return async (_, timeout, signal) => {
    if (hasEnded(nats)) throw new KvorumError("closed", "the program has closed its NATS connection");
    await within(nats.flush(), timeout, signal);
    const received = () => nats.stats().inBytes + nats.stats().inMsgs;
    return { nats: new ConnectionProxy(nats, subjectPrefix), received, serverGreets: () => Promise.resolve(false) };
  };
}
