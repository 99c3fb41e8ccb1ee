// The arguments of connect, and their validation.

import { type ConnectionOptions, type NatsConnection, credsAuthenticator, nkeyAuthenticator } from "@nats-io/nats-core";
import { type Data, milliseconds, only, valueBytes } from "./encoding.js";
import { KvorumError } from "./errors.js";

/** A credential, or a function that returns it for each new connection. The function may be asynchronous. */
export type Credential<T> = T | (() => T | Promise<T>);

export interface ConnectOptions {
  /**
   * The time limit for connecting and for each request, including retries. The default is 10,000 milliseconds, not
   * counting the time in which a request waits for data that is moving.
   */
  timeout?: number;
  user?: string;
  password?: Credential<string>;
  token?: Credential<string>;
  /** The seed of an nkey. */
  nkey?: Credential<Data>;
  /** The content of a credentials file, for a hub in operator mode. */
  creds?: Credential<Data>;
  /** Requires TLS. The fields are PEM text or paths, for Node. The files are read for each new connection. */
  tls?: { ca?: string; cert?: string; key?: string; caFile?: string; certFile?: string; keyFile?: string };
  /** The prefix under which a NATS hub offers the store. */
  subjectPrefix?: string;
  inboxPrefix?: string;
  /** The name of the connection in the server's list of clients. */
  name?: string;
  /** Is told of problems that the client keeps trying to overcome. The default is console.warn. */
  onWarning?: (message: string) => void;
  /** Returns a client although no server answers, so that a view can open from its cache file. */
  allowOffline?: boolean;
}

/** A list of URLs, URLs separated by commas, or a connection that the program has made and will close. */
export type Servers = string | readonly string[] | NatsConnection;

export interface Server {
  url: string; // It has no credentials, so messages can show it.
  nats: ConnectionOptions;
}

export interface Settings {
  servers: Server[];
  /** The program's connection, if the client makes none of its own. */
  borrowed?: NatsConnection;
  allowOffline: boolean;
  /** Returns the present credentials, unless the addresses have them. */
  login: () => Promise<ConnectionOptions>;
  timeout: number;
  /** The timeout does not count the time in which the connection is busy. */
  elastic: boolean;
  subjectPrefix: string;
  inboxPrefix: string;
  warn: (message: string) => void;
}

const MAX_PREFIX_BYTES = 64;
const RESERVED_PREFIX = /^(kv|kvat|kvwatch|kvtail|kvprogress|_INBOX|_R_)(\.|$)/;

function refuse(message: string): never {
  throw new KvorumError("bad_request", message);
}

/** A server drops a login with another type, such as a Buffer or a Promise, without saying why. */
function credential(name: string, value: unknown): string {
  return typeof value === "string" ? value : refuse(`${name} must be a string`);
}

export function randomHex(bytes: number): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(bytes)), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** These options do not describe a connection, so they also apply to one that the program has made. */
const CLIENT_OPTIONS = ["timeout", "subjectPrefix", "inboxPrefix", "onWarning", "allowOffline"] as const;

/** The program may have another copy of nats.js, so this cannot ask for the class. */
function isConnection(servers: Servers): servers is NatsConnection {
  return typeof (servers as Partial<NatsConnection> | null)?.publish === "function";
}

/** schemes are those of the transport: without TLS, and with it. */
export function parseSettings(servers: Servers, options: ConnectOptions, schemes: [string, string]): Settings {
  const borrowed = isConnection(servers) ? servers : undefined;
  if (borrowed) only(options, ...CLIENT_OPTIONS);
  else only(options, ...CLIENT_OPTIONS, "user", "password", "token", "nkey", "creds", "tls", "name");
  // The type of a connection does not show its options.
  const theirPrefix = (borrowed as { options?: ConnectionOptions } | undefined)?.options?.inboxPrefix;
  const { timeout = 10_000, subjectPrefix = "", inboxPrefix = theirPrefix || "_INBOX" } = options;
  if (milliseconds("timeout", timeout) === 0) refuse("timeout must be greater than 0");
  if (subjectPrefix.length > MAX_PREFIX_BYTES || !/^([\w-]+(\.[\w-]+)*\.?)?$/.test(subjectPrefix) || RESERVED_PREFIX.test(subjectPrefix)) {
    refuse(`invalid subject prefix "${subjectPrefix}": use up to ${MAX_PREFIX_BYTES} letters, digits, - and _, with dots between tokens`);
  }
  if (!/^[^\s.*>]+(\.[^\s.*>]+)*$/.test(inboxPrefix)) refuse(`invalid inbox prefix "${inboxPrefix}": use a subject without wildcards`);
  const login = parseLogin(options);
  return {
    servers: isConnection(servers) ? [{ url: "the program's NATS server", nats: {} }] : parseServers(servers, options, schemes, login === undefined),
    borrowed,
    allowOffline: Boolean(options.allowOffline),
    login: login ?? (() => Promise.resolve({})),
    timeout,
    elastic: options.timeout === undefined,
    subjectPrefix: subjectPrefix.replace(/([^.])$/, "$1."),
    inboxPrefix,
    warn: options.onWarning ?? ((message) => console.warn("kvorum: " + message)),
  };
}

function parseServers(servers: string | readonly string[], options: ConnectOptions, schemes: [string, string], withLogin: boolean): Server[] {
  if (typeof servers === "string" && /,[^/,]*@/.test(servers)) { // The parts of a password must not become hosts.
    refuse(`write a comma in a password as %2C, and begin an address that has credentials with ${schemes[0]}://`);
  }
  const texts = (typeof servers === "string" ? servers.split(",") : servers).map((text) => text.trim()).filter(Boolean);
  const addresses = texts.map((text, index) => parseAddress(text, index + 1, schemes));
  if (addresses.length === 0) refuse("there is no server address");
  // The servers are one cluster, so the credentials in one address are also those of addresses that have none.
  const shared = addresses.find((address) => address.login)?.login;
  const tls = options.tls ?? (addresses.some((address) => address.url.startsWith("tls:")) ? {} : undefined);
  const name = options.name ?? "kvorum-js-" + randomHex(4);
  return addresses.map(({ url, login }) => ({
    url,
    nats: { servers: url, name, ...(tls && { tls: { ...tls } }), ...(withLogin && (login ?? shared)) },
  }));
}

function parseLogin({ user, password, token, nkey, creds }: ConnectOptions): Settings["login"] | undefined {
  if ((user === undefined) !== (password === undefined)) refuse("user and password must be given together");
  if ([user, token, nkey, creds].filter((given) => given !== undefined).length > 1) {
    refuse("give only one of user, token, nkey and creds");
  }
  if (password !== undefined) return loginWith(password, (pass) => ({ user: credential("user", user), pass: credential("password", pass) }));
  if (token !== undefined) return loginWith(token, (text) => ({ token: credential("token", text) }));
  const secret = nkey ?? creds;
  return secret === undefined ? undefined : loginWith(secret, (data) => keyLogin(valueBytes(data), nkey === undefined));
}

/** A fixed credential is validated at once. */
function loginWith<T extends Data>(given: Credential<T>, parse: (value: T) => ConnectionOptions): Settings["login"] {
  if (typeof given === "function") return async () => parse(await given());
  const fixed = parse(given);
  return () => Promise.resolve(fixed);
}

function keyLogin(bytes: Uint8Array, withJwt: boolean): ConnectionOptions {
  const authenticator = withJwt ? credsAuthenticator(bytes) : nkeyAuthenticator(bytes.filter((byte) => byte > 32));
  try {
    void authenticator("nonce");
  } catch {
    refuse(withJwt ? "creds is not the content of a NATS credentials file" : "nkey is not the seed of an nkey");
  }
  return { authenticator };
}

/** No error may quote the address, which can contain a password. */
function parseAddress(text: string, number: number, schemes: string[]): { url: string; login?: ConnectionOptions } {
  try {
    const url = new URL(text.includes("://") ? text : `${schemes[0]}://${text}`);
    const path = url.pathname.replace(/^\/$/, "");
    const plain = (path === "" || (url.protocol.startsWith("ws") && !path.includes("@"))) && !url.search && !url.hash;
    if (schemes.includes(url.protocol.slice(0, -1)) && url.hostname && plain) {
      const user = decodeURIComponent(url.username);
      const login = url.password ? { user, pass: decodeURIComponent(url.password) } : user ? { token: user } : undefined;
      return { url: `${url.protocol}//${url.host}${path}`, login };
    }
  } catch {
    // The refusal below covers it.
  }
  const forms = schemes.map((scheme) => scheme + "://HOST:PORT").join(" or ");
  const hint = text.includes("@") ? "; write special characters in a user name or password as %XX" : "";
  refuse(`address ${number} is not like ${forms}${hint}`);
}
