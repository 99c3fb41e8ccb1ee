// One attempt to connect, in Node.
//
// nats.js cannot abort an attempt, and does not close the socket of one that has timed out. So a node that accepts
// connections and then hangs would cost a socket for each attempt, and would keep the process alive. nats.js does
// not expose its sockets, but Node announces each new one, and the asynchronous context tells whose it is.

import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import type { ConnectionOptions, NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { onAbort } from "./clock.js";

const NEW_SOCKETS = "net.client.socket";

/** Connects, and leaves no socket behind if that fails or the signal aborts. */
export async function dial(options: ConnectionOptions, signal: AbortSignal): Promise<NatsConnection> {
  const inAttempt = new AsyncLocalStorage<boolean>();
  const sockets: Socket[] = [];
  const destroy = () => sockets.forEach((socket) => socket.destroy());
  const onSocket = (message: unknown) => {
    if (!inAttempt.getStore()) return;
    sockets.push((message as { socket: Socket }).socket);
    if (signal.aborted) queueMicrotask(destroy); // Node announces a socket before connecting it, which would revive it.
  };
  // A socket that the application's token function opens does not belong to the attempt.
  const own = options.authenticator;
  const authenticator = typeof own === "function" ? (nonce?: string) => inAttempt.run(false, own, nonce) : own;
  const unlisten = onAbort(signal, destroy);
  subscribe(NEW_SOCKETS, onSocket);
  try {
    return await inAttempt.run(true, connect, { ...options, authenticator });
  } catch (error) {
    destroy();
    throw error;
  } finally {
    unlisten();
    unsubscribe(NEW_SOCKETS, onSocket);
    inAttempt.disable(); // While it is enabled, it slows down every promise of the process.
  }
}
