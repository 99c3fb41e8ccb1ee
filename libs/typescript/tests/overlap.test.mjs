// Attempts and renewals that are open at the same time, and are answered in any order.

import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { describe, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { KvorumError } from "kvorum";
import { Hold } from "./node_modules/kvorum/dist/hold.js";
import { Link } from "./node_modules/kvorum/dist/link.js";
import { Sender } from "./node_modules/kvorum/dist/sender.js";

const PATIENCE = 120_000;
const results = { headers: [], data: Buffer.from('"results"') };
const omitted = { headers: [["Kv-Duplicate", ["true"]], ["Kv-Omitted", ["true"]]], data: Buffer.from('"omitted"') };
const refusal = { headers: [["Kv-Error", ["no_space"]]], data: Buffer.from("{}") };

describe("a repeat without results overtakes the first reply", { concurrency: true, timeout: PATIENCE }, () => {
  for (const [name, late, expected] of [["results", results, "results"], ["refusal", refusal, "omitted"], ["lost", undefined, "omitted"]]) {
    test(name, async (t) => {
      const attempts = [];
      let deliver;
      const nats = {
        isClosed: () => false,
        closed: () => new Promise(() => undefined),
        close: () => undefined,
        status: () => [],
        flush: () => Promise.resolve(),
        subscribe: (_, { callback }) => (deliver = callback),
        async publish(subject, body, { reply }) {
          if (attempts.push(reply) === 1) return;
          await setImmediate();
          deliver(null, { ...omitted, subject: reply });
          await setImmediate();
          if (late) deliver(null, { ...late, subject: attempts[0] });
        },
      };
      const settings = { servers: [{}], login: () => Promise.resolve({}), subjectPrefix: "", timeout: 2 * PATIENCE };
      const sender = new Sender(settings, () => ({ nats, received: () => 0 }));
      t.after(() => sender.close());
      assert.equal((await sender.request("kv.txn", {}, { write: true })).json(), expected);
      assert.equal(attempts.length, 2);
    });
  }
});

test("a late pong overtakes the next login", { timeout: PATIENCE }, async (t) => {
  const events = new EventEmitter();
  const [first, second] = ["first", "second"].map((name) => ({
    isClosed: () => false,
    closed: () => new Promise(() => undefined),
    close: () => events.emit("closed", name),
    status: () => [],
    flush: () => once(events, "pong"),
    subscribe: () => undefined,
  }));
  async function dial() {
    if (!events.emit("pong")) return { nats: first, received: () => 0 };
    await setImmediate();
    return { nats: second, received: () => 0 };
  }
  const link = new Link({ servers: [{}], login: () => Promise.resolve({}) }, dial, () => undefined);
  t.after(() => link.close());
  assert.deepEqual(await once(events, "closed"), ["second"]);
  assert.equal(link.connection.nats, first);
});

test("the first connection passes over a silent server, and logs in at one server at a time", { timeout: PATIENCE }, async (t) => {
  const nats = { isClosed: () => false, closed: () => new Promise(() => undefined), close: () => undefined, status: () => [], flush: () => Promise.resolve(), subscribe: () => undefined };
  const third = Promise.withResolvers();
  const signals = [];
  const logins = [];
  async function dial({ authenticator }, _, signal) {
    const number = signals.push(signal);
    if (number === 1) await new Promise(() => undefined);
    if (number === 2) await third.promise;
    else third.resolve();
    await authenticator.at(-1)();
    logins.push(`${number} begins`);
    await setImmediate();
    logins.push(`${number} ends`);
    if (number === 3) throw new Error("authorization violation");
    return { nats, received: () => 0 };
  }
  const link = new Link({ servers: [{}, {}, {}], login: () => Promise.resolve({}) }, dial, () => undefined);
  t.after(() => link.close());
  await link.settled.wait(Infinity);
  assert.equal(link.connection.nats, nats);
  assert.deepEqual(logins, ["3 begins", "3 ends", "2 begins", "2 ends"]);
  assert.ok(signals[0].aborted);
});

test("a renewal overtakes unanswered ones", { timeout: PATIENCE }, async (t) => {
  const ttl = 3_600_000;
  const { now } = Date;
  let skipped = 0; // The package's clock follows forward jumps of the wall clock.
  t.mock.method(Date, "now", () => now() + skipped);
  const renewed = { header: () => undefined, json: () => ({ leases: [{}] }) };
  const renewals = new EventEmitter();
  const spare = { request: () => new Promise((resolve, reject) => renewals.emit("started", { resolve, reject })) };
  const hold = new Hold({ adopt: () => undefined, request: () => renewed, spare }, ttl);
  t.after(() => hold.end("the test has ended"));
  async function nextRenewal() {
    skipped += ttl / 3;
    return (await once(renewals, "started", { signal: hold.signal }))[0];
  }

  await hold.grant();
  const [first, second] = [await nextRenewal(), await nextRenewal()];
  second.resolve(renewed);
  first.resolve(renewed);
  const [third, fourth] = [await nextRenewal(), await nextRenewal()];
  fourth.resolve(renewed);
  third.reject(new KvorumError("timeout", "no reply"));
  const fifth = await nextRenewal();
  assert.equal(hold.problem(), undefined);
  fifth.reject(new KvorumError("login_failed", "refused"));
  await once(hold.signal, "abort");
  assert.match(hold.problem().message, /renewing it failed: refused/);
});
