// The entry point for browsers, which connects by WebSocket and has no locks.

import { wsconnect } from "@nats-io/nats-core";
import { Kvorum } from "./client.js";
import type { Dial } from "./connection.js";
import { within } from "./link.js";
import { type ConnectOptions, type Servers, parseSettings } from "./options.js";
import { Session } from "./session.js";

export * from "./exports.js";

/** A WebSocket shows only whole messages. So a slow transfer looks silent, until the allowed silence has grown enough. */
const dial: Dial = async (options, timeout, signal) => {
  const connecting = wsconnect({ ...options, timeout });
  // An attempt that outlasts its own timeout must not keep the next one from starting.
  const nats = await within(connecting, 2 * timeout, signal).catch((error: unknown) => {
    connecting.then((late) => late.close()).catch(() => undefined);
    throw error;
  });
  return { nats, received: () => nats.stats().inBytes + nats.stats().inMsgs, serverGreets: () => Promise.resolve(false) };
};

/**
 * Connects to one of the servers, given as a list of ws:// or wss:// URLs or separated by commas. Given a connection of
 * nats.js instead, the client uses that, and never closes or reconfigures it.
 */
export async function connect(servers: Servers, options: ConnectOptions = {}): Promise<Kvorum> {
  const session = new Session(parseSettings(servers, options, ["ws", "wss"]), dial);
  await session.connected();
  return new Kvorum(session);
}
