//! Makes a version or a part of the archive unrecoverable. That key may then fail to be read, and must hold up nothing else.

use super::changes::{Change, LARGE_BYTES, Writer};
use super::{Archive, SETTLED, at_some_node, patiently};
use crate::cluster::Cluster;
use crate::features::{Feature, Scenario};
use crate::node::Serving;
use crate::random::Random;
use crate::value::first_wrong_byte;
use bytes::Bytes;
use openlake_drive::{Answer, Ballot, Drive, Key, Request, Space, Want};
use openlake_peer::SlotId;

/// Enough random bytes to occur nowhere else on a drive.
const SAMPLE_BYTES: usize = 32;
/// No drive needs more for the damaged key.
const DAMAGED_BYTES: u64 = LARGE_BYTES;

impl Archive {
    /// Adds a key, and corrupts the first block of its payload on all drives. These must be restarted, since they may have cached it.
    /// `while_intact` runs between the two.
    pub(crate) fn damage(
        &mut self,
        cluster: &mut Cluster,
        scenario: &Scenario,
        mut random: Random,
        while_intact: impl FnOnce(&mut Cluster) -> Result<(), String>,
    ) -> Result<(), String> {
        let size = DAMAGED_BYTES;
        let uploads = u64::from(scenario.has(Feature::Uploads));
        let firsts = [
            (3, Change::Put { size }),
            (uploads, Change::PutInParts { size }),
            (uploads, Change::OpenUpload { size }),
        ];
        let mut changes = Vec::from_iter(random.weighted(&firsts));
        changes.extend(scenario.has(Feature::Locks).then_some(Change::Lock));
        changes.extend(
            scenario
                .has(Feature::SelfCopies)
                .then_some(Change::SelfCopy)
                .filter(|_| random.percent(30)),
        );
        changes.extend(
            random
                .weighted(&[(2, Some(Change::Put { size: 100 })), (1, Some(Change::Delete)), (1, None)])
                .flatten(),
        );
        let key = self.with_writer(cluster, (scenario, random), async move |mut writer: Writer| {
            let key = writer.new_key();
            for change in changes {
                patiently(&writer.serving.clone(), async || writer.apply(&key, change).await).await?;
            }
            Ok(key)
        })?;
        while_intact(cluster)?;
        cluster.run_for(SETTLED);
        let (mut samples, bucket) = (Vec::new(), self.contents.bucket.id);
        for node in cluster.members().collect::<Vec<_>>() {
            let serving = cluster.serving(node).ok_or("a node does not serve")?;
            for drive in serving.drives {
                let (identity, key) = (drive.identity(), key.clone());
                let slot = SlotId {
                    set: identity.set,
                    slot: identity.slot as u8,
                };
                let found = cluster.run_on(&serving.runtime, super::LIMIT, async move { sample(&drive, bucket, &key).await });
                samples.extend(found.into_iter().flatten().map(|bytes| (node, slot, bytes)));
            }
        }
        let places = samples
            .iter()
            .map(|(node, slot, bytes)| cluster.corrupt_occurrences(*node, *slot, bytes));
        if places.sum::<usize>() == 0 {
            return Err(format!("the harness finds no shard of {key:?} to damage"));
        }
        cluster.history().count("keys damaged");
        let versions = std::mem::take(&mut self.contents.versions).into_iter();
        (self.unreadable, self.contents.versions) = versions.partition(|version| version.key == key);
        self.damaged.push(key);
        Ok(())
    }

    /// Whether healing may name this object as unrecoverable.
    pub(crate) fn is_damaged(&self, object: &str) -> bool {
        self.damaged.iter().any(|key| object.contains(&*String::from_utf8_lossy(key)))
    }

    /// What a rebuilt drive may lack.
    pub(crate) fn damaged_bytes(&self) -> u64 {
        self.damaged.len() as u64 * DAMAGED_BYTES
    }

    /// A damaged version never yields wrong bytes.
    pub(crate) fn check_damaged(&self, cluster: &mut Cluster) -> Result<(), String> {
        let (bucket, versions) = (self.contents.bucket, self.unreadable.clone());
        at_some_node(cluster, async move |serving: Serving| {
            for version in versions {
                let Ok((_, _, _, mut body)) = serving.store.get(bucket, &version.key, Some(version.id), None).await else {
                    continue;
                };
                let mut position = 0;
                let is_honest = loop {
                    match body.next().await {
                        Some(Ok(bytes)) if first_wrong_byte(version.value, position, &bytes).is_none() => position += bytes.len() as u64,
                        Some(Err(_)) => break true,
                        Some(Ok(_)) => break false,
                        None => break position == version.size,
                    }
                };
                if !is_honest {
                    return Err(format!("the damaged {version:?} is served with wrong bytes after byte {position}"));
                }
            }
            Ok(())
        })
    }
}

/// The first bytes of each large shard that a drive holds of a family.
async fn sample(drive: &Drive, bucket: u64, family: &Bytes) -> Vec<Bytes> {
    let mut samples = Vec::new();
    for space in [Space::Object, Space::Version, Space::Part] {
        let scan = Request::HealScan {
            bucket,
            space,
            from: family.clone(),
            limit: 100,
            barrier: Ballot::ZERO,
        };
        let Answer::Page { rows, .. } = drive.handle_own(scan).await else {
            continue;
        };
        let names: Vec<Bytes> = rows.iter().map(|row| Bytes::copy_from_slice(row.name)).collect();
        for name in names.into_iter().filter(|name| name.starts_with(family)) {
            let (key, want) = (Key::new(bucket, space, name), Want::Heads);
            let Answer::State { state, .. } = drive.handle_own(Request::Read { key: key.clone(), want }).await else {
                continue;
            };
            for head in state.records.iter().filter(|head| head.payload_size >= LARGE_BYTES) {
                let request = Request::Blocks {
                    key: key.clone(),
                    write_id: head.write_id,
                    first: 0,
                    count: 1,
                };
                if let Answer::Blocks(shard) = drive.handle_own(request).await {
                    samples.extend(shard.blocks.into_iter().flatten().map(|block| block.bytes.slice(..SAMPLE_BYTES)));
                }
            }
        }
    }
    // Records may share a shard, and a second flip would repair it.
    samples.sort();
    samples.dedup();
    samples
}
