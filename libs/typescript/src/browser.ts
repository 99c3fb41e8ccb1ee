// The entry point for browsers, which connects by WebSocket and has no locks.

import { wsconnect } from "@nats-io/nats-core";
import { Kvorum } from "./client.js";
import { type ConnectOptions, parseSettings } from "./options.js";
import { Session } from "./session.js";

export * from "./exports.js";

/** Connects to one of the servers, given as a list of ws:// or wss:// URLs or separated by commas. */
export async function connect(servers: string | readonly string[], options: ConnectOptions = {}): Promise<Kvorum> {
  const session = new Session(parseSettings(servers, options, ["ws", "wss"]), wsconnect);
  await session.connected();
  return new Kvorum(session, false);
}
