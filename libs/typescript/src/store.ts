// Reads and writes of keys. A key that does not fit on a subject goes into the body of a request.

import {
  type Data, MAX_KEY_BYTES, type Message, Span, binaryKey, integer, keyField, keyText, only, prefixEnd, readKey, readNumber,
  tokens, valueBytes,
} from "./encoding.js";
import { KvorumError, hasKind } from "./errors.js";
import { Entry, type WireEntry } from "./model.js";
import { SLOW_PATIENCE, type Session, StorePin } from "./session.js";
import { type CallOptions, type Lifetime, Txn, type TxnResult, type WriteOptions, lifetimeFields } from "./txn.js";

export interface GetOptions extends CallOptions {
  /** Reads as of an earlier revision. */
  revision?: number;
}

export interface ListOptions extends GetOptions {
  /** Returns only the keys that sort after this one. */
  after?: Data;
  limit?: number;
  keysOnly?: boolean;
}

export interface DeleteOptions extends WriteOptions {
  /** The write fails with compare_failed unless this is the key's mod revision, or 0 for a missing key. */
  ifRevision?: number;
}

export interface PutOptions extends DeleteOptions, Lifetime {}

export interface WirePage {
  kvs: WireEntry[];
  revision: string;
  more?: boolean;
}

// A list whose revision is compacted before its last page is read starts again, this many times at most.
const LIST_RESTARTS = 3;
const EMPTY = new Uint8Array();

export function txn(session: Session): Txn {
  return new Txn(async (body, options) => (await session.request("kv.txn", { ...body }, options)).json());
}

export async function get(session: Session, data: Data, options: GetOptions): Promise<Entry | undefined> {
  const { revision, signal } = only(options, "revision", "signal");
  const key = binaryKey(data);
  const subject = tokens(key);
  const headers: Record<string, string> = revision === undefined ? {} : { "Kv-Revision": String(integer("revision", revision, 1)) };
  if (subject === undefined) {
    const [found] = (await session.request("kv.range", keyField("key", key), { headers, signal })).json<WirePage>().kvs;
    return found && new Entry(found);
  }
  try {
    const reply = await session.request("kv.get." + subject, EMPTY, { headers, signal });
    const text = (name: string) => reply.header(name) && decodeURIComponent(reply.header(name) ?? "");
    const kv = {
      create_revision: reply.header("Kv-Create-Revision"),
      mod_revision: reply.header("Kv-Mod-Revision"),
      version: reply.header("Kv-Version"),
      lease: reply.header("Kv-Lease"),
      ttl: reply.header("Kv-Ttl"),
      time: reply.header("Kv-Time"),
      author: text("Kv-Author"),
      note: text("Kv-Note"),
    };
    return new Entry(kv, key, new Uint8Array(reply.message.data)); // The copy does not pin the connection's buffer.
  } catch (error) {
    if (hasKind(error, "not_found")) return undefined;
    throw error;
  }
}

export async function put(session: Session, key: Data, value: Data, options: PutOptions): Promise<number> {
  const { ttl, lease, note, signal } = only(options, "ifRevision", "ttl", "lease", "note", "signal");
  const subject = tokens(binaryKey(key));
  if (subject === undefined) return (await writeInBody(txn(session).put(key, value, { ttl, lease }), key, options)).revision;
  const headers = condition(options);
  const lifetime = lifetimeFields(options);
  if (lifetime.ttl !== undefined) headers["Kv-Ttl"] = lifetime.ttl;
  if (lifetime.lease !== undefined) headers["Kv-Lease"] = lifetime.lease;
  const reply = await session.request("kv.put." + subject, valueBytes(value), { headers, write: true, note, signal });
  return readNumber(reply.header("Kv-Revision"));
}

export async function remove(session: Session, key: Data, options: DeleteOptions): Promise<boolean> {
  const { note, signal } = only(options, "ifRevision", "note", "signal");
  const subject = tokens(binaryKey(key));
  if (subject === undefined) return (await writeInBody(txn(session).delete(key), key, options)).results[0] === 1;
  const reply = await session.request("kv.delete." + subject, EMPTY, { headers: condition(options), write: true, note, signal });
  return reply.header("Kv-Deleted") === "1";
}

function condition({ ifRevision }: DeleteOptions): Record<string, string> {
  return ifRevision === undefined ? {} : { "Kv-If-Revision": String(integer("ifRevision", ifRevision)) };
}

async function writeInBody(write: Txn, key: Data, options: DeleteOptions): Promise<TxnResult> {
  if (options.ifRevision !== undefined) write.compare(key, "==", { modRevision: options.ifRevision }).otherwise().get(key);
  const result = await write.commit({ note: options.note, signal: options.signal });
  if (result.ok) return result;
  const error = new KvorumError("compare_failed", `key ${keyText(binaryKey(key))} does not have mod revision ${options.ifRevision}`);
  try {
    error.modRevision = (result.results[0] as Entry | undefined)?.modRevision ?? 0;
  } catch {
    // The key's value was too large for the reply, so its revision stays unknown.
  }
  throw error;
}

/** Returns the keys of a span as of one revision, and their store. */
export async function readSpan(session: Session, span: Span, options: ListOptions): Promise<WirePage & { pin: StorePin }> {
  for (let restarts = 0; ; restarts++) {
    try {
      return await readPages(session, span, options);
    } catch (error) {
      if (!hasKind(error, "compacted") || options.revision !== undefined || restarts === LIST_RESTARTS) throw error;
    }
  }
}

async function readPages(session: Session, span: Span, options: ListOptions): Promise<WirePage & { pin: StorePin }> {
  const pin = new StorePin();
  const kvs: WireEntry[] = [];
  const limit = options.limit === undefined ? 0 : integer("limit", options.limit, 1);
  let revision = options.revision === undefined ? undefined : String(integer("revision", options.revision, 1));
  let after = options.after === undefined ? undefined : binaryKey(options.after);
  for (;;) {
    const keys = after === undefined || after < span.key ? span.message() : keysAfter(span.key, after);
    const body = { ...keys, revision, limit: limit && limit - kvs.length, keys_only: options.keysOnly };
    const reply = await session.request("kv.range", body, { patience: SLOW_PATIENCE, signal: options.signal });
    if (!pin.matches(reply)) throw new KvorumError("compacted", "the store was restored while the keys were read");
    const page = reply.json<WirePage>();
    for (const kv of page.kvs) kvs.push(kv);
    revision ??= page.revision;
    if (!page.more || kvs.length === limit) return { kvs, revision, more: page.more, pin };
    after = readKey(kvs.at(-1) ?? {});
  }
}

/** Returns the range of the keys with the prefix that sort after a key. It is empty if no key is left. */
function keysAfter(prefix: string, after: string): Message {
  const start = after.length < MAX_KEY_BYTES ? after + "\0" : prefixEnd(after);
  const none = start === "\0" || !start.startsWith(prefix);
  return { ...keyField("key", none ? after : start), ...keyField("range_end", none ? after : prefixEnd(prefix)) };
}
