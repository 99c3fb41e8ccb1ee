// One attempt to connect, in Node.
//
// nats.js cannot abort an attempt, and does not count the bytes of a message that is still arriving. It does not
// expose its sockets either, but Node announces each new one, and the asynchronous context tells whose it is.

import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { readFile } from "node:fs/promises";
import { type Socket, createConnection } from "node:net";
import { type ConnectionOptions, TimeoutError, type TlsOptions } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { Wakeup, now, onAbort } from "./clock.js";
import { type Dial, LOGIN_FACTOR, TICK, type Transport } from "./connection.js";
import { KvorumError, isTlsFailure, messageOf } from "./errors.js";

const NEW_SOCKETS = "net.client.socket";
// A handshake has fewer steps than this, so only a server that sends without end reaches the timeout of nats.js.
const STEPS = 8;
// Without this undocumented option, nats.js waits two seconds for a hung server to take unsent data, which delays the failover.
const PROMPT_CLOSE = { closeTimeout: 1 };

export const dial: Dial = async (options, silence, signal) => {
  if (options.tls) return attempt({ ...options, tls: await withFileContents(options.tls) }, silence, signal);
  try {
    return await attempt(options, silence, signal);
  } catch (error) {
    if (!isTlsFailure(error)) throw error;
    // nats.js uses TLS if it is offered. A client that has not asked for it carries on without, if the server allows that.
    return attempt({ ...options, tls: null }, silence, signal).catch((plain: unknown) => {
      throw /authorization violation/i.test(messageOf(plain)) ? plain : error;
    });
  }
};

/** nats.js would read the files itself, but report a failure like one of the connection. */
async function withFileContents({ caFile, certFile, keyFile, ...tls }: TlsOptions): Promise<TlsOptions> {
  try {
    if (caFile) tls.ca = await readFile(caFile, "utf8");
    if (certFile) tls.cert = await readFile(certFile, "utf8");
    if (keyFile) tls.key = await readFile(keyFile, "utf8");
  } catch (cause) {
    throw new KvorumError("tls", messageOf(cause), { cause });
  }
  if (caFile && !tls.ca) throw new KvorumError("tls", `${caFile} is empty`); // Node would trust its own CAs instead.
  return tls;
}

/** Leaves no socket behind if it fails or the signal aborts. */
async function attempt(options: ConnectionOptions, silence: number, signal: AbortSignal): Promise<Transport> {
  const inAttempt = new AsyncLocalStorage<boolean>();
  let socket: Socket | undefined; // nats.js tries the addresses of a name one after another.
  let received = 0;
  let quiet = 0;
  let silent = false;
  const destroy = () => socket?.destroy();
  const onSocket = (message: unknown) => {
    if (!inAttempt.getStore()) return;
    destroy();
    socket = (message as { socket: Socket }).socket;
    socket.once("connect", () => (quiet = 0)); // The greeting takes another round trip.
    // After a handshake that was cut off, nats.js cannot use another address.
    // Node announces a socket before connecting it, which would revive it.
    if (signal.aborted || (silent && received > 0)) queueMicrotask(destroy);
    else [received, quiet, silent] = [0, 0, false];
  };
  const timer = setInterval(() => {
    if (socket === undefined || silent) return;
    quiet = socket.bytesRead === received ? quiet + TICK : 0;
    received = socket.bytesRead;
    silent = quiet >= silence * (received > 0 ? LOGIN_FACTOR : 1);
    if (silent) destroy();
  }, TICK);
  const unlisten = onAbort(signal, destroy);
  subscribe(NEW_SOCKETS, onSocket);
  try {
    const nats = await inAttempt.run(true, connect, { ...options, ...PROMPT_CLOSE, timeout: STEPS * LOGIN_FACTOR * silence });
    const { remoteAddress, remotePort } = socket ?? {};
    return {
      nats,
      received: () => socket?.bytesRead ?? nats.stats().inBytes,
      serverGreets: async (...limits) => remotePort !== undefined && greets(createConnection(remotePort, remoteAddress), ...limits),
    };
  } catch (error) {
    destroy();
    throw silent ? new TimeoutError() : error;
  } finally {
    clearInterval(timer);
    unlisten();
    unsubscribe(NEW_SOCKETS, onSocket);
  }
}

async function greets(probe: Socket, timeout: number, signal: AbortSignal): Promise<boolean> {
  const answered = new Wakeup();
  probe.on("data", answered.raise).on("error", answered.raise).on("close", answered.raise);
  try {
    await answered.wait(now() + timeout, signal);
    return probe.bytesRead > 0;
  } finally {
    probe.destroy();
  }
}
