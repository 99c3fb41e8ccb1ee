//! The driver of examples/rust. ../doc.go describes the protocol.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{c_int, c_long};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use async_nats::ConnectOptions;
use base64::prelude::{BASE64_STANDARD, Engine};
use kvorum_example::{Entry, Error, Kvorum, Lock, Result, Watch};
use serde_json::{Value, json};
use tokio::sync::RwLock;

const CHECK_INTERVAL: Duration = Duration::from_millis(10);

static CLIENT: OnceLock<Kvorum> = OnceLock::new();
/// A lock is taken out of its slot to be released.
static LOCKS: Mutex<BTreeMap<u64, Arc<RwLock<Option<Lock>>>>> = Mutex::new(BTreeMap::new());
static SNAPSHOTS: Mutex<BTreeMap<u64, Result<Value>>> = Mutex::new(BTreeMap::new());
static STOPPED: Mutex<BTreeSet<u64>> = Mutex::new(BTreeSet::new());

struct Command {
    fields: Value,
    /// Fields that all replies have.
    common: Value,
}

impl Command {
    fn number(&self, name: &str) -> u64 {
        self.fields[name].as_u64().unwrap()
    }

    fn bytes(&self, name: &str) -> Vec<u8> {
        BASE64_STANDARD.decode(self.fields[name].as_str().unwrap_or_default()).unwrap()
    }

    fn duration(&self, name: &str) -> Duration {
        self.fields[name].as_f64().map_or(Duration::MAX, Duration::from_secs_f64)
    }

    fn reply(&self, mut fields: Value) {
        fields.as_object_mut().unwrap().extend(self.common.as_object().unwrap().clone());
        println!("{fields}");
    }
}

fn main() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    for line in std::io::stdin().lines() {
        let fields: Value = serde_json::from_str(&line.unwrap()).unwrap();
        let mut command = Command { common: json!({"id": fields["id"]}), fields };
        runtime.spawn(async move {
            let result = run(&mut command).await;
            command.common["done"] = true.into();
            command.reply(result.unwrap_or_else(
                |e| json!({"error": e.kind, "message": e.message, "maybe_applied": e.maybe_applied()}),
            ));
        });
    }
    std::process::exit(0);
}

async fn run(command: &mut Command) -> Result<Value> {
    let key = &String::from_utf8(command.bytes("key")).unwrap();
    let value = &command.bytes("value");
    let Some(kv) = CLIENT.get() else {
        let servers = command.fields["servers"].as_str().unwrap();
        let kv = Kvorum::connect(servers, login(servers), command.duration("timeout")).await?;
        CLIENT.get_or_init(|| kv);
        return Ok(json!({}));
    };
    Ok(match command.fields["op"].as_str().unwrap() {
        "put" => match command.fields["if_revision"].as_u64() {
            Some(revision) => json!({"revision": kv.put_if(key, value, revision).await?}),
            None => json!({"revision": kv.put(key, value).await?}),
        },
        "get" => json!({"entries": entries(&kv.get(key).await?)}),
        "delete" => json!({"succeeded": kv.delete(key).await?}),
        "watch" => {
            let mut watch = Watch::after(kv, key, command.number("revision")).await?;
            command.reply(json!({}));
            loop {
                let change = watch.next().await?;
                command.reply(json!({"revision": change.revision, "entries": entries(&change.events)}));
            }
        }
        "view" => {
            let end = view(command, kv, key).await;
            SNAPSHOTS.lock().unwrap().insert(command.number("id"), end.clone());
            end?
        }
        "snapshot" => SNAPSHOTS.lock().unwrap()[&command.number("target")].clone()?,
        "lock" => hold(command, kv, key).await?,
        "fenced" => {
            let slot = LOCKS.lock().unwrap()[&command.number("target")].clone();
            let lock = slot.read().await;
            // The example's types rule out a write under a released lock.
            let lock = lock.as_ref().ok_or_else(|| error("lock_lost"))?;
            json!({"revision": lock.put(key, value).await?})
        }
        "stop" => json!({"succeeded": STOPPED.lock().unwrap().insert(command.number("target"))}),
        op => panic!("unknown command {op}"),
    })
}

async fn view(command: &Command, kv: &Kvorum, prefix: &str) -> Result<Value> {
    let mut view = BTreeMap::new();
    let mut watch = Watch::open(kv, prefix).await?;
    loop {
        let change = watch.next().await?;
        if change.reset {
            view.clear();
        }
        view.extend(change.events.into_iter().map(|event| (event.key.clone(), event)));
        view.retain(|_, entry| !entry.deleted());
        let snapshot = Ok(json!({"entries": entries(view.values())}));
        if SNAPSHOTS.lock().unwrap().insert(command.number("id"), snapshot).is_none() {
            command.reply(json!({}));
        }
    }
}

async fn hold(command: &mut Command, kv: &Kvorum, name: &str) -> Result<Value> {
    let acquire = Lock::acquire(kv, name, command.duration("ttl"));
    let lock =
        tokio::time::timeout(command.duration("timeout"), acquire).await.map_err(|_| error("lock_timeout"))??;
    command.common["fence"] = lock.fence().into();
    let slot = Arc::new(RwLock::new(Some(lock)));
    LOCKS.lock().unwrap().insert(command.number("id"), slot.clone());
    loop {
        let last = STOPPED.lock().unwrap().contains(&command.number("id"));
        let at = monotonic_micros();
        if slot.read().await.as_ref().unwrap().check().is_err() {
            break;
        }
        command.common["until"] = at.into();
        if command.common["from"].is_null() {
            command.common["from"] = at.into();
            command.reply(json!({}));
        }
        if last {
            break;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
    let lock = slot.write().await.take().unwrap();
    lock.release().await.map(|()| json!({}))
}

fn entries<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> Vec<Value> {
    let encode = |e: &Entry| {
        json!({
            "key": BASE64_STANDARD.encode(&e.key), "value": BASE64_STANDARD.encode(&e.value), "deleted": e.deleted(),
            "create_revision": e.create_revision, "mod_revision": e.mod_revision, "version": e.version,
        })
    };
    entries.into_iter().map(encode).collect()
}

fn error(kind: &str) -> Error {
    Error { kind: kind.into(), message: String::new() }
}

/// Takes the login out of a URL, because async-nats expects it in the options.
fn login(url: &str) -> ConnectOptions {
    let Some((user, encoded)) =
        url.split(['/', '@']).nth(2).filter(|_| url.contains('@')).and_then(|s| s.split_once(':'))
    else {
        return ConnectOptions::new();
    };
    let mut parts = encoded.split('%');
    let mut password = parts.next().unwrap().to_owned();
    for part in parts {
        password.push(u8::from_str_radix(&part[..2], 16).unwrap().into());
        password.push_str(&part[2..]);
    }
    ConnectOptions::with_user_and_password(user.into(), password)
}

/// Reads CLOCK_MONOTONIC, whose value `Instant` does not show.
fn monotonic_micros() -> c_long {
    const CLOCK_MONOTONIC: c_int = if cfg!(target_os = "macos") { 6 } else { 1 };
    unsafe extern "C" {
        fn clock_gettime(clock: c_int, time: *mut [c_long; 2]) -> c_int;
    }
    let mut time = [0; 2];
    // SAFETY: a timespec consists of two longs.
    assert_eq!(unsafe { clock_gettime(CLOCK_MONOTONIC, &mut time) }, 0);
    time[0] * 1_000_000 + time[1] / 1000
}
