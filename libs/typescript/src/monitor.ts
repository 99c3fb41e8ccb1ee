// Pings, which tell a lost request from a slow line, and a slow line from a hung server (libs/api/RETRIES.md).

import { Wakeup, now } from "./clock.js";
import { type Connection, LARGE_BYTES } from "./connection.js";

// A connection is silent if a ping is unanswered, and nothing arrives for this time and four round trips.
const SILENCE = 900;
const LARGEST_SLACK = 32;
// The progress of an upload cannot be seen. While its server is alive, it may be as slow as this.
const SLOWEST_BYTES_PER_MILLISECOND = 32;
const IDLE_PING_INTERVAL = 10_000;

/** Follows the connections of one link, one after another. */
export class Monitor {
  /** A ping waits behind other data. */
  busy = false;
  /** For how long that has been so, in total. */
  busyTime = 0;
  /** When the last answered ping was sent. */
  #confirmed = 0;
  /** A factor of the allowed silence. Each silent connection doubles it: the line may be slow. */
  #slack = 1;
  readonly #wake = new Wakeup();
  readonly #waiting = new Set<Wakeup>();

  /** recovers decides whether a silent connection is kept, given its pending ping. */
  constructor(private readonly recovers: (pong: Wakeup) => Promise<boolean>) {}

  /** Reports whether a ping from that moment or later was answered. If not, it has one sent, and each pong wakes the caller. */
  confirms(moment: number, caller: Wakeup): boolean {
    if (this.#confirmed >= moment) return true;
    this.#waiting.add(caller);
    this.#wake.raise();
    return false;
  }

  /** Returns when the connection is broken or silent. */
  async follow(connection: Connection, signal: AbortSignal): Promise<void> {
    void connection.nats.closed().then(this.#wake.raise);
    // The first ping comes early, because the handshake overestimates the round trip.
    for (let first = true; ; first = false) {
      await this.#wake.wait(now() + (first || this.#slack > 1 ? 1000 : IDLE_PING_INTERVAL), signal);
      const sent = now();
      const silence = SILENCE + 4 * connection.roundTrip;
      const answered = await this.#ping(connection, silence * this.#slack, signal);
      this.busy = false;
      if (!answered) break;
      if (now() - sent < silence) this.#slack = 1; // Otherwise a few hung servers in a row would cost the client its locks.
      this.#confirmed = sent;
      connection.acknowledge(sent);
      for (const caller of this.#waiting) caller.raise();
      this.#waiting.clear();
    }
    this.#waiting.clear();
  }

  async #ping(connection: Connection, silence: number, signal: AbortSignal): Promise<boolean> {
    const { transport, nats } = connection;
    const received = transport.received();
    const upload = connection.uploads.reduce((sum, { size }) => sum + size, 0);
    const uploadDeadline = now() + (this.#slack * upload) / SLOWEST_BYTES_PER_MILLISECOND;
    let counted = now();
    const countBusyTime = () => {
      this.busy = upload + transport.received() - received >= LARGE_BYTES;
      if (this.busy) this.busyTime += now() - counted;
      counted = now();
    };
    const pong = connection.ping();
    while (!(await connection.wait(pong, silence, signal, countBusyTime))) {
      const uploading = !nats.isClosed() && now() < uploadDeadline;
      if (uploading && (await transport.serverGreets(silence, signal))) continue;
      if (await pong.wait(0)) return true;
      if (nats.isClosed()) return false;
      this.#slack = Math.min(2 * this.#slack, LARGEST_SLACK);
      return this.recovers(pong);
    }
    return true;
  }
}
