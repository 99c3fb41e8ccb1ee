//! A lock with a lease of its own, which a task renews. The same task observes the head of the lock's queue, and so
//! notices when the holder's key is deleted. Revoking the lease releases the lock, or leaves the queue.

use std::convert::Infallible;
use std::time::{Duration, Instant, SystemTime};

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::client::{FIRST_BACKOFF, number};
use crate::{Error, Kvorum, Result};

/// A holder relies on this part of the TTL. The rest allows for clock drift and for stopping the work.
const TRUSTED_FRACTION: f64 = 0.95;
const OBSERVE_WAIT: Duration = Duration::from_secs(2);
const STEP_TIMEOUT: Duration = Duration::from_secs(5);

/// A held lock. Dropping it releases the lock in the background.
pub struct Lock {
    kv: Kvorum,
    name: String,
    state: watch::Receiver<State>,
    keeper: JoinHandle<Result<()>>,
}

impl Lock {
    /// Waits for the lock. A waiter that loses its place queues again, and one that is cancelled leaves the queue.
    pub async fn acquire(kv: &Kvorum, name: &str, ttl: Duration) -> Result<Self> {
        loop {
            let (sender, mut state) = watch::channel(State { ttl, renewed: Moment::now(), fence: 0, error: None });
            let keeper = tokio::spawn(keep(kv.clone(), name.into(), sender));
            state.wait_for(|state| state.fence != 0 || state.error.is_some()).await.map_err(lost)?;
            let lock = Self { kv: kv.clone(), name: name.into(), state, keeper };
            match lock.check() {
                Ok(()) => return Ok(lock),
                Err(e) if e.is(&["lock_lost", "lease_not_found", "not_held", "already_held"]) => {}
                Err(e) => return Err(e),
            }
        }
    }

    /// Returns the fencing token. Every later holder has a greater one.
    pub fn fence(&self) -> u64 {
        self.state.borrow().fence
    }

    /// Fails with `lock_lost` unless the lock can still be relied on. It reads the clock, so it also works in code that
    /// blocks the runtime.
    pub fn check(&self) -> Result<()> {
        self.state.borrow().check()
    }

    /// Waits until the lock is lost. Use it in `select!` to cancel the work.
    pub async fn lost(&self) -> Error {
        let mut state = self.state.clone();
        let _ = state.wait_for(|state| state.error.is_some()).await;
        self.check().err().unwrap_or_else(|| lost("its task has ended"))
    }

    /// Writes a key only if the lock is held when the store applies the write, and returns the revision.
    pub async fn put(&self, key: &str, value: &[u8]) -> Result<u64> {
        self.check()?;
        let txn = json!({
            "if": [{"lock": self.name, "fence": self.fence()}],
            "then": [{"put": {"key": key, "value_base64": BASE64_STANDARD.encode(value)}}],
        });
        let result = self.kv.write("kv.txn", txn).await?.json()?;
        if result["succeeded"] != true {
            return Err(lost("the store refused a write with its fence"));
        }
        number(&result["revision"])
    }

    /// Releases the lock, and fails with `lock_lost` if it was lost before.
    pub async fn release(self) -> Result<()> {
        let held = self.check();
        drop(self.state);
        held.and(self.keeper.await.unwrap_or_else(|e| Err(lost(e))))
    }
}

fn lost(reason: impl std::fmt::Display) -> Error {
    Error::new("lock_lost", format!("the lock is no longer held: {reason}"))
}

/// A point in time by two clocks, because the monotonic clock stops while the machine is suspended.
struct Moment(Instant, SystemTime);

impl Moment {
    fn now() -> Self {
        Self(Instant::now(), SystemTime::now())
    }

    fn elapsed(&self) -> Duration {
        self.0.elapsed().max(self.1.elapsed().unwrap_or_default())
    }
}

struct State {
    ttl: Duration,
    /// When the last acknowledged renewal was sent.
    renewed: Moment,
    /// It is 0 until the lock is held.
    fence: u64,
    error: Option<Error>,
}

impl State {
    fn trusted_for(&self) -> Duration {
        self.ttl.mul_f64(TRUSTED_FRACTION).saturating_sub(self.renewed.elapsed())
    }

    fn check(&self) -> Result<()> {
        match &self.error {
            Some(error) => Err(error.clone()),
            None if self.trusted_for().is_zero() => Err(lost("it was not renewed in time")),
            None => Ok(()),
        }
    }
}

/// Owns the lease from its grant until the last receiver of the state is dropped.
async fn keep(kv: Kvorum, name: String, state: watch::Sender<State>) -> Result<()> {
    let fail = |error: &Error| {
        state.send_modify(|state| {
            let while_held = state.fence != 0 && error.kind != "lock_lost";
            state.error = Some(if while_held { lost(error) } else { error.clone() });
        })
    };
    let ttl = state.borrow().ttl;
    let granted = kv.write("kv.lease.grant", json!({"ttl": millis(ttl)})).await.inspect_err(fail)?;
    let lease = granted.json().inspect_err(fail)?["id"].as_str().unwrap_or_default().to_owned();
    let contender = Contender { kv: &kv, name: &name, lease: &lease, store: granted.store(), state: &state };
    tokio::select! {
        Err(error) = contender.run() => fail(&error),
        () = state.closed() => {}
    }
    state.closed().await; // The next holder must not start before the work has stopped.

    let brief = kv.with_timeout(kv.timeout.min(ttl));
    match brief.write("kv.lease.revoke", json!({"id": lease})).await {
        Ok(reply) if number(&reply.json()?["deleted"])? == 0 => Err(lost("its key was deleted")),
        Err(e) if e.kind == "lease_not_found" && state.borrow().check().is_ok() => Err(lost("its lease was revoked")),
        _ => Ok(()), // A lease that is not revoked expires, possibly while this request is repeated.
    }
}

struct Contender<'a> {
    kv: &'a Kvorum,
    name: &'a str,
    lease: &'a str,
    store: &'a str,
    state: &'a watch::Sender<State>,
}

impl Contender<'_> {
    /// Joins the queue. Then it renews the lease after each third of its TTL, and observes the queue in between.
    async fn run(&self) -> Result<Infallible> {
        let joined = self.kv.write("kv.elect.campaign", json!({"name": self.name, "lease": self.lease})).await?;
        let place = joined.json_from(self.store, "lock_lost")?;
        let fence = number(&place["fence"])?;
        if place["held"] == true {
            self.state.send_modify(|state| state.fence = fence);
        }
        let ttl = self.state.borrow().ttl;
        let mut observed = 0;
        loop {
            self.state.borrow().check()?;
            let until_renewal = (ttl / 3).saturating_sub(self.state.borrow().renewed.elapsed());
            let step = match until_renewal.as_millis() {
                0 => self.renew().await,
                _ => self.observe(fence, &mut observed, until_renewal).await,
            };
            match step {
                Err(e) if e.temporary() => sleep(FIRST_BACKOFF).await,
                other => other?,
            }
        }
    }

    async fn renew(&self) -> Result<()> {
        let sent = Moment::now();
        let brief = self.kv.with_timeout(STEP_TIMEOUT.min(self.state.borrow().trusted_for()));
        let reply = brief.read("kv.lease.keepalive", json!({"ids": [self.lease]})).await?;
        match reply.json_from(self.store, "lock_lost")?["leases"][0]["error"].as_str() {
            None => {
                self.state.borrow().check()?; // A lock that was reported as lost stays lost.
                self.state.send_modify(|state| state.renewed = sent);
                Ok(())
            }
            Some("lease_not_found") => Err(lost("its lease has expired or was revoked")),
            Some(_) => Err(Error::new("unavailable", "the lease cannot be renewed now")),
        }
    }

    /// Waits for the mod revision of the head of the queue to differ from `observed`.
    async fn observe(&self, fence: u64, observed: &mut u64, until_renewal: Duration) -> Result<()> {
        let wait = OBSERVE_WAIT.min(until_renewal);
        let brief = self.kv.with_timeout(STEP_TIMEOUT.min(until_renewal + self.state.borrow().ttl / 10));
        let body = json!({"name": self.name, "after": *observed, "wait": millis(wait)});
        let result = brief.long_poll("kv.elect.observe", body, wait).await?.json_from(self.store, "lock_lost")?;
        *observed = number(&result["leader"]["mod_revision"])?;
        let head = number(&result["leader"]["create_revision"])?;
        if head == fence {
            self.state.send_modify(|state| state.fence = fence);
        } else if number(&result["revision"])? >= fence && (head == 0 || head > fence) {
            return Err(lost("its key was deleted, or its lease has ended"));
        }
        Ok(())
    }
}

fn millis(duration: Duration) -> String {
    format!("{}ms", duration.as_millis())
}
