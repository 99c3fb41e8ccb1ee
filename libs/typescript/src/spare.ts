// A second connection for the renewals of leases, while they would wait behind other data on the first.

import { onAbort } from "./clock.js";
import { type Dial, TICK } from "./connection.js";
import type { Message } from "./encoding.js";
import { type Reply, type RequestOptions, Sender } from "./sender.js";

// The connection counts towards the user's limit, so it is closed after this time without use.
const IDLE_TIME = 15_000;

export class Spare {
  #sender?: Sender;
  #idle?: ReturnType<typeof setTimeout>;

  constructor(private readonly main: Sender, private readonly dial: Dial) {}

  /** Sends a read on the main connection, and here too if that is busy. Only the main one can fail it. */
  async request(subject: string, body: Message, options: RequestOptions): Promise<Reply> {
    const ended = new AbortController();
    const unlisten = onAbort(options.signal, () => ended.abort(options.signal?.reason));
    const send = (sender: Sender) => sender.request(subject, body, { ...options, signal: ended.signal });
    let timer: ReturnType<typeof setInterval> | undefined;
    let second: Promise<void> | undefined;
    try {
      return await new Promise((resolve, reject) => {
        send(this.main).then(resolve, reject);
        timer = setInterval(() => {
          if (this.main.settings.borrowed || (second === undefined && !this.main.link.monitor.busy)) return;
          const sender = this.#use();
          second ??= send(sender).then(resolve, () => undefined);
        }, TICK);
      });
    } finally {
      clearInterval(timer);
      unlisten();
      ended.abort();
    }
  }

  #use(): Sender {
    clearTimeout(this.#idle);
    this.#idle = setTimeout(() => void this.close(), IDLE_TIME);
    return (this.#sender ??= new Sender(this.main.settings, this.dial));
  }

  async close(): Promise<void> {
    const sender = this.#sender;
    this.#sender = undefined;
    clearTimeout(this.#idle);
    await sender?.close();
  }
}
