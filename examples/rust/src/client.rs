//! Keys, and requests that are repeated until they are answered.

use std::time::Duration;

use async_nats::{ConnectErrorKind, ConnectOptions, HeaderMap, Message, Request, RequestErrorKind};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout_at};

use crate::{Error, Result};

/// An unanswered request is sent again after this time, which doubles up to the maximum.
const FIRST_ATTEMPT: Duration = Duration::from_millis(500);
const MAX_ATTEMPT: Duration = Duration::from_secs(5);
pub(crate) const FIRST_BACKOFF: Duration = Duration::from_millis(50);
const MAX_BACKOFF: Duration = Duration::from_secs(1);
const RECONNECT_WAIT: Duration = Duration::from_millis(250);
const MAX_SUBJECT_KEY_BYTES: usize = 1024;

/// A connection to Kvorum. Its clones use the same connection.
#[derive(Clone)]
pub struct Kvorum {
    pub(crate) nats: async_nats::Client,
    pub(crate) timeout: Duration,
}

impl Kvorum {
    /// Connects to one of the nodes, whose URLs are separated by commas. The options have any login or TLS settings.
    /// The timeout is that of each call, including this one.
    pub async fn connect(servers: &str, options: ConnectOptions, timeout: Duration) -> Result<Self> {
        // Frequent pings make the client leave a hung node before its locks expire.
        let options = options
            .ping_interval(Duration::from_secs(1))
            .connection_timeout(Duration::from_secs(2))
            .reconnect_delay_callback(|attempt| if attempt > 1 { RECONNECT_WAIT } else { Duration::ZERO });
        let urls: Vec<&str> = servers.split(',').collect();
        let deadline = Instant::now() + timeout;
        loop {
            let error = match options.clone().connect(&urls[..]).await {
                Ok(nats) => return Ok(Self { nats, timeout }),
                Err(error) => error,
            };
            match error.kind() {
                ConnectErrorKind::AuthorizationViolation => return Err(Error::new("login_failed", error)),
                ConnectErrorKind::Io | ConnectErrorKind::TimedOut if Instant::now() < deadline => {}
                _ => return Err(Error::new("unavailable", error)),
            }
            sleep(RECONNECT_WAIT).await;
        }
    }

    /// Reads a key. The result reflects every write that was acknowledged before the call.
    pub async fn get(&self, key: &str) -> Result<Option<Entry>> {
        let subject = format!("kv.get.{}", tokens(key)?);
        match self.request(&subject, HeaderMap::new(), b"").await {
            Ok(reply) => Ok(Some(Entry {
                key: key.into(),
                value: reply.0.payload.to_vec(),
                create_revision: parse(reply.header("Kv-Create-Revision"))?,
                mod_revision: parse(reply.header("Kv-Mod-Revision"))?,
                version: parse(reply.header("Kv-Version"))?,
            })),
            Err(e) if e.kind == "not_found" => Ok(None),
            Err(e) => Err(e),
        }
    }

    /// Writes a key, and returns its new mod revision.
    pub async fn put(&self, key: &str, value: &[u8]) -> Result<u64> {
        self.put_with(key, value, self.write_headers()).await
    }

    /// Writes a key if it has this mod revision, or for 0 if it does not exist. Otherwise it fails with
    /// `compare_failed`.
    pub async fn put_if(&self, key: &str, value: &[u8], mod_revision: u64) -> Result<u64> {
        let mut headers = self.write_headers();
        headers.insert("Kv-If-Revision", mod_revision.to_string());
        self.put_with(key, value, headers).await
    }

    async fn put_with(&self, key: &str, value: &[u8], headers: HeaderMap) -> Result<u64> {
        let subject = format!("kv.put.{}", tokens(key)?);
        parse(self.request(&subject, headers, value).await?.header("Kv-Revision"))
    }

    /// Deletes a key, and reports whether it existed.
    pub async fn delete(&self, key: &str) -> Result<bool> {
        let subject = format!("kv.delete.{}", tokens(key)?);
        let reply = self.request(&subject, self.write_headers(), b"").await?;
        Ok(reply.header("Kv-Deleted") == "1")
    }

    /// Returns a client on the same connection, with another timeout.
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        let nats = self.nats.clone();
        Self { nats, timeout }
    }

    /// Sends a JSON request that changes nothing.
    pub(crate) async fn read(&self, subject: &str, body: Value) -> Result<Reply> {
        self.long_poll(subject, body, Duration::ZERO).await
    }

    /// Sends a JSON request that the server may take `wait` to answer.
    pub(crate) async fn long_poll(&self, subject: &str, body: Value, wait: Duration) -> Result<Reply> {
        self.repeat(subject, HeaderMap::new(), body.to_string().as_bytes(), wait).await
    }

    /// Sends a JSON request that must take effect only once.
    pub(crate) async fn write(&self, subject: &str, body: Value) -> Result<Reply> {
        self.request(subject, self.write_headers(), body.to_string().as_bytes()).await
    }

    /// All attempts of a write have the same id, so the store applies only the first that arrives.
    fn write_headers(&self) -> HeaderMap {
        let mut headers = HeaderMap::new();
        headers.insert("Nats-Msg-Id", self.nats.new_inbox());
        headers
    }

    async fn request(&self, subject: &str, headers: HeaderMap, body: &[u8]) -> Result<Reply> {
        self.repeat(subject, headers, body, Duration::ZERO).await
    }

    async fn repeat(&self, subject: &str, headers: HeaderMap, body: &[u8], wait: Duration) -> Result<Reply> {
        let deadline = Instant::now() + self.timeout;
        let (mut attempt, mut backoff) = (FIRST_ATTEMPT, FIRST_BACKOFF);
        let mut in_doubt = false;
        loop {
            let request = Request::new().headers(headers.clone()).payload(body.to_vec().into()).timeout(None);
            let until = deadline.min(Instant::now() + wait + attempt);
            let error = match timeout_at(until, self.attempt(subject, request)).await {
                Ok(Ok(reply)) => return Ok(reply),
                Ok(Err(error)) => error,
                Err(_) => Error::new("timeout", format!("no reply to {subject}")),
            };
            if !error.temporary() || Instant::now() + backoff >= deadline {
                // These errors say nothing about an earlier attempt that got no reply.
                let inconclusive = error.temporary()
                    || error.is(&["unauthenticated", "permission_denied"])
                    || error.is(&["no_space", "quota_exceeded", "unknown_operation"]);
                if in_doubt && inconclusive && !error.maybe_applied() {
                    let message = format!("an attempt got no reply, and the last failed with {error}");
                    return Err(Error::new("timeout", message));
                }
                return Err(error);
            }
            in_doubt |= error.maybe_applied();
            sleep(backoff).await;
            attempt = MAX_ATTEMPT.min(2 * attempt);
            backoff = MAX_BACKOFF.min(2 * backoff);
        }
    }

    async fn attempt(&self, subject: &str, request: Request) -> Result<Reply> {
        let sent = self.nats.send_request(subject.to_owned(), request).await;
        let reply = Reply(sent.map_err(|e| match e.kind() {
            RequestErrorKind::NoResponders => Error::new("unavailable", format!("nothing answers {subject}")),
            RequestErrorKind::MaxPayloadExceeded => Error::new("too_large", e),
            RequestErrorKind::InvalidSubject => Error::new("bad_request", e),
            RequestErrorKind::TimedOut | RequestErrorKind::Other => Error::new("timeout", e),
        })?);
        match reply.header("Kv-Error") {
            "" => Ok(reply),
            kind => Err(Error::new(kind, reply.header("Nats-Service-Error"))),
        }
    }
}

/// A key with its value. Both are bytes, because other clients can write keys that are not text.
#[derive(Clone, Debug)]
pub struct Entry {
    pub key: Vec<u8>,
    pub value: Vec<u8>,
    pub create_revision: u64,
    pub mod_revision: u64,
    pub version: u64,
}

impl Entry {
    /// Reports whether this is the event of a delete.
    pub fn deleted(&self) -> bool {
        self.version == 0
    }

    pub(crate) fn parse(kv: &Value) -> Result<Self> {
        let bytes = |field: &str| match kv[format!("{field}_base64")].as_str() {
            Some(encoded) => BASE64_STANDARD.decode(encoded).map_err(|e| Error::new("internal", e)),
            None => Ok(kv[field].as_str().unwrap_or_default().into()),
        };
        Ok(Self {
            key: bytes("key")?,
            value: bytes("value")?,
            create_revision: number(&kv["create_revision"])?,
            mod_revision: number(&kv["mod_revision"])?,
            version: number(&kv["version"])?,
        })
    }
}

pub(crate) struct Reply(pub Message);

impl Reply {
    /// Returns the empty string if the header is absent.
    pub fn header(&self, name: &str) -> &str {
        let value = self.0.headers.as_ref().and_then(|headers| headers.get(name));
        value.map_or("", |value| value.as_str())
    }

    pub fn json(&self) -> Result<Value> {
        serde_json::from_slice(&self.0.payload).map_err(|e| Error::new("internal", e))
    }

    /// Returns the UID of the store. It changes with a restore, after which older revisions and fences mean nothing.
    pub fn store(&self) -> &str {
        self.header("Kv-Cluster-Uid")
    }

    /// Returns the body if the reply is from that store, and otherwise an error of that kind.
    pub fn json_from(&self, store: &str, kind: &str) -> Result<Value> {
        match self.store() {
            uid if uid == store => self.json(),
            "none" => Err(Error::new("unavailable", "the server does not know its store yet")),
            _ => Err(Error::new(kind, "the store was restored from a backup, or set up anew")),
        }
    }
}

/// Reads an integer of a reply, which is a string, or absent if it is zero.
pub(crate) fn number(field: &Value) -> Result<u64> {
    field.as_str().map_or(Ok(0), parse)
}

pub(crate) fn parse(digits: &str) -> Result<u64> {
    digits.parse().map_err(|e| Error::new("internal", e))
}

/// Encodes a key for a subject: /db/primary is db.primary, and db/primary is ~.db.primary.
pub(crate) fn tokens(key: &str) -> Result<String> {
    let escape = |byte: u8| match byte {
        b'!'..=b'~' if !b".*>%".contains(&byte) => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    let token = |segment: &str| match segment {
        "" => "%".to_owned(),
        _ => segment.bytes().map(escape).collect(),
    };
    let mut tokens: Vec<String> = key.strip_prefix('/').unwrap_or(key).split('/').map(token).collect();
    if !key.starts_with('/') {
        tokens.insert(0, "~".into());
    } else if tokens[0] == "~" {
        tokens[0] = "%7E".into();
    }
    let joined = tokens.join(".");
    if key.is_empty() || joined.len() > MAX_SUBJECT_KEY_BYTES {
        return Err(Error::new("bad_key", "the key is empty, or too long for a subject"));
    }
    Ok(joined)
}
