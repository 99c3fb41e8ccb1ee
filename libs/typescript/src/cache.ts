// The cache file of a view, for Node. The other clients have the same format (libs/api/WATCHING.md).

import { open, readFile, rename, rm } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { forEach, now } from "./clock.js";
import { type Message, type Span, binaryPrefix, durationText, keyField, keyText, prefixEnd, readKey, readNumber, valueField } from "./encoding.js";
import { KvorumError, messageOf } from "./errors.js";
import type { Cached } from "./follow.js";
import { type Entry, WatchEvent, type WireEntry } from "./model.js";
import { randomHex } from "./options.js";
import type { Cache } from "./view.js";

const FORMAT = 1;

interface Content {
  format: number;
  key_base64: string;
  range_end_base64: string;
  cluster_uid: string;
  confirmed: string;
  snapshot: { kvs: WireEntry[]; count: string; revision: string };
}

export class CacheFile implements Cache {
  readonly #path: string;
  readonly #bounds: Pick<Content, "key_base64" | "range_end_base64">;

  constructor(path: string, private readonly span: Span) {
    if (typeof path !== "string") throw new KvorumError("bad_request", "cacheFile must be a string");
    this.#path = resolve(path);
    this.#bounds = { key_base64: btoa(span.key || "\0"), range_end_base64: btoa(prefixEnd(span.key)) };
  }

  async load(): Promise<Cached | undefined> {
    let text: string;
    try {
      text = await readFile(this.#path, "utf8");
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw this.#error(`cannot be read: ${messageOf(cause)}`, cause);
    }
    let problem: string;
    try {
      const content = JSON.parse(text) as Content;
      if (content.format !== FORMAT) throw new Error("unknown format");
      const { key_base64, range_end_base64 } = this.#bounds;
      if (content.key_base64 === key_base64 && content.range_end_base64 === range_end_base64) return await this.#parse(content);
      problem = `has other keys, which begin at ${JSON.stringify(keyText(atob(content.key_base64)).slice(0, 100))}`;
    } catch {
      problem = "is damaged, or is not a cache file";
    }
    throw this.#error(`${problem}: delete it, or name another file`);
  }

  async #parse({ snapshot, confirmed, cluster_uid }: Content): Promise<Cached> {
    const events: WatchEvent[] = [];
    const inside = new Set<string>();
    await forEach(snapshot.kvs, (kv) => {
      events.push(new WatchEvent({ type: "put", kv }));
      if (this.span.contains(readKey(kv))) inside.add(readKey(kv));
    });
    const age = Math.max(Date.now() - Date.parse(confirmed), 0);
    if (events.length !== inside.size || events.length !== Number(snapshot.count) || Number.isNaN(age)) throw new Error("incomplete");
    return { events, revision: readNumber(snapshot.revision), clusterUid: cluster_uid || undefined, currentAt: now() - age };
  }

  async save({ events, revision, clusterUid = "", currentAt }: Cached<Entry>): Promise<void> {
    const confirmed = new Date(Date.now() - (now() - currentAt)).toISOString();
    const kvs: Message[] = [];
    await forEach(events, (entry) => kvs.push(messageOfEntry(entry)));
    const snapshot = { kvs, count: String(kvs.length), revision: String(revision) };
    try {
      await replace(this.#path, JSON.stringify({ format: FORMAT, ...this.#bounds, cluster_uid: clusterUid, confirmed, snapshot }));
    } catch (cause) {
      throw this.#error(`cannot be written: ${messageOf(cause)}`, cause);
    }
  }

  #error(problem: string, cause?: unknown): KvorumError {
    return new KvorumError("bad_request", `the cache file ${JSON.stringify(this.#path)} ${problem}`, { cause });
  }
}

/** Reverses the constructor of Entry. */
function messageOfEntry(entry: Entry): Message {
  return {
    ...keyField("key", binaryPrefix(entry.key)),
    ...valueField(entry.value),
    create_revision: String(entry.createRevision),
    mod_revision: String(entry.modRevision),
    version: String(entry.version),
    lease: entry.lease,
    ttl: entry.ttl === undefined ? undefined : durationText(entry.ttl),
    time: entry.time,
    author: entry.author,
    note: entry.note,
  };
}

/** Replaces a file atomically, also if several processes write it. The new file has mode 600. */
async function replace(path: string, text: string): Promise<void> {
  const temporary = join(dirname(path), ".kvorum-" + randomHex(8));
  const file = await open(temporary, "wx", 0o600);
  try {
    await file.writeFile(text).then(() => file.sync()).finally(() => file.close());
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
}
