// Lists, which are read page by page as of one revision.

import { forEach } from "./clock.js";
import { type Data, MAX_KEY_BYTES, type Message, type Span, binaryKey, integer, keyField, prefixEnd, readKey, readNumber } from "./encoding.js";
import { KvorumError, hasKind } from "./errors.js";
import type { WireEntry } from "./model.js";
import { type Session, StorePin } from "./session.js";
import type { GetOptions, WirePage } from "./store.js";

export interface ScanOptions extends GetOptions {
  /** Returns only the keys that sort after this one. */
  after?: Data;
  keysOnly?: boolean;
  /** Replaces the keys with a further slash after the prefix by one entry for each of their folders. */
  folders?: boolean;
}

export interface ListOptions extends ScanOptions {
  limit?: number;
}

type CursorOptions = ListOptions & { elastic?: boolean };

// A list whose revision is compacted before its last page is read starts again, this many times at most.
const LIST_RESTARTS = 3;

/** The progress of a list. */
export class Cursor {
  readonly pin = new StorePin();
  revision: number;
  more = true;
  #after?: string;
  /** How many more keys the limit allows. */
  #left?: number;

  constructor(private readonly session: Session, private readonly span: Span, private readonly options: CursorOptions) {
    this.revision = options.revision === undefined ? 0 : integer("revision", options.revision, 1);
    this.#after = options.after === undefined ? undefined : binaryKey(options.after);
    this.#left = options.limit === undefined ? undefined : integer("limit", options.limit, 1);
  }

  get done(): boolean {
    return !this.more || this.#left === 0;
  }

  async readPage(): Promise<WireEntry[]> {
    const { span, options } = this;
    const keys = this.#after === undefined || this.#after < span.key ? span.message() : keysAfter(span.key, this.#after);
    const folders = options.folders ? true : undefined;
    const body = { ...keys, revision: this.revision, limit: this.#left, keys_only: options.keysOnly, folders };
    const reply = await this.session.requestPage("kv.range", body, { signal: options.signal, elastic: options.elastic });
    if (!this.pin.matches(reply)) throw new KvorumError("compacted", "the store was restored or set up anew while the keys were read");
    const { kvs, revision, more = false } = reply.json<WirePage>();
    this.revision ||= readNumber(revision);
    this.more = more;
    this.#after = readKey(kvs.at(-1) ?? {});
    if (this.#left !== undefined) this.#left -= kvs.length;
    return kvs;
  }
}

/** Returns the keys of a span, and the cursor with their revision and their store. */
export async function readSpan<T>(session: Session, span: Span, options: CursorOptions, parse: (kv: WireEntry) => T): Promise<[T[], Cursor]> {
  for (let restarts = 0; ; restarts++) {
    const cursor = new Cursor(session, span, options);
    const found: T[] = [];
    try {
      while (!cursor.done) await forEach(await cursor.readPage(), (kv) => found.push(parse(kv)));
      return [found, cursor];
    } catch (error) {
      if (!hasKind(error, "compacted") || options.revision !== undefined || restarts === LIST_RESTARTS) throw error;
    }
  }
}

/** Returns the range of the keys with the prefix that sort after a key. It is empty if no key is left. */
function keysAfter(prefix: string, after: string): Message {
  const start = after.length < MAX_KEY_BYTES ? after + "\0" : prefixEnd(after);
  const none = start === "\0" || !start.startsWith(prefix);
  return { ...keyField("key", none ? after : start), ...keyField("range_end", none ? after : prefixEnd(prefix)) };
}
