// Reads and writes of keys. A key that does not fit on a subject goes into the body of a request.

import { type Data, binaryKey, integer, keyField, keyText, only, parseDuration, readNumber, tokens, valueBytes } from "./encoding.js";
import { KvorumError, hasKind } from "./errors.js";
import { Entry, type WireEntry } from "./model.js";
import type { Session } from "./session.js";
import { type CallOptions, type Lifetime, Txn, type TxnResult, type WriteOptions, lifetimeFields, revisionRead } from "./txn.js";

export interface GetOptions extends CallOptions {
  /** Reads as of an earlier revision. */
  revision?: number;
}

export interface DeleteOptions extends WriteOptions {
  /**
   * The write fails with compare_failed unless the key is as get has returned it. Unlike any other option,
   * this one counts if it is undefined: that requires a missing key.
   */
  ifUnchanged?: Entry | undefined;
  /** The same with the key's mod revision, or 0 for a missing key. If it is undefined, there is no condition. */
  ifRevision?: number;
}

export interface PutOptions extends DeleteOptions, Lifetime {}

export interface WirePage {
  kvs: WireEntry[];
  revision: string;
  more?: boolean;
}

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

export async function timeLeft(session: Session, key: Data, options: CallOptions): Promise<number | undefined> {
  try {
    const reply = await session.request("kv.lease.info", keyField("key", binaryKey(key)), only(options, "signal"));
    const { ttl, left } = reply.json<{ ttl: string; left: string }>();
    return parseDuration(ttl) === 0 ? Infinity : parseDuration(left);
  } catch (error) {
    if (hasKind(error, "not_found")) return undefined;
    throw error;
  }
}

export async function put(session: Session, key: Data, value: Data, options: PutOptions): Promise<number> {
  const { ttl, lease, note, signal } = only(options, "ifUnchanged", "ifRevision", "ttl", "lease", "note", "signal");
  const subject = tokens(binaryKey(key));
  if (subject === undefined) return (await writeInBody(txn(session).put(key, value, { ttl, lease }), key, options)).revision;
  const headers = condition(key, options);
  const lifetime = lifetimeFields(options);
  if (lifetime.ttl !== undefined) headers["Kv-Ttl"] = lifetime.ttl;
  if (lifetime.lease !== undefined) headers["Kv-Lease"] = lifetime.lease;
  const reply = await session.request("kv.put." + subject, valueBytes(value), { headers, write: true, note, signal });
  return readNumber(reply.header("Kv-Revision"));
}

export async function remove(session: Session, key: Data, options: DeleteOptions): Promise<boolean> {
  const { note, signal } = only(options, "ifUnchanged", "ifRevision", "note", "signal");
  const subject = tokens(binaryKey(key));
  if (subject === undefined) return (await writeInBody(txn(session).delete(key), key, options)).results[0] === 1;
  const reply = await session.request("kv.delete." + subject, EMPTY, { headers: condition(key, options), write: true, note, signal });
  return reply.header("Kv-Deleted") === "1";
}

/** Returns the mod revision that a write requires, or undefined if it is unconditional. */
function expectedRevision(key: Data, options: DeleteOptions): number | undefined {
  const { ifRevision } = options;
  if (!("ifUnchanged" in options)) return ifRevision === undefined ? undefined : integer("ifRevision", ifRevision);
  if (ifRevision !== undefined) throw new KvorumError("bad_request", "a write can have ifRevision or ifUnchanged, but not both");
  return revisionRead(key, options.ifUnchanged);
}

function condition(key: Data, options: DeleteOptions): Record<string, string> {
  const expected = expectedRevision(key, options);
  return expected === undefined ? {} : { "Kv-If-Revision": String(expected) };
}

/** Commits a transaction of one write, with the condition in the options. */
export async function writeInBody(write: Txn, key: Data, options: DeleteOptions): Promise<TxnResult> {
  const expected = expectedRevision(key, options);
  if (expected !== undefined) write.compare(key, "==", { modRevision: expected }).otherwise().get(key);
  const result = await write.commit({ note: options.note, signal: options.signal });
  if (result.ok) return result;
  const error = new KvorumError("compare_failed", `key ${keyText(binaryKey(key))} does not have mod revision ${expected}`);
  try {
    error.modRevision = (result.results[0] as Entry | undefined)?.modRevision ?? 0;
  } catch {
    // The key's value was too large for the reply, so its revision stays unknown.
  }
  throw error;
}
