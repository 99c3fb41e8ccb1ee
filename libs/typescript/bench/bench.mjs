// Compares the package with nats.js, and with etcd3 on etcd. `make bench-clients` runs it.
//
// The arguments are the URL of a Kvorum node, the port of etcd on this machine, the number of rounds, and the seconds
// of one measurement. The output is rows of a Markdown table.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { performance } from "node:perf_hooks";
import { connect as connectNats, headers } from "@nats-io/transport-node";
import { Etcd3 } from "etcd3";
import { connect } from "kvorum";

const CALLERS = 64;
const VALUE = Buffer.alloc(256, "x");
const TIMEOUT = 10_000;

const [url, etcdPort, rounds, seconds] = process.argv.slice(2);

/** Repeats a call in each of the callers. Returns the calls per second, and the microseconds of CPU time per call. */
async function measure(call) {
  const start = performance.now();
  const cpu = process.cpuUsage();
  let calls = 0;
  await Promise.all(Array.from({ length: CALLERS }, async (_, number) => {
    for (; performance.now() < start + seconds * 1000; calls++) await call(number);
  }));
  const { user, system } = process.cpuUsage(cpu);
  return { rate: calls / (performance.now() - start) * 1000, cost: (user + system) / calls };
}

const median = (numbers) => numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length / 2)];
const percent = (ratio) => `${Math.round(100 * ratio)}%`;

/** The clients take turns, so that a change of the machine's speed affects all of them. Round 0 warms up. */
async function compare(clients, operation) {
  const results = new Map(clients.map(({ name }) => [name, []]));
  for (let round = 0; round <= rounds; round++) {
    for (const client of clients) {
      const result = await measure(client[operation]);
      if (round > 0) results.get(client.name).push(result);
    }
  }
  for (const { name, baseline } of clients) {
    const own = results.get(name);
    const ratios = own.map(({ rate }, round) => rate / results.get(baseline ?? name)[round].rate);
    const ratio = `${percent(median(ratios))} of ${baseline} (${percent(Math.min(...ratios))} to ${percent(Math.max(...ratios))})`;
    const rate = Math.round(median(own.map(({ rate }) => rate))).toLocaleString("en");
    const cost = Math.round(median(own.map(({ cost }) => cost)));
    process.stdout.write(`| ${operation} | ${name} | ${rate} | ${cost} | ${baseline ? ratio : ""} |\n`);
  }
}

// Without noAsyncTraces, nats.js records a stack trace for each request, which would flatter the package.
const nc = await connectNats({ servers: url, noAsyncTraces: true });
const kv = await connect(url);
const etcd = new Etcd3({ hosts: `127.0.0.1:${etcdPort}` });
const idPrefix = randomBytes(12).toString("hex");
let ids = 0;

async function barePut(number) {
  const options = { timeout: TIMEOUT, headers: headers() };
  options.headers.set("Nats-Msg-Id", idPrefix + ids++);
  const reply = await nc.request(`kv.put.bench.${number}`, VALUE, options);
  assert.ok(Number(reply.headers.get("Kv-Revision")) > 0);
}

async function bareGet(number) {
  const reply = await nc.request(`kv.get.bench.${number}`, "", { timeout: TIMEOUT });
  assert.ok(!reply.headers.has("Kv-Error"));
  return reply.data;
}

const clients = [
  { name: "nats.js", put: barePut, get: bareGet },
  {
    name: "kvorum",
    baseline: "nats.js",
    put: (number) => kv.put(`/bench/${number}`, VALUE),
    get: (number) => kv.get(`/bench/${number}`),
  },
  {
    name: "etcd3 on etcd",
    baseline: "kvorum",
    put: (number) => etcd.put(`/bench/${number}`).value(VALUE).exec(),
    get: (number) => etcd.get(`/bench/${number}`).buffer(),
  },
];
await compare(clients, "put");
await compare(clients, "get");
etcd.close();
await Promise.all([nc.close(), kv.close()]);
