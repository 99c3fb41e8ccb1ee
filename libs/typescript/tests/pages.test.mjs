// The size of pages, and the time that parsing them takes from the renewals of leases.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers";
import { KvorumError, connect } from "kvorum";
import { Session, StorePin } from "./node_modules/kvorum/dist/session.js";

async function answeredBy(t, request) {
  const kv = await connect(process.env.TEST_URL, { timeout: 120_000 });
  t.after(() => kv.close());
  t.mock.method(Session.prototype, "request", request);
  return kv;
}

test("pages shrink after a timeout on a busy line", async (t) => {
  const sizes = [];
  const kv = await answeredBy(t, function (subject, body) {
    this.link.monitor.busyTime += sizes.length; // The line is idle during the first call.
    sizes.push(body.max_bytes >> 10);
    return Promise.reject(new KvorumError("timeout", `no reply to ${subject}`));
  });
  for (let calls = 0; calls < 5; calls++) await assert.rejects(kv.list("/"), { kind: "timeout" });
  assert.deepEqual(sizes, [512, 512, 128, 32, 32]);
});

test("parsing a list lets the timers of renewals run", async (t) => {
  const keys = 30_000;
  const parsed = new Set(); // Since a timer has last run.
  let most = 0;
  const kvs = Array.from({ length: keys }, (_, index) => ({
    get key() {
      if (parsed.size === 0) setTimeout(() => parsed.clear());
      most = Math.max(most, parsed.add(index).size);
      return `/${index}`;
    },
  }));
  const kv = await answeredBy(t, () => Promise.resolve({ message: { data: [] }, header: () => undefined, json: () => ({ revision: "1", kvs }) }));
  await kv.list("/");
  assert.ok(most > 1 && most <= keys / 3, `${most} keys were parsed in a row`);
});

test("the first page of a watch waits for a fan-out to know its store", async (t) => {
  const kv = await connect(process.env.TEST_URL, { timeout: 120_000 });
  t.after(() => kv.close());
  const matches = t.mock.method(StorePin.prototype, "matches");
  // The first reply is the node's, and the second the fan-out's.
  matches.mock.mockImplementationOnce(() => {
    throw new KvorumError("unavailable", "the server does not know its store yet");
  }, 1);
  await kv.watch("/new/").ready;
  assert.ok(matches.mock.callCount() > 2);
});
