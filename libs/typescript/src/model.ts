// The results of reads and watches.

import { decoder, keyText, parseDuration, readKey, readNumber, readValue } from "./encoding.js";

/** A key in a reply. */
export interface WireEntry {
  key?: string;
  key_base64?: string;
  value?: string;
  value_base64?: string;
  create_revision?: string;
  mod_revision?: string;
  version?: string;
  lease?: string;
  ttl?: string;
  time?: string;
  author?: string;
  note?: string;
  folder?: boolean;
}

export interface WireEvent {
  type: "put" | "delete";
  kv: WireEntry;
  revision: string;
  sub: string;
  expired?: boolean;
}

/** A key as of one revision. time, author and note describe its last change. */
export class Entry {
  readonly key: string;
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease?: string;
  /** The key's own time to live, in milliseconds. */
  readonly ttl?: number;
  readonly time?: Date;
  readonly author?: string;
  readonly note?: string;
  /** True in a list with folders, if key is the name of a folder. The other fields are empty then. */
  readonly folder?: boolean;

  /** @internal */
  constructor(kv: WireEntry, key = readKey(kv), value = readValue(kv)) {
    this.key = keyText(key);
    this.value = value;
    this.createRevision = readNumber(kv.create_revision);
    this.modRevision = readNumber(kv.mod_revision);
    this.version = readNumber(kv.version);
    this.lease = kv.lease;
    this.ttl = kv.ttl === undefined ? undefined : parseDuration(kv.ttl);
    this.time = kv.time === undefined ? undefined : new Date(kv.time);
    this.author = kv.author;
    this.note = kv.note;
    this.folder = kv.folder;
  }

  /** Decodes the value as UTF-8. Throws a TypeError if it is not. */
  text(): string {
    return decoder.decode(this.value);
  }

  json<T = unknown>(): T {
    return JSON.parse(this.text()) as T;
  }
}

/** A put or a delete of a key. A delete has an empty value, and is expired if a lease or a TTL caused it. */
export class WatchEvent extends Entry {
  readonly type: "put" | "delete";
  readonly expired: boolean;

  /** @internal */
  constructor(event: Pick<WireEvent, "type" | "kv" | "expired">) {
    super(event.kv);
    this.type = event.type;
    this.expired = event.expired ?? false;
  }
}

/** The events of one revision. With reset, the events are all keys that exist at that revision instead. */
export interface Change {
  readonly revision: number;
  readonly events: readonly WatchEvent[];
  readonly reset: boolean;
}

/** All entries of a view, in key order, as of one revision of the store clusterUid. */
export interface Snapshot extends Map<string, Entry> {
  readonly revision: number;
  readonly clusterUid?: string;
}

/** Entries in key order, as of one revision. more is true if a limit left out further keys. */
export interface Listing {
  readonly entries: Entry[];
  readonly revision: number;
  readonly more: boolean;
}
