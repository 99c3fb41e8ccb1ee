// Overlapping attempts to connect, so that a silent address does not hold up the others.

import { Wakeup, now, onAbort } from "./clock.js";

// The first connection waits this long for an address before it also tries the next one.
const STAGGER = 200;

/** It awaits `turn` between the server's greeting and its login. It has no result if it fails or the signal aborts. */
export type Attempt<T> = (signal: AbortSignal, turn: () => Promise<void>) => Promise<T | undefined>;

/**
 * Starts one attempt after another, until one has a result or all have ended. Only one logs in at a time, because each
 * login costs a server a password check. `discard` gets a result that comes too late.
 */
export async function race<T>(attempts: Attempt<T>[], discard: (late: T) => void, signal: AbortSignal): Promise<T | undefined> {
  const losers = new AbortController();
  const unlisten = onAbort(signal, () => losers.abort());
  const ended = new Wakeup();
  const state: { running: number; greeted: number; winner?: T } = { running: 0, greeted: 0 };
  let logins = Promise.resolve(); // This resolves when all earlier logins have failed.

  async function run(attempt: Attempt<T>): Promise<void> {
    let fail: (() => void) | undefined;
    let mine: Promise<void> | undefined;
    const turn = () => {
      if (mine) return mine;
      const earlier = logins;
      const failed = new Promise<void>((resolve) => (fail = resolve));
      logins = earlier.then(() => failed);
      state.greeted++;
      return (mine = earlier);
    };
    state.running++;
    const result = await attempt(losers.signal, turn).catch(() => undefined); // Only an abort rejects it.
    state.running--;
    if (mine) state.greeted--;
    if (result === undefined) {
      if (!losers.signal.aborted) fail?.();
    } else if (losers.signal.aborted || state.winner !== undefined) discard(result);
    else state.winner = result;
    ended.raise();
  }

  try {
    for (const waiting = [...attempts]; state.winner === undefined && waiting.length + state.running > 0; ) {
      const next = state.greeted === 0 ? waiting.shift() : undefined;
      if (next) void run(next);
      await ended.wait(now() + STAGGER, signal);
    }
    return state.winner;
  } catch (error) {
    if (state.winner !== undefined) discard(state.winner);
    throw error;
  } finally {
    losers.abort();
    unlisten();
  }
}
