// Keeps a copy of the keys below /db/ with nats.js alone. docs/use/nats.md explains the steps.

import { connect } from "@nats-io/transport-node";
import { EventEmitter, on } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { toKey, toSubject, unquote } from "./subjects.mjs";

const servers = ["nats://127.0.0.1:4222", "nats://127.0.0.1:4223", "nats://127.0.0.1:4224"];
const nc = await connect({ servers, maxReconnectAttempts: -1, ignoreAuthErrorAbort: true, pingInterval: 2000 });
const prefix = toSubject("/db");
const level = prefix.split(".").length;
const queue = new EventEmitter();
const events = on(queue, "event"); // null means that events may be lost

// Gets each state of the copy, never half of a transaction. Put your own code here.
// A Map cannot look up a Buffer, so it has each key as a subject, such as "db.primary".
function use(keys) {
  console.log([...keys].map(([subject, value]) => `${toKey(subject)} = ${value}`));
}

function field(kv, name) {
  return kv[name] ? Buffer.from(kv[name]) : Buffer.from(kv[name + "_base64"] ?? "", "base64");
}

async function list() {
  const keys = new Map();
  let request = {};
  while (true) {
    const reply = await nc.request("kv.list." + prefix, JSON.stringify(request), { timeout: 5000 });
    if (reply.headers.has("Kv-Error")) throw new Error(reply.headers.get("Nats-Service-Error"));
    const page = reply.json();
    for (const kv of page.kvs) keys.set(toSubject(field(kv, "key")), field(kv, "value"));
    if (!page.more) return [keys, reply.headers.get("Kv-Cluster-Uid"), BigInt(page.revision)];
    request = { continue: page.continue };
  }
}

// Lists the keys, and applies events until they must be listed again.
async function follow() {
  const [keys, store, listed] = await list();
  use(keys);
  while (true) {
    const [event] = (await events.next()).value;
    if (!event || event.headers.has("Kv-Error") || event.headers.get("Kv-Cluster-Uid") !== store) return;
    if (BigInt(event.headers.get("Kv-Revision")) <= listed) continue;
    const longKey = event.headers.get("Kv-Key");
    const key = longKey ? toSubject(unquote(longKey)) : event.subject.slice("kvwatch.".length);
    if (event.headers.get("Kv-Event") === "put") keys.set(key, Buffer.from(event.data));
    else keys.delete(key);
    if (!event.headers.get("Kv-Since").split(" ")[level].endsWith("+")) use(keys);
  }
}

async function noticeReconnects() {
  for await (const status of nc.status()) if (status.type === "reconnect") queue.emit("event", null);
}

noticeReconnects();
nc.subscribe(`kvwatch.${prefix}.>`, { callback: (error, event) => (error ? console.error(error) : queue.emit("event", event)) });
while (true) {
  try {
    await follow();
  } catch (error) {
    console.error(error.message);
    await sleep(1000);
  }
}
