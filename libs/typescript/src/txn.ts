// Transactions. Each method validates its arguments at once.

import {
  type Data, type Message, binaryKey, durationText, integer, keyField, milliseconds, only, readNumber, valueField,
} from "./encoding.js";
import { KvorumError } from "./errors.js";
import { Entry, type WireEntry } from "./model.js";

export interface CallOptions {
  /** Aborting it rejects the call with its reason. A write may have been applied then. */
  signal?: AbortSignal;
}

export interface WriteOptions extends CallOptions {
  /** It is stored with the revision. */
  note?: string;
}

/** When a key expires. A put without either field makes the key permanent. */
export interface Lifetime {
  /** In milliseconds after the put. */
  ttl?: number;
  /** A Lease, or its id. */
  lease?: { readonly id: string } | string;
}

/**
 * The key of an addition expires when it would have without it: ttl applies only to a key with no TTL or lease.
 * Before cluster version 11, each addition starts the ttl again.
 */
export interface Addition extends Lifetime {
  /** Starts ttl again, also if the key has one. */
  renew?: boolean;
  /** The lowest sum for a negative amount, and the highest for a positive one. Crossing it fails with compare_failed. */
  bound?: number;
}

/** Exactly one property of a key. */
export type Comparand =
  | { value: Data } | { version: number } | { createRevision: number } | { modRevision: number }
  | { lease: { readonly id: string } | string };

export interface WireTxn {
  if: Message[];
  then: Message[];
  else: Message[];
}

export interface WireTxnResult {
  succeeded: boolean;
  revision: string;
  results_omitted?: boolean;
  results?: {
    get?: { kvs?: WireEntry[]; more?: boolean };
    put?: { kv?: { value?: string } };
    delete?: { deleted: string };
    txn?: WireTxnResult;
  }[];
}

export type Commit = (txn: WireTxn, options: WriteOptions & { write: boolean }) => Promise<WireTxnResult>;

const OPERATORS = new Map([["==", "="], ["!=", "!="], ["<", "<"], [">", ">"]]);
const NUMBERS = new Map([["version", "version"], ["createRevision", "create_revision"], ["modRevision", "mod_revision"]]);

function leaseId(lease: { readonly id: string } | string): string {
  const id = typeof lease === "string" ? lease : lease?.id;
  if (!/^[0-9a-f]{16}$/.test(id)) throw new KvorumError("bad_request", "lease must be a Lease, or its id of 16 hex digits");
  return id;
}

/** Returns the fields of a put that say when the key expires. */
export function lifetimeFields({ ttl, lease }: Lifetime): { ttl?: string; lease?: string } {
  if (ttl !== undefined && lease !== undefined) throw new KvorumError("bad_request", "a key can have a ttl or a lease, but not both");
  if (ttl !== undefined) return { ttl: durationText(milliseconds("ttl", ttl)) };
  return lease === undefined ? {} : { lease: leaseId(lease) };
}

/** Returns the mod revision that a get of the key has found, which is 0 for a missing key. */
export function revisionRead(key: Data, entry: Entry | undefined): number {
  if (entry === undefined) return 0;
  if (entry?.key === undefined || binaryKey(entry.key) !== binaryKey(key)) {
    throw new KvorumError("bad_request", "the condition takes what get has returned for the same key: its entry, or undefined");
  }
  return integer("modRevision", entry.modRevision);
}

/** Parses the sum of an addition, which has taken effect even if a number cannot hold the sum. */
function readSum(text: string): number {
  if (Number.isSafeInteger(Number(text))) return Number(text);
  const error = new KvorumError("too_large", `the amount was added, but the sum ${text} is beyond 2^53: read the key with BigInt`);
  error.maybeApplied = true;
  throw error;
}

export class TxnResult {
  /** All conditions held. */
  readonly ok: boolean;
  /** The store's revision afterwards. */
  readonly revision: number;
  readonly #reply: WireTxnResult;

  /** @internal */
  constructor(reply: WireTxnResult) {
    this.ok = reply.succeeded;
    this.revision = readNumber(reply.revision);
    this.#reply = reply;
  }

  /**
   * One result for each operation that ran: the entry or undefined for a get, the number of keys for a delete,
   * the sum for an addition, and undefined for a put. Throws too_large if the server could not send them.
   */
  get results(): (Entry | number | undefined)[] {
    const { results = [], results_omitted: omitted } = this.#reply;
    if (omitted || results.some((result) => result.get?.more)) {
      const error = new KvorumError("too_large", "the transaction ran, but its results were too large to send: read the keys");
      error.maybeApplied = true;
      throw error;
    }
    return results.map((result) => {
      const sum = result.put?.kv?.value;
      if (sum) return readSum(sum);
      const found = result.get?.kvs?.[0];
      return result.delete ? readNumber(result.delete.deleted) : found && new Entry(found);
    });
  }
}

/** A transaction that is being built. Its operations run atomically if all its conditions hold. */
export class Txn {
  readonly #txn: WireTxn = { if: [], then: [], else: [] };
  #branch = this.#txn.then;
  readonly #commit: Commit;

  /** @internal */
  constructor(commit: Commit) {
    this.#commit = commit;
  }

  /** Adds a condition. The numbers of a missing key are 0, and a comparison of its value never holds. */
  compare(key: Data, op: "==" | "!=" | "<" | ">", comparand: Comparand): this {
    const [name = "", ...others] = Object.keys(comparand);
    const number = NUMBERS.get(name);
    let target: Message | undefined;
    if ("value" in comparand) target = valueField(comparand.value);
    else if ("lease" in comparand) target = { lease: leaseId(comparand.lease) };
    else if (number !== undefined) target = { [number]: integer(name, Object.values(comparand)[0] as number) };
    if (target === undefined || others.length > 0 || !OPERATORS.has(op)) {
      throw new KvorumError("bad_request", "compare takes ==, !=, < or >, and one of value, version, createRevision, modRevision and lease");
    }
    this.#txn.if.push({ ...keyField("key", binaryKey(key)), op: OPERATORS.get(op), ...target });
    return this;
  }

  exists(key: Data): this {
    return this.compare(key, ">", { version: 0 });
  }

  missing(key: Data): this {
    return this.compare(key, "==", { version: 0 });
  }

  /** Requires that the key was neither written nor deleted since the entry was read. */
  unchanged(entry: Entry): this;
  /** With the key, the entry may be undefined, which requires that the key does not exist. */
  unchanged(entry: Entry | undefined, key: Data): this;
  unchanged(entry: Entry | undefined, key: Data | undefined = entry?.key): this {
    if (key === undefined) throw new KvorumError("bad_request", "unchanged takes an entry; pass the key too if it may be missing");
    return this.compare(key, "==", { modRevision: revisionRead(key, entry) });
  }

  /** Requires that the lock or election is held with this fencing token, by any process. */
  held(name: Data, fence: number): this {
    this.#txn.if.push({ ...keyField("lock", binaryKey(name)), fence: integer("fence", fence, 1) });
    return this;
  }

  get(key: Data): this {
    this.#branch.push({ get: keyField("key", binaryKey(key)) });
    return this;
  }

  put(key: Data, value: Data, lifetime: Lifetime = {}): this {
    only(lifetime, "ttl", "lease");
    this.#branch.push({ put: { ...keyField("key", binaryKey(key)), ...valueField(value), ...lifetimeFields(lifetime) } });
    return this;
  }

  /** Adds to a counter, like the client's add. Crossing the bound fails the whole transaction. */
  add(key: Data, amount = 1, options: Addition = {}): this {
    const { bound, renew } = only(options, "bound", "ttl", "renew", "lease");
    const numbers: Message = { add: integer("amount", amount, Number.MIN_SAFE_INTEGER) };
    if (bound !== undefined) numbers.bound = integer("bound", bound, Number.MIN_SAFE_INTEGER);
    const expiry = lifetimeFields(options);
    if (renew === true) {
      if (expiry.ttl === undefined) throw new KvorumError("bad_request", "renew needs a ttl");
      numbers.own_ttl = expiry.ttl;
    }
    this.#branch.push({ put: { ...keyField("key", binaryKey(key)), ...numbers, ...expiry } });
    return this;
  }

  delete(key: Data): this {
    this.#branch.push({ delete: keyField("key", binaryKey(key)) });
    return this;
  }

  /** Deletes all keys that start with a prefix, which must not be empty. */
  deletePrefix(prefix: Data): this {
    this.#branch.push({ delete: { ...keyField("key", binaryKey(prefix)), prefix: true } });
    return this;
  }

  /** The operations that follow run if a condition does not hold. */
  otherwise(): this {
    this.#branch = this.#txn.else;
    return this;
  }

  async commit(options: WriteOptions = {}): Promise<TxnResult> {
    const { note, signal } = only(options, "note", "signal");
    const write = [...this.#txn.then, ...this.#txn.else].some((operation) => !("get" in operation));
    return new TxnResult(await this.#commit(this.#txn, { write, note, signal }));
  }
}
