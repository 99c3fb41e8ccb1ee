// The entry point for Node.

import { hostname } from "node:os";
import { Kvorum } from "./client.js";
import { dial } from "./dial.js";
import { type ConnectOptions, parseSettings } from "./options.js";
import { Session } from "./session.js";

export * from "./exports.js";

const DEFAULT_SERVERS = "nats://127.0.0.1:4222,nats://127.0.0.1:4223,nats://127.0.0.1:4224";

/** Connects to one of the servers, given as a list of URLs or separated by commas. */
export async function connect(servers: string | readonly string[] = DEFAULT_SERVERS, options: ConnectOptions = {}): Promise<Kvorum> {
  const session = new Session(parseSettings(servers, options, ["nats", "tls"]), dial);
  await session.connected();
  return new Kvorum(session, `${hostname()} pid ${process.pid}`);
}
