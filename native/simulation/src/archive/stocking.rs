//! Fills the archive by the features of a run, and empties it again.

use super::changes::Writer;
use super::{Archive, NAME, at_some_node, patiently};
use crate::cluster::Cluster;
use crate::features::Scenario;
use crate::node::Serving;
use crate::random::Random;
use crate::value::ValueBody;
use bytes::Bytes;
use openlake_object::{Condition, PutTarget, StoreError, VersionMarker};
use std::cell::RefCell;
use std::rc::Rc;

impl Archive {
    /// Has a client do something while nothing is broken.
    pub(super) fn with_writer<T: 'static>(
        &mut self,
        cluster: &mut Cluster,
        (scenario, random): (&Scenario, Random),
        task: impl AsyncFnOnce(Writer) -> Result<T, StoreError> + 'static,
    ) -> Result<T, String> {
        let shared = Rc::new(RefCell::new(self.contents.clone()));
        let (scenario, contents, history) = (scenario.clone(), shared.clone(), cluster.history().clone());
        let done = at_some_node(cluster, async move |serving: Serving| {
            let writer = Writer {
                serving,
                scenario,
                contents,
                history,
                random,
            };
            task(writer).await.map_err(|error| format!("writing the archive: {error:?}"))
        });
        self.contents = shared.borrow().clone();
        done
    }

    /// Adds a key with its versions.
    pub(crate) fn add_key(&mut self, cluster: &mut Cluster, scenario: &Scenario, random: Random) -> Result<(), String> {
        self.with_writer(cluster, (scenario, random), async |mut writer: Writer| {
            patiently(&writer.serving.clone(), async || {
                let key = writer.new_key();
                writer.write_family(&key).await
            })
            .await
        })
    }

    /// Limits the archive to a percentage of its size.
    pub(crate) fn set_quota(&self, cluster: &mut Cluster, percent: u64) -> Result<(), String> {
        let bytes: u64 = self.contents.versions.iter().map(|version| version.size).sum();
        let text = Bytes::from(format!("bytes {}\n", bytes * percent / 100));
        at_some_node(cluster, async move |serving: Serving| {
            let store = &serving.store;
            let write = async || {
                store
                    .catalog
                    .write_bucket_settings(NAME, "quota", Some(text.clone()), Condition::None)
                    .await
            };
            let written = patiently(&serving, write).await;
            written.map_err(|error| format!("setting the archive's quota: {error:?}"))
        })
    }

    /// The quota is still in effect. A body that is admitted breaks before its first byte.
    pub(crate) fn check_quota(&self, cluster: &mut Cluster) -> Result<(), String> {
        let target = PutTarget {
            bucket: self.contents.bucket,
            key: Bytes::from_static(b"too-large"),
            condition: Condition::None,
        };
        at_some_node(cluster, async move |serving: Serving| {
            let put = async || {
                let bucket = serving.store.bucket(NAME).await?;
                let mut body = ValueBody::new(1, 1 << 30, 1 << 16).breaking_at(0);
                serving.store.put(PutTarget { bucket, ..target.clone() }, &mut body).await
            };
            match patiently(&serving, put).await {
                Err(StoreError::QuotaExceeded(_)) => Ok(()),
                other => Err(format!("a write beyond the archive's quota ended with {other:?}")),
            }
        })?;
        cluster.history().count("quotas enforced");
        Ok(())
    }

    pub(crate) fn bucket_id(&self) -> u64 {
        self.contents.bucket.id
    }

    /// Expects these keys to be gone, and the others to be listed as before.
    pub(crate) fn forget(&mut self, is_lost: impl Fn(u64, &[u8]) -> bool) {
        let Archive { contents, listed, .. } = self;
        let bucket = contents.bucket.id;
        // Each line names its key once, in quotes.
        let is_kept = |line: &&str| line.split('"').nth(1).is_some_and(|key| !is_lost(bucket, key.as_bytes()));
        *listed = listed.lines().filter(is_kept).collect::<Vec<_>>().join("\n");
        contents.versions.retain(|version| !is_lost(bucket, &version.key));
        contents.uploads.retain(|(key, _)| !is_lost(bucket, key));
    }

    /// Aborts its uploads, and removes all versions that are not locked.
    pub(crate) fn empty(&mut self, cluster: &mut Cluster, oldest_first: bool) -> Result<(), String> {
        let (bucket, uploads, damaged) = (
            self.contents.bucket,
            std::mem::take(&mut self.contents.uploads),
            self.damaged.clone(),
        );
        self.contents.versions.retain(|version| version.is_held);
        at_some_node(cluster, async move |serving: Serving| {
            let (store, all, start) = (&serving.store, Bytes::new(), VersionMarker::default());
            let failed = |error: StoreError| format!("emptying the archive: {error:?}");
            for (key, upload) in uploads {
                match patiently(&serving, async || store.abort_upload(bucket, &key, upload).await).await {
                    Ok(()) | Err(StoreError::NoSuchUpload) => {}
                    Err(error) => return Err(failed(error)),
                }
            }
            let page = patiently(&serving, async || store.list_versions(bucket, (&all, &[]), &start, 1000).await).await;
            let mut rows = page.map_err(failed)?.rows;
            if oldest_first {
                rows.reverse();
            }
            for row in rows.iter().filter(|row| !damaged.contains(&row.row.key)) {
                match patiently(&serving, async || {
                    store.delete_version(bucket, &row.row.key, row.version, false).await
                })
                .await
                {
                    Ok(_) | Err(StoreError::Locked) => {}
                    Err(error) => return Err(failed(error)),
                }
            }
            Ok(())
        })?;
        self.list_again(cluster)
    }
}
