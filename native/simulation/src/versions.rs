//! Noncurrent versions are retained: every version whose id a client received, and that was not removed, can be read by that id.

use crate::client::Client;
use crate::cluster::{Cluster, RECOVERY_TIMEOUT};
use crate::linearizability::Value;
use crate::value::first_wrong_byte;
use crate::values::Values;
use openlake_object::{StoreError, VersionId};
use std::rc::Rc;
use std::time::Duration;

const PAUSE: Duration = Duration::from_millis(200);

/// Reads every version at one of the nodes that serve.
pub fn read_all(cluster: &mut Cluster, values: &Rc<Values>, when: &str) {
    let versions = values.versions();
    let serving: Vec<usize> = (0..cluster.nodes()).filter(|node| cluster.serving(*node).is_some()).collect();
    if serving.is_empty() {
        return;
    }
    for (number, (key, version, value)) in versions.into_iter().enumerate() {
        let node = serving[number % serving.len()];
        let Some(client) = Client::at(cluster, values, node) else {
            continue;
        };
        let runtime = client.runtime.clone();
        let read = cluster.run_on(
            &runtime,
            RECOVERY_TIMEOUT * 2,
            async move { read(&client, key, version, value).await },
        );
        cluster.history().count("versions read");
        let problem = match read {
            Some(Ok(())) => continue,
            Some(Err(problem)) => problem,
            None => "reading does not end".to_owned(),
        };
        let text = format!("node {node} {when}: version {version} of key {key}, value {value}: {problem}");
        cluster.history().problem(cluster.now(), text);
    }
}

async fn read(client: &Client, key: usize, version: VersionId, value: Value) -> Result<(), String> {
    let until = client.runtime.now().0 + RECOVERY_TIMEOUT.as_nanos() as u64;
    loop {
        match read_once(client, key, version, value).await {
            Err(StoreError::Unavailable(_) | StoreError::Moved | StoreError::Unknown(_) | StoreError::Busy)
                if client.runtime.now().0 < until =>
            {
                client.runtime.sleep(PAUSE).await;
            }
            result => return result.map_err(|error| format!("{error:?}")),
        }
    }
}

async fn read_once(client: &Client, key: usize, version: VersionId, value: Value) -> Result<(), StoreError> {
    let Some(bucket) = client.bucket().await else {
        return Err(StoreError::Busy);
    };
    let (info, _, _, mut body) = client.store.get(bucket, &client.key(key), Some(version), None).await?;
    let wrong = |what: String| StoreError::Invalid(what);
    if client.values.of_head(&info) != Ok(value) {
        return Err(wrong(format!("its head is {info:?}")));
    }
    let mut position = 0;
    while let Some(bytes) = body.next().await {
        let bytes = bytes?;
        if let Some(byte) = first_wrong_byte(value, position, &bytes) {
            return Err(wrong(format!("byte {byte} is wrong")));
        }
        position += bytes.len() as u64;
    }
    match position == info.size {
        true => Ok(()),
        false => Err(wrong(format!("it ends at {position} of {}", info.size))),
    }
}
