// One connection to one server.

import type { ConnectionOptions, NatsConnection } from "@nats-io/nats-core";
import { Wakeup, now } from "./clock.js";

// Silence is counted in these steps, and not by the clock, so that a stall of this process is not blamed on the server.
export const TICK = 100;
// After its greeting, a server may be silent this many times as long, because it checks the password.
export const LOGIN_FACTOR = 5;
// A request of this size may take noticeable time to arrive.
export const LARGE_BYTES = 4 << 10;
// This disables a timer of nats.js, which would take a slow transfer for a failure.
export const NEVER = 2 ** 31 - 1;

/** What the client uses of a connection of nats.js. */
export type Nats = Pick<NatsConnection, "info" | "publish" | "subscribe" | "flush" | "status" | "isClosed" | "closed" | "close">;

/** What differs between Node and browsers. */
export interface Transport {
  nats: Nats;
  /** The number of bytes that have arrived. */
  received: () => number;
  /** Reports whether the same address answers a new connection. That needs no login. */
  serverGreets: (timeout: number, signal: AbortSignal) => Promise<boolean>;
}

/** Connects and logs in. It fails with a TimeoutError if the server is silent for too long. */
export type Dial = (options: ConnectionOptions, silence: number, signal: AbortSignal) => Promise<Transport>;

export class Connection {
  readonly nats: Nats;
  /** The large requests that may not have arrived yet. */
  readonly uploads: { sent: number; size: number }[] = [];

  constructor(readonly transport: Transport, public roundTrip: number) {
    this.nats = transport.nats;
  }

  /** Records that the server has read everything that was sent up to this time. */
  acknowledge(sent: number): void {
    while ((this.uploads[0]?.sent ?? Infinity) <= sent) this.uploads.shift();
  }

  /** The result is raised by the pong. */
  ping(): Wakeup {
    const began = now();
    const pong = new Wakeup();
    this.nats.flush().then(() => {
      this.roundTrip = Math.min(this.roundTrip, now() - began);
      pong.raise();
    }, () => undefined);
    return pong;
  }

  /** Waits for a pong while bytes arrive, and returns whether it has come. */
  async wait(pong: Wakeup, silence: number, signal: AbortSignal, onTick: () => void): Promise<boolean> {
    for (let quiet = 0; quiet < silence && !this.nats.isClosed(); ) {
      const received = this.transport.received();
      const answered = await pong.wait(now() + TICK, signal);
      onTick();
      if (answered) return true;
      quiet = this.transport.received() === received ? quiet + TICK : 0;
    }
    return false;
  }
}
