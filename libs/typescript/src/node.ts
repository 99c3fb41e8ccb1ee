// The entry point for Node.

import { hostname } from "node:os";
import { CacheFile } from "./cache.js";
import { Kvorum } from "./client.js";
import { dial } from "./dial.js";
import { type ConnectOptions, type Servers, parseSettings } from "./options.js";
import { Session } from "./session.js";

export * from "./exports.js";

const DEFAULT_SERVERS = "nats://127.0.0.1:4222,nats://127.0.0.1:4223,nats://127.0.0.1:4224";

/**
 * Connects to one of the servers, given as a list of URLs or separated by commas. Given a connection of nats.js instead,
 * the client uses that, and never closes or reconfigures it.
 */
export async function connect(servers: Servers = DEFAULT_SERVERS, options: ConnectOptions = {}): Promise<Kvorum> {
  const session = new Session(parseSettings(servers, options, ["nats", "tls"]), dial);
  await session.connected();
  return new Kvorum(session, `${hostname()} pid ${process.pid}`, (path, span) => new CacheFile(path, span));
}
