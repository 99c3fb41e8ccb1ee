// A client on the program's NATS connection. tests/conformance has the tests with faults.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { wsconnect } from "@nats-io/nats-core";
import { connect as connectNats } from "@nats-io/transport-node";
import { connect } from "kvorum";
import { connect as connectBrowser } from "kvorum/browser";

const servers = process.env.TEST_URL;
// This only ends a wait that would never finish.
const PATIENCE = 120_000;

test("the connection is left as it was", async () => {
  const nc = await connectNats({ servers, inboxPrefix: "_INBOX.own", reconnectTimeWait: 10 });
  const replies = nc.subscribe("_INBOX.own.>", { callback: () => undefined });
  await assert.rejects(connect(nc, { token: "ignored" }), { kind: "bad_request" });
  const kv = await connect(nc, { timeout: PATIENCE });
  const [view, lock] = [await kv.view("/borrowed/"), await kv.lock("/borrowed-lock", { ttl: PATIENCE })];
  await nc.reconnect();
  await view.wait(await lock.put("/borrowed/a", ""));
  assert.ok(view.has("/borrowed/a") && replies.getReceived() > 0);
  await kv.close();
  assert.deepEqual(nc.protocol.subscriptions.all(), [replies]);
  assert.equal((await nc.request("kv.elect.leader", '{"name": "/borrowed-lock"}', { timeout: PATIENCE })).json().leader, undefined);
  await nc.close();
});

for (const end of ["close", "drain"]) {
  test(`the ${end} of the connection closes the client`, async () => {
    const nc = await connectNats({ servers });
    const kv = await connect(nc, { timeout: 10 * PATIENCE });
    const next = kv.watch("/quiet/").next();
    const lock = await kv.lock("/borrowed-" + end, { ttl: 10 * PATIENCE });
    await Promise.all([once(lock.signal, "abort"), nc[end]()]);
    assert.equal((await next).done, true);
    await assert.rejects(kv.get("/k"), { kind: "closed" });
    await assert.rejects(connect(nc, { timeout: 10 * PATIENCE }), { kind: "closed" });
  });
}

test("the entry point for browsers takes a connection", async () => {
  const nc = await wsconnect({ servers: process.env.TEST_WEBSOCKET });
  const kv = await connectBrowser(nc, { timeout: PATIENCE });
  assert.equal(await kv.get("/missing"), undefined);
  await kv.close();
  await nc.close();
});
