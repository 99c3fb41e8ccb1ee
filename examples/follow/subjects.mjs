// Converts between keys and their form in a subject, such as /hosts/example.com and hosts.example%2Ecom.

export function toSubject(key) { // a string or a Buffer
  const percent = (byte) => "%" + byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0");
  const escaped = Buffer.from(key).toString("latin1").replace(/[^!-~]|[.*>%]/g, percent);
  const tokens = escaped.replace(/^\//, "").split("/").map((segment) => segment || "%");
  if (!escaped.startsWith("/")) tokens.unshift("~");
  else if (tokens[0] === "~") tokens[0] = "%7E";
  return tokens.join(".");
}

export function toKey(subject) {
  const path = subject.split(".").map((token) => (token === "%" ? "" : token)).join("/");
  return unquote(path.startsWith("~/") ? path.slice(2) : "/" + path);
}

export function unquote(text) {
  return Buffer.from(text.replace(/%(..)/g, (_, hex) => String.fromCharCode(parseInt(hex, 16))), "latin1");
}
