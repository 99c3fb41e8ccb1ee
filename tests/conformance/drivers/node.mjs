// The driver of the TypeScript package. ../doc.go describes the protocol.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const installed = createRequire(process.env.KVORUM_TEST_NPM_PROJECT + "/");
const { connect, KvorumError } = await import(installed.resolve("kvorum"));

const CHECK_INTERVAL = 10;
const handles = new Map();
const stopped = new Set();
let kv;

const bytes = (base64 = "") => Buffer.from(base64, "base64");
const milliseconds = (seconds) => seconds && seconds * 1000;

/** Reverses the package's documented decoding of keys that are not UTF-8. */
const keyBytes = (key) => Buffer.from(key, key.isWellFormed() ? "utf8" : "latin1");

function entries(found) {
  return [...found].filter(Boolean).map((entry) => ({
    key: keyBytes(entry.key).toString("base64"),
    value: Buffer.from(entry.value).toString("base64"),
    create_revision: entry.createRevision,
    mod_revision: entry.modRevision,
    version: entry.version,
    note: entry.note,
    deleted: entry.type === "delete",
  }));
}

function login(secrets) {
  const tls = { caFile: secrets + "/ca.crt", certFile: secrets + "/app.crt", keyFile: secrets + "/app.key" };
  return secrets && { user: "app", password: () => readFileSync(secrets + "/password", "utf8"), tls };
}

function connectNats(servers, creds) {
  const nats = installed("@nats-io/transport-node");
  const authenticator = creds && nats.credsAuthenticator(creds);
  const reconnects = { maxReconnectAttempts: -1, reconnectTimeWait: 100, pingInterval: 1000, ignoreClusterUpdates: true };
  return nats.connect({ servers: servers.split(","), authenticator, ...reconnects });
}

function reply(command, fields = {}) {
  process.stdout.write(JSON.stringify({ id: command.id, ...command.hold, ...fields }) + "\n");
}

async function hold(command, held) {
  const check = () => {
    const at = Number(process.hrtime.bigint() / 1000n);
    held.check();
    command.hold = { fence: held.fence, from: at, ...command.hold, until: at };
  };
  handles.set(command.id, held);
  check();
  reply(command);
  while (!stopped.has(command.id)) {
    await sleep(CHECK_INTERVAL, undefined, { signal: held.signal }).catch(check);
    check();
  }
}

async function run(command) {
  const key = bytes(command.key);
  const value = bytes(command.value);
  const ttl = milliseconds(command.ttl);
  const timeout = command.try ? 0 : milliseconds(command.timeout);
  const target = handles.get(command.target);
  switch (command.op) {
    case "connect": {
      const creds = command.creds && readFileSync(command.creds);
      const token = command.token_file && (() => readFileSync(command.token_file, "utf8"));
      const options = { timeout, subjectPrefix: command.subject_prefix, allowOffline: command.allow_offline };
      if (process.env.KVORUM_TEST_BORROW) kv = await connect(await connectNats(command.servers, creds), options);
      else kv = await connect(command.servers, { ...options, creds, token, ...login(command.secrets) });
      return {};
    }
    case "put":
      return { revision: await kv.put(key, value, { ttl, ifRevision: command.if_revision, note: command.note }) };
    case "get":
      return { entries: entries([await kv.get(key)]) };
    case "delete":
      return { succeeded: await kv.delete(key) };
    case "list": {
      const listing = await kv.list(key);
      return { entries: entries(listing.entries), revision: listing.revision };
    }
    case "swap": {
      const txn = kv.txn().compare(bytes(command.keys[0]), "==", { modRevision: command.revision });
      for (const each of command.keys) txn.put(bytes(each), value);
      const { ok, revision } = await txn.commit();
      return { succeeded: ok, revision };
    }
    case "watch": {
      const watch = kv.watch(key, { after: command.revision });
      await watch.ready;
      reply(command);
      for await (const { revision, events } of watch) reply(command, { revision, entries: entries(events) });
      return {};
    }
    case "view":
      handles.set(command.id, await kv.view(key, { cacheFile: command.path }));
      return {};
    case "snapshot": {
      const snapshot = target.snapshot();
      const state = { from_cache: target.fromCache, age: target.age / 1000, delay: target.error?.message };
      return { entries: entries(snapshot.values()), revision: snapshot.revision, cluster_uid: snapshot.clusterUid, ...state };
    }
    case "lock":
      return kv.withLock(key, { ttl, timeout }, (lock) => hold(command, lock));
    case "lease": {
      const lease = await kv.lease({ ttl });
      await kv.put(key, "", { lease });
      await hold(command, lease);
      return lease.release();
    }
    case "fenced":
      return { revision: await target.put(key, value) };
    case "stop":
      stopped.add(command.target);
      return {};
    default:
      throw new Error("unknown command " + command.op);
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line);
  run(command).then(
    (fields) => reply(command, { done: true, ...fields }),
    (error) => {
      const { kind, maybeApplied } = error instanceof KvorumError ? error : { kind: "untyped", maybeApplied: true };
      reply(command, { done: true, error: kind, message: String(error), maybe_applied: maybeApplied });
    },
  );
}
process.exit();
