//! The space of multipart objects is reclaimed: soon after one was replaced or deleted, no drive holds any of its parts.

use crate::client::{Client, Upload};
use crate::cluster::Cluster;
use crate::linearizability::When;
use crate::node::Serving;
use crate::random::Random;
use crate::values::Values;
use bytes::Bytes;
use openlake_drive::{Answer, Kind, Request, Space};
use openlake_object::Metadata;
use openlake_peer::SlotId;
use std::rc::Rc;
use std::time::Duration;

/// Far less than the age at which a sweep takes parts for left behind.
const SOON: Duration = Duration::from_secs(60);
const LIMIT: Duration = Duration::from_secs(120);

/// Writes a multipart object over some keys, then something else, or nothing. Reports a problem if parts of the first one remain.
pub fn replace_uploads(cluster: &mut Cluster, values: &Rc<Values>, random: &mut Random) {
    for key in 0..values.keys.len().min(2) {
        let node = random.below(cluster.nodes() as u64) as usize;
        let Some(client) = Client::at(cluster, values, node) else {
            continue;
        };
        let (runtime, choice, size) = (client.runtime.clone(), random.below(3), random.between(1, 300_000));
        let replaced = cluster.run_on(&runtime, LIMIT, async move { replace(&client, key, size, choice).await });
        let Some(Some(upload)) = replaced else { continue };
        cluster.history().count("uploads replaced");
        let until = cluster.now().0 + SOON.as_nanos() as u64;
        loop {
            cluster.run_for(Duration::from_millis(500));
            let Some(left) = parts_left(cluster, upload) else { break };
            if cluster.now().0 > until {
                let text = format!("parts of an object that was replaced {} s ago are left: {left}", SOON.as_secs());
                cluster.history().problem(cluster.now(), text);
                break;
            }
        }
    }
}

/// The upload that was replaced. `None`: one of the writes did not succeed.
async fn replace(client: &Client, key: usize, size: u64, choice: u64) -> Option<[u8; 16]> {
    let upload = Upload {
        size,
        piece_bytes: 65_536,
        breaks_at: None,
    };
    let first = client
        .multipart(key, When::Always, upload, false, !size.is_multiple_of(4), &[1, 2, 3])
        .await?;
    if !is_readable(client, key).await {
        client.problem(format!("key {key} cannot be read after its upload was completed"));
        return None;
    }
    if size.is_multiple_of(3) && !keeps_parts_under_other_tags(client, key).await {
        client.problem(format!("key {key} cannot be read after its tags were changed"));
        return None;
    }
    let is_replaced = match choice {
        0 => client.put(key, When::Always, upload).await,
        1 => client.delete(key, When::Always).await,
        _ => client
            .multipart(key, When::Always, upload, false, false, &[1, 2, 3])
            .await
            .is_some(),
    };
    is_replaced.then_some(first)
}

/// Changes the object's tags, which writes its manifest again, and waits for longer than the parts of a replaced object stay.
async fn keeps_parts_under_other_tags(client: &Client, key: usize) -> bool {
    let Some(bucket) = client.bucket().await else { return true };
    let tag = |metadata: &mut Metadata| {
        metadata.set_tags([("changed", "yes")]);
        Ok(())
    };
    let name = client.key(key);
    let _ = client.store.change_metadata(bucket, &name, None, &tag).await;
    client.runtime.sleep(Duration::from_secs(6)).await;
    is_readable(client, key).await
}

async fn is_readable(client: &Client, key: usize) -> bool {
    for _ in 0..10 {
        if client.get(key, None).await.is_some() {
            return true;
        }
        client.runtime.sleep(Duration::from_millis(200)).await;
    }
    false
}

/// The slots that hold parts of the upload, and how many; `None`: none does.
fn parts_left(cluster: &mut Cluster, upload: [u8; 16]) -> Option<String> {
    let serving = cluster.serving(cluster.first_member())?;
    let runtime = serving.runtime.clone();
    let left = cluster.run_on(&runtime, LIMIT, async move { slots_with_parts(&serving, upload).await })?;
    (!left.is_empty()).then(|| left.join(", "))
}

async fn slots_with_parts(serving: &Serving, upload: [u8; 16]) -> Vec<String> {
    let layout = serving.mesh.layout();
    let mut found = Vec::new();
    let Ok(bucket) = serving.store.bucket(crate::values::BUCKET).await else {
        return found;
    };
    for set in &layout.sets {
        for slot in 0..set.slots.len() as u8 {
            let id = SlotId { set: set.id, slot };
            let request = Request::Scan {
                bucket: bucket.id,
                space: Space::Part,
                prefix: Bytes::new(),
                from: Bytes::new(),
                limit: 1001,
            };
            let Ok(Answer::Page { rows, .. }) = serving.mesh.call(id, None, request, Duration::from_secs(2)).await else {
                found.push(format!("{id} does not answer"));
                continue;
            };
            let holds = |row: openlake_drive::RowView<'_>| {
                let is_of_upload = row.name.windows(upload.len()).any(|bytes| bytes == upload);
                is_of_upload && row.state.newest().is_some_and(|head| head.kind() == Kind::Data)
            };
            let count = rows.iter().filter(|row| holds(*row)).count();
            if count > 0 {
                found.push(format!("{count} on {id}"));
            }
        }
    }
    found
}
