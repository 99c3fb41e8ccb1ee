//! A watch by the six rules of Kvorum's WATCHING.md. Published events are only hints that there is something to fetch,
//! so a lost or repeated one does no harm.

use std::collections::VecDeque;
use std::time::Duration;

use async_nats::Subscriber;
use futures_util::stream::{Select, StreamExt, select};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout_at};

use crate::client::{FIRST_BACKOFF, Reply, number, parse, tokens};
use crate::{Entry, Error, Kvorum, Result};

const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// A revision and the place within it, which is `END` once the revision is complete.
type Position = (u64, u64);
const END: u64 = u64::MAX;

fn parse_position(text: &str) -> Result<Position> {
    match text.split_once('.') {
        Some((revision, sub)) => Ok((parse(revision)?, parse(sub)?)),
        None => Ok((parse(text)?, END)),
    }
}

/// The events of one revision. With `reset`, they are all keys below the prefix, and replace what was known before.
#[derive(Debug)]
pub struct Change {
    pub revision: u64,
    pub reset: bool,
    pub events: Vec<Entry>,
}

/// Follows the keys below a prefix.
pub struct Watch {
    kv: Kvorum,
    prefix: String,
    tokens: String,
    hints: Select<Subscriber, Subscriber>,
    /// The highest revision of any hint.
    hinted: u64,
    relist: bool,
    list_due: bool,
    store: String,
    /// All events up to here were fetched.
    position: Position,
    /// The last fetch left nothing more to fetch.
    caught_up: bool,
    fetched: VecDeque<Entry>,
}

impl Watch {
    /// Starts with a reset. It resets again if changes that it has missed are compacted, and after a restore.
    pub async fn open(kv: &Kvorum, prefix: &str) -> Result<Self> {
        let Some(parent) = prefix.strip_suffix('/').filter(|parent| !parent.is_empty()) else {
            return Err(Error::new("bad_key", "the prefix must end with a slash after a segment, like /db/"));
        };
        let tokens = tokens(parent)?;
        let subscribe =
            async |subject: String| kv.nats.subscribe(subject).await.map_err(|e| Error::new("unavailable", e));
        let events = subscribe(format!("kvwatch.{tokens}.>")).await?;
        let tails = subscribe(format!("kvtail.under.{tokens}")).await?;
        Ok(Self {
            kv: kv.clone(),
            prefix: prefix.into(),
            tokens,
            hints: select(events, tails),
            hinted: 0,
            relist: true,
            list_due: true,
            store: String::new(),
            position: (0, END),
            caught_up: false,
            fetched: VecDeque::new(),
        })
    }

    /// Starts after a revision. Instead of a reset, it fails with `compacted`.
    pub async fn after(kv: &Kvorum, prefix: &str, revision: u64) -> Result<Self> {
        let mut watch = Self::open(kv, prefix).await?;
        watch.relist = false;
        watch.list_due = false;
        watch.position = (revision, END);
        watch.store = watch.probe().await?.store().into();
        Ok(watch)
    }

    /// Waits for the next change. During an outage, it prints warnings and keeps trying. Cancelling it loses nothing.
    pub async fn next(&mut self) -> Result<Change> {
        let mut backoff = FIRST_BACKOFF;
        loop {
            if let Some(change) = self.take_complete_revision() {
                return Ok(change);
            }
            let progress = if self.list_due {
                match self.list().await {
                    Ok(reset) => return Ok(reset),
                    Err(error) => Err(error),
                }
            } else {
                self.fetch().await
            };
            match progress {
                Ok(true) => {
                    backoff = FIRST_BACKOFF;
                    continue;
                }
                Ok(false) => {}
                Err(e) if e.kind == "compacted" && self.relist => {
                    self.fetched.clear();
                    self.list_due = true;
                }
                Err(e) if e.temporary() => eprintln!("changes of {} are delayed: {e}", self.prefix),
                Err(e) => return Err(e),
            }
            sleep(backoff).await;
            backoff = POLL_INTERVAL.min(2 * backoff);
        }
    }

    fn take_complete_revision(&mut self) -> Option<Change> {
        let revision = self.fetched.front()?.mod_revision;
        if (revision, END) > self.position {
            return None;
        }
        let count = self.fetched.partition_point(|event| event.mod_revision == revision);
        let events = self.fetched.drain(..count).collect();
        Some(Change { revision, reset: false, events })
    }

    async fn list(&mut self) -> Result<Change> {
        let subject = format!("kv.list.{}", self.tokens);
        let mut events = Vec::new();
        let mut reply = self.kv.read(&subject, json!({})).await?;
        self.store = reply.store().into();
        loop {
            let page = reply.json_from(&self.store, "compacted")?;
            for kv in page["kvs"].as_array().into_iter().flatten() {
                events.push(Entry::parse(kv)?);
            }
            if page["continue"].is_null() {
                let revision = number(&page["revision"])?;
                self.position = (revision, END);
                self.hinted = 0; // Earlier hints may be from another store.
                self.list_due = false;
                self.caught_up = false;
                return Ok(Change { revision, reset: true, events });
            }
            reply = self.kv.read(&subject, json!({"continue": page["continue"]})).await?;
        }
    }

    /// Waits for a hint after the position, but not for long, because hints can be lost.
    async fn await_hint(&mut self) -> Result<()> {
        let deadline = Instant::now() + POLL_INTERVAL;
        while self.hinted <= self.position.0 {
            let Ok(message) = timeout_at(deadline, self.hints.next()).await else {
                break;
            };
            let hint = Reply(message.ok_or_else(|| Error::new("closed", "the connection is closed"))?);
            let at = match hint.header("Kv-Through") {
                "" => hint.header("Kv-Revision"),
                through => through,
            };
            if hint.store() == self.store {
                self.hinted = self.hinted.max(parse_position(at)?.0);
            }
        }
        Ok(())
    }

    /// Fetches a page of events when one is due. It returns false if the server that answered is behind.
    async fn fetch(&mut self) -> Result<bool> {
        if self.caught_up {
            self.await_hint().await?;
        }
        self.caught_up = false;
        let (page, through, more) = match self.next_page().await {
            Ok((page, through, more)) if through >= self.position => (page, through, more),
            Err(e) if e.kind != "future_revision" => return Err(e),
            _ => {
                // A server that is behind the position will catch up, unless the store itself is behind it.
                let newest = number(&self.probe().await?.json_from(&self.store, "compacted")?["revision"])?;
                if newest < self.position.0 {
                    return Err(Error::new(
                        "compacted",
                        format!("the store does not have revision {}", self.position.0),
                    ));
                }
                return Ok(false);
            }
        };
        for event in page["events"].as_array().into_iter().flatten() {
            self.fetched.push_back(Entry::parse(&event["kv"])?);
        }
        let moved = through > self.position;
        self.position = through;
        self.caught_up = !more;
        Ok(moved || self.caught_up && self.hinted <= through.0)
    }

    /// Returns a page, the position up to which its events are complete, and whether more follow.
    async fn next_page(&self) -> Result<(Value, Position, bool)> {
        let since = match self.position {
            (revision, END) => revision.to_string(),
            (revision, sub) => format!("{revision}.{sub}"),
        };
        let body = json!({"ranges": [{"key": self.prefix, "prefix": true, "since": since}], "events": true});
        let page = self.kv.read("kv.sync", body).await?.json_from(&self.store, "compacted")?;
        if page["changed"].is_null() {
            let through = parse_position(page["published"].as_str().unwrap_or_default())?;
            return Ok((page, through, through.1 != END));
        }
        // The events are not in that reply.
        let subject = format!("kv.history.{}", self.tokens);
        let page = self.kv.read(&subject, json!({"since": since})).await?.json_from(&self.store, "compacted")?;
        let (revision, sub) = parse_position(page["through"].as_str().unwrap_or_default())?;
        let more = page["more"] == true;
        Ok((page, (revision, if more { sub } else { END }), more))
    }

    async fn probe(&self) -> Result<Reply> {
        let subject = format!("kv.list.{}", self.tokens);
        self.kv.read(&subject, json!({"limit": 1, "keys_only": true})).await
    }
}
