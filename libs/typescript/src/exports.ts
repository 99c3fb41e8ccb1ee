// What the entry points for Node and for browsers both export.

/// <reference lib="esnext.disposable" preserve="true" />

export { type ErrorKind, KvorumError } from "./errors.js";
export type { Kvorum } from "./client.js";
export type { Data } from "./encoding.js";
export type { CampaignOptions, LeaseOptions, LockOptions } from "./hold.js";
export type { Leadership, Lease, Lock } from "./lock.js";
export type { Change, Entry, Listing, Snapshot, WatchEvent } from "./model.js";
export type { ConnectOptions, Credential, Servers } from "./options.js";
export type { ListOptions, ScanOptions } from "./pages.js";
export type { RegisterOptions, Registration } from "./register.js";
export type { DeleteOptions, GetOptions, PutOptions } from "./store.js";
export type { Addition, CallOptions, Comparand, Lifetime, Txn, TxnResult, WriteOptions } from "./txn.js";
export type { View, ViewOptions } from "./view.js";
export type { Watch, WatchOptions } from "./watch.js";
