// Stock connections of nats.js that write without ids or retries. See ../restart_test.go.

import { createRequire } from "node:module";

const { connect, headers } = createRequire(process.env.KVORUM_TEST_NPM_PROJECT + "/")("@nats-io/transport-node");
const [servers, ...subjects] = process.argv.slice(2);
const secure = process.env.TEST_CA ? { tls: { caFile: process.env.TEST_CA }, user: "app", pass: "app" } : {};
let stopped = false;
process.stdin.on("end", () => (stopped = true)).resume();

async function write(nc, subject) {
  const count = { subject, sent: 0, failed: 0, errors: [] };
  const options = { timeout: 20_000 };
  if (subject.startsWith("kv.")) (options.headers = headers()).set("Kv-Add", "1");
  while (!stopped) {
    count.sent++;
    const reply = await nc.request(subject, "", options).catch((error) => void count.errors.push(String(error)));
    if (!reply || reply.headers?.has("Kv-Error") || reply.string().includes('"error"')) count.failed++;
  }
  await nc.close();
  return count;
}

const connections = [];
while (connections.length < subjects.length) connections.push(await connect({ servers: servers.split(","), ...secure }));
process.stdout.write("{}\n");
const counts = await Promise.all(connections.map((nc, i) => write(nc, subjects[i])));
process.stdout.write(JSON.stringify(counts) + "\n");
