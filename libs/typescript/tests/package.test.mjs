// The package's own tests. tests/conformance runs them against the installed package, and has the tests with faults.
// The process must end by itself afterwards, which shows that closed clients leave no timer or socket behind.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { hostname } from "node:os";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "kvorum";
import { connect as connectBrowser } from "kvorum/browser";

const url = process.env.TEST_URL;
const program = process.env.KVORUM_BIN + "/kvorum";
// This only ends a wait that would never finish.
const PATIENCE = 120_000;
const ttl = PATIENCE;
const DEEP = "/deep".repeat(20);

/** Runs a test with a client of an empty store. */
function withClient(name, body) {
  test(name, async () => {
    const kv = await connect(url, { timeout: PATIENCE });
    try {
      await kv.deletePrefix("/");
      await body(kv);
    } finally {
      await kv.close();
    }
  });
}

async function untilKeys(kv, prefix, count) {
  while ((await kv.list(prefix)).entries.length !== count) await sleep(10);
}

withClient("the examples of the README print what their comments say", () => {
  const readme = readFileSync("node_modules/kvorum/README.md", "utf8");
  const [first, ...rest] = Array.from(readme.matchAll(/```js\n(.*?)```/gs), (match) => match[1].replace("nats://127.0.0.1:4222", url));
  const others = `import { connect } from "kvorum"; const kv = await connect("${url}"); ${rest.join("")} await kv.close();`;
  for (const code of [first, others]) { // Each has to exit by itself.
    writeFileSync("readme.mjs", code);
    const expected = Array.from(code.matchAll(/console\.log\(.*\); \/\/ (.*\n)/g), (match) => match[1]);
    assert.ok(expected.length > 0);
    assert.equal(execFileSync(process.execPath, ["readme.mjs"], { encoding: "utf8", env: {}, timeout: PATIENCE }), expected.join(""));
  }
  writeFileSync("first.mts", first + "declare const console: { log(value: unknown): void };");
  execFileSync(process.env.TEST_TOOLS + "/tsc", ["--strict", "--noEmit", "--skipLibCheck", "--lib", "es2022", "--module", "nodenext", "first.mts"], { stdio: "inherit" });
});

withClient("return ends an iterator that waits", async (kv) => {
  const view = await kv.view("/flags/");
  for (const iterator of [view.snapshots(), kv.observe("/leader")]) {
    await iterator.next();
    const waiting = iterator.next();
    assert.deepEqual([(await iterator.return()).done, (await waiting).done], [true, true]);
  }
  await view.wait(await kv.put("/flags/a", "")); // The view goes on.
});

withClient("a snapshot keeps its revision, and a closed client has written its cache files", async (kv) => {
  const view = await kv.view("/flags/", { cacheFile: "flags.json" });
  let revision;
  for (const value of ["a", "b"]) await view.wait((revision = await kv.put("/flags/k", value)));
  const snapshot = view.snapshot();
  await view.wait(await kv.put("/flags/k", "last"));
  assert.equal(snapshot.revision, revision);
  await kv.close();
  assert.match(readFileSync("flags.json", "utf8"), /"last"/);
});

withClient("conditions, on a subject and in a body", async (kv) => {
  for (const key of ["/short", DEEP]) {
    const first = await kv.put(key, "é", { ifRevision: 0, ttl: 3_600_001 });
    const entry = await kv.get(key);
    assert.equal(entry.ttl, 3_600_001);
    assert.deepEqual((await kv.list(key)).entries, [entry]);
    await assert.rejects(kv.put(key, "x", { ifRevision: 0 }), { kind: "compare_failed", modRevision: first, maybeApplied: false });
    await assert.rejects(kv.delete(key, { ifRevision: first + 1 }), { kind: "compare_failed" });
    const second = await kv.put(key, Uint8Array.of(0xe9));
    assert.deepEqual(await kv.get(key, { revision: first }), entry);
    const binary = await kv.get(key);
    assert.throws(() => binary.text(), TypeError);
    assert.equal(await kv.delete(key, { ifRevision: second }), true);
  }
});

withClient("additions", async (kv) => {
  assert.equal(await kv.add("/n", 1, { ttl }), 1);
  assert.equal(await kv.add("/n", -1, { bound: 0, note: "sold" }), 0);
  await assert.rejects(kv.add("/n", -1, { bound: 0 }), { kind: "compare_failed", maybeApplied: false });
  await assert.rejects(kv.txn().put("/order", "").add("/n", 2, { bound: 1 }).commit(), { kind: "compare_failed" });
  assert.equal(await kv.get("/order"), undefined);
  const entry = await kv.get("/n");
  assert.deepEqual([entry.text(), entry.ttl, entry.note], ["0", ttl, "sold"]);
  const { results } = await kv.txn().put("/text", "5 apples").add("/n", 0).add(DEEP, Number.MAX_SAFE_INTEGER).commit();
  assert.deepEqual(results, [undefined, 0, Number.MAX_SAFE_INTEGER]);
  await assert.rejects(kv.add(DEEP), { kind: "too_large", maybeApplied: true });
  for (const refused of [["/text"], ["/n", 1.5], ["/n", -1, 0], ["/n", -1, { floor: 0 }]]) {
    await assert.rejects(kv.add(...refused), { kind: "bad_request" });
  }
  await assert.rejects(kv.add("/n", 1, { renew: true }), { kind: "bad_request" });
  await kv.add("/n", 1, { ttl: 2 * ttl, renew: true });
  assert.equal((await kv.get("/n")).ttl, 2 * ttl);
});

withClient("a view yields a snapshot after each change", async (kv) => {
  const view = await kv.view("/flags/");
  const snapshots = view.snapshots();
  const keys = async (next) => [...(await next).value.keys()];
  assert.deepEqual(await keys(snapshots.next()), []);
  await kv.put("/flags/a", "");
  await view.wait(await kv.put("/flags/b", ""));
  assert.deepEqual(await keys(snapshots.next()), ["/flags/a", "/flags/b"]); // The state between the two puts is skipped.
  const waiting = snapshots.next();
  await view.wait(await kv.put("/elsewhere", ""));
  await kv.delete("/flags/a");
  assert.deepEqual(await keys(waiting), ["/flags/b"]);
  const ending = snapshots.next();
  view.close();
  assert.equal((await ending).done, true);
});

withClient("waiting snapshots end with a signal or with their client", async (kv) => {
  const waiting = async (view, options) => {
    const snapshots = view.snapshots(options);
    await snapshots.next();
    return { next: snapshots.next() };
  };
  const own = new AbortController();
  const ofView = new AbortController();
  const view = await kv.view("/flags/", { signal: ofView.signal });
  for (const [controller, options] of [[own, { signal: own.signal }], [ofView, {}]]) {
    const { next } = await waiting(view, options);
    controller.abort(new Error("enough"));
    await assert.rejects(next, /enough/);
  }
  const { next } = await waiting(await kv.view("/flags/"));
  await kv.close();
  assert.equal((await next).done, true);
});

withClient("a condition takes an entry or its absence", async (kv) => {
  for (const key of ["/short", DEEP]) {
    assert.ok((await kv.txn().unchanged(undefined, key).commit()).ok);
    await kv.put(key, "first", { ifUnchanged: undefined });
    const first = await kv.get(key);
    await kv.put(key, "second", { ifUnchanged: first });
    for (const ifUnchanged of [undefined, first]) {
      assert.equal((await kv.txn().unchanged(ifUnchanged, key).commit()).ok, false);
      await assert.rejects(kv.put(key, "late", { ifUnchanged }), { kind: "compare_failed" });
      await assert.rejects(kv.delete(key, { ifUnchanged }), { kind: "compare_failed" });
    }
  }
});

withClient("a scan reads pages of one revision", async (kv) => {
  const keys = ["/big/0", "/big/1", "/big/2"];
  for (const key of keys) await kv.put(key, "x".repeat(400_000));
  const seen = [];
  for await (const { key } of kv.scan("/big/")) {
    seen.push(key);
    await kv.deletePrefix("/big/");
  }
  assert.deepEqual(seen, keys);
});

withClient("an event larger than a page arrives", async (kv) => {
  const after = (await kv.put("/k", new Uint8Array(1_500_000))) - 1;
  assert.equal((await kv.watch("/k", { after }).next()).value.events[0].value.length, 1_500_000);
});

withClient("a registration comes back", async (kv) => {
  await kv.put("/web/a", "of a predecessor");
  const registration = await kv.register("/web/a", "here", { ttl });
  execFileSync(program, ["--server", url, "lease", "revoke", (await kv.get("/web/a")).lease]);
  await untilKeys(kv, "/web/", 1);
  const taken = await kv.put("/web/a", "of a successor");
  while (!/overwritten/.test(registration.error)) await sleep(10);
  await kv.delete("/web/a", { ifRevision: taken });
  while (registration.error) await sleep(10);
  assert.equal((await kv.get("/web/a")).text(), "here");
  await registration.release();
  assert.deepEqual([await kv.get("/web/a"), registration.error.kind], [undefined, "closed"]);
});

withClient("a key that is not UTF-8 can be passed back, and lists continue after it", async (kv) => {
  await Promise.all([0xfe, 0xff].map((byte) => kv.put(Uint8Array.of(0x2f, byte), "")));
  const { entries: [first], more } = await kv.list("/", { limit: 1 });
  assert.deepEqual([await kv.get(first.key), more], [first, true]);
  assert.deepEqual((await kv.list("/", { after: first.key })).entries.map(({ key }) => key), ["/\udcff"]);
  assert.deepEqual((await kv.list("/", { after: "0" })).entries, []);
});

withClient("a list with folders has one level", async (kv) => {
  await Promise.all(["/a", "/a-b", "/a/", "/a//b", "/a/x/y", "/\udcff/k"].map((key) => kv.put(key, "v")));
  const level = async (prefix, after) => (await kv.list(prefix, { folders: true, after })).entries.map(({ key, folder }) => (folder ? [key] : key));
  assert.deepEqual(await level("/"), ["/a", "/a-b", ["/a/"], ["/\udcff/"]]);
  assert.deepEqual(await level("/", "/a/"), [["/\udcff/"]]);
  assert.deepEqual(await level("/", "0"), []);
  assert.deepEqual(await level("/a/"), ["/a/", ["/a//"], ["/a/x/"]]);
  const scanned = [];
  for await (const { key } of kv.scan("/a/", { folders: true })) scanned.push(key);
  assert.deepEqual(scanned, ["/a/", "/a//", "/a/x/"]);
});

withClient("bad input changes nothing", async (kv) => {
  const revision = await kv.put("/k", "v");
  for (const [kind, call] of [
    ["bad_key", () => kv.put("\ud800", "v")],
    ["bad_key", () => kv.put("\udcc3\udca9", "v")],
    ["bad_key", () => kv.deletePrefix("")],
    ["bad_request", () => kv.put("/k", "\udcff")],
    ["bad_request", () => kv.put("/k", { workers: 4 })],
    ["bad_request", () => kv.put(undefined, "v")],
    ["bad_request", () => kv.put(DEEP, "v", { ttl: 0 })],
    ["bad_request", () => kv.put("/k", "v", { ttl: NaN })],
    ["bad_request", () => kv.put("/k", "v", { lease: "1\r\nKv-Ttl: 1s" })],
    ["bad_request", () => kv.put("/k", "v", { ifRevision: 2 ** 53 })],
    ["bad_request", () => kv.put("/k", "v", { if_revision: 1 })],
    ["bad_request", () => kv.put("/k", "v", 5000)],
    ["bad_request", () => kv.put("/k", "v", { ifUnchanged: revision })],
    ["bad_request", () => kv.put("/k", "v", { ifUnchanged: undefined, ifRevision: revision })],
    ["bad_request", async () => kv.put("/other", "v", { ifUnchanged: await kv.get("/k") })],
    ["bad_request", () => kv.txn().put("/k", "v", { ifUnchanged: undefined }).commit()],
    ["bad_request", () => kv.delete("/k", { revision: 1 })],
    ["bad_request", () => kv.deletePrefix("/k", { ifRevision: 1 })],
    ["bad_request", () => kv.update("/k", () => "v", { ifRevision: 1 })],
    ["bad_request", () => kv.txn().put("/k", "v", { ifRevision: 1 }).commit()],
    ["bad_request", () => kv.get("/k", { rev: 1 })],
    ["bad_request", () => kv.watch("/", { revision: 1 })],
    ["bad_request", () => kv.lock("/l", 5000)],
    ["bad_request", () => kv.withLock("/l", () => undefined, { ttl })],
    ["bad_request", () => kv.lock("/l", { ttl: 10 })],
    ["bad_request", () => kv.txn().unchanged(undefined)],
    ["bad_request", () => kv.txn().compare("/k", "==", { value: "v", version: 1 })],
    ["bad_request", () => kv.watch("/", { initial: true, after: 1 })],
    ["future_revision", () => kv.watch("/", { after: revision + 1 }).next()],
    ["bad_request", () => connect("nats://root:4222,secret@127.0.0.1")],
    ["bad_request", () => connect("nats://root:secret/x@127.0.0.1")],
    ["bad_request", () => connect(url, { pass: "secret" })],
    ["bad_request", () => connect(url, { user: "root", password: Buffer.from("secret") })],
    ["bad_request", () => connect(url, { creds: "secret" })],
    ["bad_request", () => connect(url, { subjectPrefix: "kv" })],
  ]) {
    await assert.rejects(async () => call(), (error) => error.kind === kind && !error.maybeApplied && !/secret/.test(error), String(call));
  }
  assert.equal((await kv.list("/")).revision, revision);
});

withClient("more calls than the window, with conflicts", async (kv) => {
  await Promise.all(Array.from({ length: 300 }, (_, i) => kv.update(`/n/${i % 150}`, (old) => String((old?.json() ?? 0) + 1))));
  assert.deepEqual((await kv.list("/n/")).entries.map((entry) => entry.json()), Array(150).fill(2));
});

withClient("large writes fill the window", async (other) => {
  const kv = await connect(url, { timeout: PATIENCE });
  const puts = Array.from({ length: 6 }, (_, i) => kv.put(`/large/${i}`, new Uint8Array(1 << 20)).catch((error) => error));
  await kv.close();
  // No reply can have come before close, which tells the writes that were sent from those that were waiting.
  assert.deepEqual((await Promise.all(puts)).map((error) => error.maybeApplied), [true, true, true, true, false, false]);
  await Promise.all(Array.from({ length: 6 }, (_, i) => other.put(`/large/${i}`, new Uint8Array(1 << 20))));
});

withClient("signals abort waits", async (kv) => {
  const holder = await kv.lock("/l", { ttl });
  assert.equal((await kv.leader("/l")).text(), `${hostname()} pid ${process.pid}`);
  const controller = new AbortController();
  const { signal } = controller;
  const view = await kv.view("/");
  const observer = kv.observe("/l", { signal });
  await observer.next();
  const waits = [kv.lock("/l", { ttl, signal }), kv.watch("/quiet/", { signal }).next(), view.wait(2 ** 50, { signal }), observer.next()];
  const rejections = waits.map((wait) => assert.rejects(wait, { name: "AbortError" }));
  await untilKeys(kv, "/l/", 2);
  controller.abort();
  await Promise.all(rejections);
  await assert.rejects(kv.put("/k", "", { signal }), { name: "AbortError" });
  await untilKeys(kv, "/l/", 1);
  holder.check();
});

withClient("the time that a key has left", async (kv) => {
  assert.equal(await kv.timeLeft("/timed"), undefined);
  await kv.put("/timed", "");
  assert.equal(await kv.timeLeft("/timed"), Infinity);
  await kv.put("/timed", "", { ttl: 3_600_000 });
  const left = await kv.timeLeft("/timed");
  assert.ok(left > 0 && left <= 3_600_000);
});

withClient("a loss aborts the work", async (kv) => {
  const work = async (lock) => {
    const result = await lock.txn().exists("/k").put("/k", "").otherwise().get("/k").commit();
    assert.deepEqual([result.ok, result.results], [false, [undefined]]);
    await assert.rejects(lock.put("/k", "", { revision: 1 }), { kind: "bad_request" });
    const modRevision = await lock.put("/k", "", { ifUnchanged: undefined });
    await assert.rejects(lock.put("/k", "", { ifRevision: 0 }), { kind: "compare_failed", modRevision });
    await assert.rejects(lock.delete("/k", { ifRevision: 0 }), { kind: "compare_failed", modRevision });
    assert.equal(await lock.delete("/k", { ifRevision: modRevision }), true);
    await lock.put("/k", "", { ttl, note: "fenced" });
    await Promise.all([sleep(PATIENCE, undefined, { signal: lock.signal }), kv.deletePrefix("/l/")]);
  };
  await assert.rejects(kv.withLock("/l", { ttl }, work), { kind: "lock_lost", message: /key was deleted/ });
});

withClient("work that blocks the event loop past the TTL fails", async (kv) => {
  const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000);
  await assert.rejects(kv.withLock("/l", { ttl: 2000 }, block), { kind: "lock_lost", message: /not renewed/ });
});

withClient("close ends everything", async (other) => {
  const kv = await connect(url, { timeout: PATIENCE });
  const lock = await kv.lock("/l", { ttl });
  await kv.put("/k", "", { lease: await kv.lease({ ttl }) });
  await kv.register("/registered", "", { ttl });
  const view = await kv.view("/");
  const next = kv.watch("/quiet/").next();
  const waiter = assert.rejects(kv.lock("/l", { ttl }), { kind: "closed" });
  await untilKeys(kv, "/l/", 2);
  await kv.close();
  await waiter;
  assert.equal((await next).done, true);
  assert.deepEqual((await other.list("/")).entries, []);
  assert.throws(() => lock.check(), { kind: "lock_lost" });
  assert.throws(() => view.get("/k"), { kind: "closed" });
  await assert.rejects(kv.get("/k"), { kind: "closed" });
});

test("the entry point for browsers has no locks or files", async () => {
  const kv = await connectBrowser(process.env.TEST_WEBSOCKET, { timeout: PATIENCE });
  await assert.rejects(kv.view("/", { cacheFile: "file" }), { kind: "bad_request" });
  await assert.rejects(kv.lock("/l"), { kind: "bad_request" }).finally(() => kv.close());
});

test("a WebSocket that neither opens nor closes is followed by another attempt", async (t) => {
  const Real = globalThis.WebSocket;
  t.after(() => (globalThis.WebSocket = Real));
  let attempts = 0;
  globalThis.WebSocket = function (address) {
    return attempts++ === 0 ? { readyState: Real.CONNECTING, bufferedAmount: 0, send: () => undefined, close: () => undefined } : new Real(address);
  };
  const kv = await connectBrowser(process.env.TEST_WEBSOCKET, { timeout: PATIENCE });
  await kv.close();
  assert.ok(attempts > 1);
});

test("a wrong address names its cause", async () => {
  const server = createServer((socket) => socket.on("error", () => undefined).end("no NATS here\r\n")).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = `127.0.0.1:${server.address().port}`;
  await assert.rejects(connect(address, { timeout: 300 }), { kind: "unavailable", message: new RegExp(address) });
  server.close();
  await assert.rejects(connect(url, { tls: {}, timeout: PATIENCE }), { kind: "tls" });
  await assert.rejects(connect("http://127.0.0.1"), { message: /HOST:PORT$/ });
  await assert.rejects(connect("nats://root:secret/x@127.0.0.1"), { message: /%XX$/ });
});

test("a server that hangs is left with no connection", async () => {
  const server = createServer((socket) => socket.resume().on("error", () => undefined)).listen(0, "127.0.0.1");
  await once(server, "listening");
  // The first attempt times out, and the second is aborted.
  await assert.rejects(connect(`127.0.0.1:${server.address().port}`, { timeout: 2300 }), { kind: "unavailable", message: /does not answer/ });
  await once(server.close(), "close");
});

test("every login, with TLS", async (t) => {
  const flags = ["--nodes=1", "--fanouts=0", "--client-port=0", "--etcd-port=0", "--console-port=0", "--secure", "--data-dir=secure"];
  const node = spawn(program, ["dev", ...flags], { stdio: ["ignore", "pipe", "inherit"] });
  t.after(() => node.kill() && once(node, "exit"));
  let server;
  for await (const line of createInterface({ input: node.stdout })) {
    server ??= /NATS_URL=(\S+)/.exec(line)?.[1];
    if (line === "ready") break;
  }
  const password = readFileSync("secure/root.password", "utf8").trim();
  const caFile = "secure/certs/ca.crt";
  const run = (...words) => execFileSync(program, words, { encoding: "utf8" }).trim();
  const admin = (...words) => run("--server", server, "--user", "root:" + password, "--ca-file", caFile, ...words);
  admin("user", "add", "app", "--no-password", "--nkey", run("user", "key", "app.nk"));
  admin("user", "grant", "app", "root");
  run("cert", "user", "app", "--dir", "secure/certs");
  const author = async (options) => {
    const kv = await connect(server, { timeout: PATIENCE, tls: { caFile }, ...options });
    return kv.put("/k", "").then(() => kv.get("/k")).then((entry) => entry.author).finally(() => kv.close());
  };
  assert.equal(await author({ user: "root", password }), "root");
  assert.equal(await author({ user: "root", password: () => sleep(1, password) }), "root");
  assert.equal(await author({ nkey: async () => readFileSync("app.nk") }), "app");
  assert.equal(await author({ nkey: readFileSync("app.nk") }), "app");
  assert.equal(await author({ tls: { caFile, certFile: "secure/certs/app.crt", keyFile: "secure/certs/app.key" } }), "app");
  const secret = readFileSync("secure/secret", "utf8").trim();
  const token = "kv-system-" + createHash("sha256").update("kvorum system login\0" + secret).digest("hex");
  assert.equal(await author({ token: () => token }), undefined);
  await assert.rejects(author({ token: "wrong" }), { kind: "login_failed" });
  await assert.rejects(author({ tls: undefined }), { kind: "tls" });
});
