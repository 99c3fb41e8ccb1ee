// The clock for deadlines, and waits that end at one. All times are milliseconds.

// Timers stop while the machine is suspended, so no wait lasts longer than this without reading the clock.
const LONGEST_SLEEP = 1000;
// A smaller difference between the two clocks is noise.
const SMALLEST_JUMP = 100;
// This many keys or events take some milliseconds to parse.
const SLICE = 5000;

let skew = Date.now() - performance.now();
let suspended = 0;

/**
 * A lease expires while this machine is suspended, but the monotonic clock stops then. So forward jumps of the
 * wall clock are added to it. If somebody sets the wall clock forward, deadlines end early, which is safe.
 */
export function now(): number {
  const monotonic = performance.now();
  const jump = Date.now() - monotonic - skew;
  skew += jump;
  if (jump > SMALLEST_JUMP) suspended += jump;
  return monotonic + suspended;
}

/** Returns a pause that doubles with each failure. It is random, so that clients do not retry in step. */
export function backoff(failures: number, longest: number): number {
  return Math.min(25 * 2 ** failures, longest) * (0.5 + Math.random() / 2);
}

/** A flag that one waiter at a time can wait for. */
export class Wakeup {
  #raised = false;
  #resume?: () => void;

  readonly raise = (): void => {
    this.#raised = true;
    this.#resume?.();
  };

  /** Waits for the flag and lowers it. Returns false at the deadline, and throws the reason of an aborted signal. */
  async wait(deadline: number, signal?: AbortSignal): Promise<boolean> {
    for (let left = deadline - now(); !this.#raised && !signal?.aborted && left > 0; left = deadline - now()) {
      await new Promise<void>((resolve) => {
        const resume = () => {
          clearTimeout(timer);
          signal?.removeEventListener("abort", resume);
          this.#resume = undefined; // It refers to the signal, whose reason would keep a dropped client alive.
          resolve();
        };
        const timer = setTimeout(resume, Math.ceil(Math.min(left, LONGEST_SLEEP)));
        signal?.addEventListener("abort", resume);
        this.#resume = resume;
      });
    }
    signal?.throwIfAborted();
    const raised = this.#raised;
    this.#raised = false;
    return raised;
  }
}

export async function sleep(duration: number, signal?: AbortSignal): Promise<void> {
  await new Wakeup().wait(now() + duration, signal);
}

/** Calls a function for each item, and lets the event loop renew leases in between. */
export async function forEach<T>(items: readonly T[], visit: (item: T) => unknown): Promise<void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    if (++count % SLICE === 0) await new Promise((resolve) => setTimeout(resolve));
  }
}

/**
 * The return of a generator waits for a pending next. That of the result aborts the generator's signal first, and the
 * pending next then reports the end.
 */
export function interruptible<T>(signal: AbortSignal | undefined, generate: (signal: AbortSignal) => AsyncGenerator<T, void>): AsyncGenerator<T, void> {
  const controller = new AbortController();
  const returned = Symbol("returned");
  const generator = (async function* () {
    const unlisten = onAbort(signal, () => controller.abort(signal?.reason));
    try {
      yield* generate(controller.signal);
    } catch (error) {
      if (error !== returned) throw error;
    } finally {
      unlisten();
    }
  })();
  const finish = generator.return.bind(generator);
  generator.return = (value) => {
    controller.abort(returned);
    return finish(value);
  };
  return generator;
}

/** Calls a function when a signal aborts, or at once if it has. Returns a function that cancels that. */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal?.aborted) listener();
  else signal?.addEventListener("abort", listener);
  return () => signal?.removeEventListener("abort", listener);
}
