// How keys, values and numbers are written on subjects and in JSON (libs/api/PROTOCOL.md).
//
// Inside the package, a key is a binary string: one character for each byte. Such strings sort like keys.

import { KvorumError } from "./errors.js";

/** A key or a value: bytes, or text that is stored as UTF-8. */
export type Data = string | Uint8Array;
export type Message = Record<string, unknown>;

export const MAX_KEY_BYTES = 4096;
const MAX_SUBJECT_BYTES = 1024;
const MAX_SUBJECT_TOKENS = 16;
const MAX_DURATION = 9e12;

const NOT_ASCII = /[^\0-\x7f]/;
const UNITS: Record<string, number> = { h: 3_600_000, m: 60_000, s: 1000, ms: 1 };

export const encoder = new TextEncoder();
export const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function toBinary(bytes: Uint8Array): string {
  let binary = "";
  for (let start = 0; start < bytes.length; start += 8192) {
    binary += String.fromCharCode(...bytes.subarray(start, start + 8192));
  }
  return binary;
}

function fromBinary(binary: string): Uint8Array {
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

function tryDecode(bytes: Uint8Array): string | undefined {
  try {
    return decoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/** Returns a copy, so that a retry sends the same bytes whatever the caller does with its array. */
export function valueBytes(value: Data): Uint8Array {
  if (value instanceof Uint8Array) return new Uint8Array(value);
  if (typeof value !== "string") throw new KvorumError("bad_request", `expected a string or bytes, not ${typeof value}`);
  if (!value.isWellFormed()) throw new KvorumError("bad_request", "the text is not valid Unicode");
  return encoder.encode(value);
}

/** Decodes a key without loss. If it is not UTF-8, each byte above 127 becomes a lone surrogate. */
export function keyText(key: string): string {
  if (!NOT_ASCII.test(key)) return key;
  return tryDecode(fromBinary(key)) ?? key.replace(/[\x80-\xff]/g, (c) => String.fromCharCode(0xdc00 + c.charCodeAt(0)));
}

/** Reverses keyText. Text that keyText cannot return is refused, so that two texts never name one key. */
export function binaryPrefix(prefix: Data): string {
  let key: string;
  if (typeof prefix === "string" && !NOT_ASCII.test(prefix)) {
    key = prefix;
  } else if (typeof prefix === "string" && !prefix.isWellFormed()) {
    key = toBinary(fromBinary(prefix));
    if (keyText(key) !== prefix) throw new KvorumError("bad_key", "the key is not valid Unicode");
  } else {
    key = toBinary(valueBytes(prefix));
  }
  if (key.length > MAX_KEY_BYTES) {
    throw new KvorumError("bad_key", `the key has ${key.length} bytes; the limit is ${MAX_KEY_BYTES}`);
  }
  return key;
}

export function binaryKey(data: Data): string {
  const key = binaryPrefix(data);
  if (key === "") throw new KvorumError("bad_key", "the key is empty");
  return key;
}

/** Returns the key as tokens of a subject, or undefined if it is too long or too deep for a subject. */
export function tokens(key: string): string | undefined {
  const escaped = key.replace(/[^!-~]|[.*>%]/g, (c) => "%" + c.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0"));
  const parts = escaped.replace(/^\//, "").split("/").map((part) => part || "%");
  if (!key.startsWith("/")) parts.unshift("~");
  else if (parts[0] === "~") parts[0] = "%7E";
  const subject = parts.join(".");
  return parts.length <= MAX_SUBJECT_TOKENS && subject.length <= MAX_SUBJECT_BYTES ? subject : undefined;
}

export function keyField(name: string, key: string): Message {
  return NOT_ASCII.test(key) ? { [name + "_base64"]: btoa(key) } : { [name]: key };
}

export function valueField(value: Data): Message {
  const bytes = valueBytes(value);
  // JSON's escapes of control characters take six bytes each.
  const text = bytes.some((byte) => byte < 9 || (byte > 13 && byte < 32)) ? undefined : tryDecode(bytes);
  return text === undefined ? { value_base64: btoa(toBinary(bytes)) } : { value: text };
}

export function readKey(kv: { key?: string; key_base64?: string }): string {
  return kv.key_base64 === undefined ? binaryPrefix(kv.key ?? "") : atob(kv.key_base64);
}

export function readValue(kv: { value?: string; value_base64?: string }): Uint8Array {
  return kv.value_base64 === undefined ? encoder.encode(kv.value) : fromBinary(atob(kv.value_base64));
}

/** Converts a 64-bit number of a reply. One that a JavaScript number would round is refused. */
export function readNumber(text: string | undefined): number {
  const number = Number(text ?? 0);
  if (!Number.isSafeInteger(number)) throw new KvorumError("too_large", `the number ${text} is above 2^53`);
  return number;
}

/** Refuses other options than the named ones. Ignoring one could turn a conditional write into an unconditional one. */
export function only<T extends object>(options: T, ...names: (keyof T & string)[]): T {
  if (typeof options !== "object" || options === null) throw new KvorumError("bad_request", "the options must be an object");
  for (const [name, value] of Object.entries(options)) {
    if ((value !== undefined || name === "ifUnchanged") && !(names as string[]).includes(name)) {
      throw new KvorumError("bad_request", `unknown option ${name}: this call takes ${names.join(", ")}`);
    }
  }
  return options;
}

/** Validates an argument that is a revision, a version or a count. */
export function integer(name: string, number: number, minimum = 0): number {
  if (Number.isSafeInteger(number) && number >= minimum) return number;
  throw new KvorumError("bad_request", `${name} must be an integer of at least ${minimum}, not ${number}`);
}

/** Validates an argument that is a duration. */
export function milliseconds(name: string, duration: number): number {
  if (typeof duration === "number" && duration >= 0 && duration <= MAX_DURATION) return duration;
  throw new KvorumError("bad_request", `${name} must be between 0 and ${MAX_DURATION} milliseconds, not ${duration}`);
}

/** Rounds up. The result is never zero, which the server would read as absent. */
export function durationText(duration: number): string {
  return `${Math.max(1, Math.ceil(duration))}ms`;
}

export function parseDuration(text: string): number {
  let total = 0;
  for (const [, number, unit] of text.matchAll(/([\d.]+)(h|ms|m|s)/g)) total += Number(number) * (UNITS[unit ?? ""] ?? 0);
  return Math.round(total);
}

/** Returns the end of the range of a prefix. One zero byte is the end of the store. */
export function prefixEnd(prefix: string): string {
  const stem = prefix.replace(/\xff+$/, "");
  return stem === "" ? "\0" : stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1);
}

/** One key, or all keys with a prefix. */
export class Span {
  constructor(readonly key: string, readonly prefix: boolean) {}

  contains(key: string): boolean {
    return this.prefix ? key.startsWith(this.key) : key === this.key;
  }

  message(): Message {
    return { ...keyField("key", this.key), prefix: this.prefix };
  }

  /** Returns text with which the subjects of all events of the span start. */
  eventSubjectStart(): string {
    const longer = this.prefix && this.key !== "" && this.key !== "/~" ? tokens(this.key + "x") : undefined;
    return "kvwatch." + (longer ?? "x").slice(0, -1);
  }

  /** Returns the subjects of the events and tails of the span, or of the closest prefix that encloses it. */
  hintSubjects(): [events: string, tails: string] {
    const subject = this.prefix ? undefined : tokens(this.key);
    if (subject !== undefined) return ["kvwatch." + subject, "kvtail.key." + subject];
    for (let end = this.key.lastIndexOf("/"); end > 0; end = this.key.lastIndexOf("/", end - 1)) {
      const parent = this.key.slice(0, end);
      if (tokens(parent + "/x") !== undefined) return [`kvwatch.${tokens(parent)}.>`, `kvtail.under.${tokens(parent)}`];
    }
    return ["kvwatch.>", "kvtail.under"];
  }
}
