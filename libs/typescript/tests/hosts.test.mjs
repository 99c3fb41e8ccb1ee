// The package in other hosts than a plain ES module, and with servers that misbehave.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createConnection, createServer } from "node:net";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { URL } from "node:url";
import { promisify } from "node:util";
import { connect } from "kvorum";
import { TICK } from "./node_modules/kvorum/dist/connection.js";
import { dial } from "./node_modules/kvorum/dist/dial.js";

const PATIENCE = 120_000;
const CONNECT = `connect("${process.env.TEST_URL}", { timeout: ${PATIENCE} })`;
const PROGRAM = `import { connect } from "kvorum";
void ${CONNECT}.then(async (kv) => {
  console.log(await kv.get("/missing"));
  await kv.close();
});`;

const run = async (...command) => (await promisify(execFile)(command[0], command.slice(1))).stdout;
const node = (...words) => run(process.execPath, ...words);
const tool = (name, ...words) => run(`${process.env.TEST_TOOLS}/${name}`, ...words);

async function listen(t, serve) {
  const server = createServer((socket) => serve(socket.on("error", () => undefined))).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  return `127.0.0.1:${server.address().port}`;
}

test("TypeScript as CommonJS, in a loader that cannot require ES modules, as Jest's", async () => {
  writeFileSync("program.cts", PROGRAM + "\ndeclare const console: { log(value: unknown): void };");
  await tool("tsc", "--strict", "--skipLibCheck", "--lib", "es2022", "--module", "node16", "program.cts");
  assert.equal(await node("--no-require-module", "program.cjs"), "undefined\n");
});

test("require and import share the classes", async () => {
  assert.equal(await node("-e", 'import("kvorum").then((m) => console.log(m.KvorumError === require("kvorum").KvorumError))'), "true\n");
});

test("esbuild bundles it for Node", async () => {
  writeFileSync("program.ts", PROGRAM);
  const [, banner] = /--banner:js='(.*)'/.exec(readFileSync("node_modules/kvorum/README.md", "utf8"));
  for (const [file, ...flags] of [["bundle.cjs"], ["bundle.mjs", "--format=esm", "--banner:js=" + banner]]) {
    await tool("esbuild", "program.ts", "--bundle", "--minify", "--platform=node", "--outfile=" + file, ...flags);
    assert.equal(await node(file), "undefined\n");
  }
});

test("a dropped client is freed after its lock and view, also if a slow reply made it ping", async (t) => {
  const { port, hostname } = new URL(process.env.TEST_URL);
  const address = await listen(t, (socket) => {
    const server = createConnection(port, hostname).on("error", () => undefined).on("data", (data) => socket.write(data));
    socket.on("close", () => server.destroy()).on("data", (data) => {
      if (data.includes("PING")) server.resume();
      if (data.includes("kv.elect.campaign")) server.pause();
      server.write(data);
    });
  });
  const program = `import { connect } from "kvorum";
    setInterval(gc, 50).unref();
    const open = async (kv) => [await kv.lock("/dropped", { ttl: ${PATIENCE} }), await kv.view("/dropped")];
    connect("${address}", { timeout: ${PATIENCE} }).then(open).then(async ([lock, view]) => {
      await new Promise((resolve) => setTimeout(resolve, 200));
      await view.wait(await lock.put("/dropped-key", ""));
      await lock.release();
      view.close();
      console.log("done");
    });`;
  assert.equal(await node("--expose-gc", "--input-type=module", "-e", program), "done\n");
});

test("a reset before the TLS handshake is an error of the attempt", async (t) => {
  const address = await listen(t, (socket) => {
    socket.write('INFO {"tls_required":true}\r\n');
    setImmediate(() => setImmediate(() => socket.resetAndDestroy()));
  });
  writeFileSync("ca.crt", "\n".repeat(2 << 20)); // Reading it takes several turns of the event loop.
  await assert.rejects(connect(address, { tls: { caFile: "ca.crt" }, timeout: 500 }), { kind: "unavailable" });
});

test("a request is repeated only after two pongs", async (t) => {
  const repeated = new AbortController();
  const address = await listen(t, (socket) => {
    const verbs = [];
    socket.write('INFO {"headers":true,"proto":1,"version":"2.12.0","max_payload":1048576}\r\n');
    createInterface({ input: socket }).on("error", () => undefined).on("line", (line) => {
      const [verb] = line.split(" ");
      if (verb === "PING") socket.write("PONG\r\n");
      if (verb === "HPUB" && verbs.includes(verb)) repeated.abort(new Error(verbs.join(" ")));
      if (verb === "HPUB" || verb === "PING") verbs.push(verb);
    });
  });
  const kv = await connect(address, { timeout: PATIENCE });
  await assert.rejects(kv.get("/k", { signal: repeated.signal }), /HPUB PING PING/).finally(() => kv.close());
});

test("connecting and the greeting each have their own timeout", async (t) => {
  const address = await listen(t, (socket) => {
    socket.write('INFO {"headers":true,"proto":1,"version":"2.12.0","max_payload":1048576}\r\n');
    socket.on("data", (data) => data.includes("PING") && socket.write("PONG\r\n"));
  });
  const intervals = t.mock.method(globalThis, "setInterval", () => undefined);
  const roundTrip = () => {
    const [tick] = intervals.mock.calls[0].arguments;
    for (let passed = 0; passed < 0.7 * PATIENCE; passed += TICK) tick();
  };
  const delay = ({ socket }) => globalThis.queueMicrotask(() => socket.prependListener("connect", roundTrip).on("connect", roundTrip));
  subscribe("net.client.socket", delay);
  t.after(() => unsubscribe("net.client.socket", delay));
  const { nats } = await dial({ servers: address, reconnect: false }, PATIENCE, t.signal);
  await nats.close();
});

test("closing does not wait for a server that has stopped reading", { timeout: PATIENCE }, async (t) => {
  const address = await listen(t, (socket) => {
    t.after(() => socket.destroy());
    socket.write('INFO {"headers":true,"proto":1,"version":"2.12.0","max_payload":1048576}\r\n');
    socket.on("data", (data) => data.includes("PING") && socket.pause().write("PONG\r\n"));
  });
  const { nats } = await dial({ servers: address, reconnect: false }, PATIENCE, t.signal);
  for (let i = 0; i < 64; i++) nats.publish("large", new Uint8Array(1 << 20)); // This is more than the kernel buffers.
  const { setTimeout } = globalThis;
  t.mock.method(globalThis, "setTimeout", (callback, delay) => (delay > TICK ? undefined : setTimeout(callback, delay)));
  await nats.close(); // It never ends if it waits for more than a tick.
});

test("protected mode is reported at once", async (t) => {
  const address = await listen(t, (socket) => {
    socket.write('INFO {"version":"2.15.4","max_payload":1048576,"headers":true}\r\n');
    createInterface(socket).on("error", () => undefined).on("line", (line) => {
      if (line === "PING") socket.end("-ERR 'protected mode: enable authentication (authorization violation)'\r\n");
    });
  });
  await assert.rejects(connect(address, { timeout: PATIENCE }), { kind: "permission_denied", message: /protected mode: enable authentication$/ });
});
