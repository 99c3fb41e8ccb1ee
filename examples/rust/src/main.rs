//! Writes a key in three ways, and watches it. The argument has the URLs of all nodes, separated by commas.

use std::time::Duration;

use async_nats::ConnectOptions;
use kvorum_example::{Change, Kvorum, Lock, Watch};

const KEY: &str = "/example/primary";

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let servers = std::env::args().nth(1).unwrap_or("nats://127.0.0.1:4222".into());
    let kv = Kvorum::connect(&servers, ConnectOptions::new(), Duration::from_secs(30)).await?;
    let mut watch = Watch::open(&kv, "/example/").await?;

    kv.put(KEY, b"10.0.0.6").await?;
    let entry = kv.get(KEY).await?.ok_or("the key was deleted")?;
    println!("get: {}", entry.value.escape_ascii());
    print(watch.next().await?);

    // This write fails with compare_failed if somebody has changed the key since the get.
    kv.put_if(KEY, b"10.0.0.7", entry.mod_revision).await?;
    print(watch.next().await?);

    let lock = Lock::acquire(&kv, "/locks/example", Duration::from_secs(10)).await?;
    let outcome = tokio::select! {
        // The store refuses this write once the lock is lost.
        written = lock.put(KEY, b"10.0.0.8") => written,
        error = lock.lost() => Err(error),
    };
    lock.release().await?;
    outcome?;
    print(watch.next().await?);
    Ok(())
}

fn print(change: Change) {
    for event in change.events {
        let value = if event.deleted() { b"deleted" } else { &event.value[..] };
        println!("watch: {} {}", event.key.escape_ascii(), value.escape_ascii());
    }
}
