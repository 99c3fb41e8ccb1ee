// The subscriptions of watches.

import assert from "node:assert/strict";
import { test } from "node:test";
import { headers } from "@nats-io/nats-core";
import { Hints } from "./node_modules/kvorum/dist/hints.js";

test("messages of JetStream are no hints", async () => {
  const callbacks = [];
  const connection = { roundTrip: 0, nats: { subscribe: (_, { callback }) => void callbacks.push(callback) } };
  const sender = { link: { connection, onConnect: new Set() }, settings: { subjectPrefix: "" }, request: () => Promise.reject(new Error()) };
  const span = { hintSubjects: () => ["kvwatch.a", "kvtail.key.a"], eventSubjectStart: () => "kvwatch.a" };
  const hints = [];
  await new Promise((onSubscribed) => new Hints(sender).listen(span, { onSubscribed, onHint: ({ data }) => hints.push(data) }));
  const stored = headers();
  stored.set("Nats-Stream", "s");
  for (const callback of callbacks) {
    callback(null, { subject: "kvwatch.a", data: "stream", headers: stored });
    callback(null, { subject: "kvwatch.a", data: "consumer", headers: headers(), reply: "$JS.ACK.s" });
    callback(null, { subject: "kvwatch.a", data: "real", headers: headers(), reply: "" });
  }
  assert.deepEqual(hints, ["real", "real"]);
});
