//! Linked buckets in the theme `Features`: a backup of the archive, and a bucket in the mode `WriteBack` whose clients write, read, evict and
//! flush while the remote is unreliable. No acknowledged write is lost, the remote never goes back, and after a flush both sides are equal.
//! A third bucket has the mode `ReadOnly`. Between events, the remote loses and changes objects.

pub mod client;
mod ledger;
mod read_only;
mod wrong_remote;

use crate::archive::{self, at_some_node, patiently};
use crate::cluster::Cluster;
use crate::features::{Feature, Scenario};
use crate::history::History;
use crate::node::Serving;
use crate::random::Random;
use crate::remote::Remote;
use crate::workload::{AtWork, Shift};
use client::{LinkClient, settings};
use ledger::Ledger;
use openlake_object::{LinkOperation, Mode, StoreError};
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

const NAME: &str = "linked";
const CLIENTS: usize = 3;
const KEYS_PER_CLIENT: usize = 3;
/// Empty, inline and bulk.
const SIZES: [u64; 5] = [0, 100, 5_000, 20_000, 300_000];
/// Less than the keys can have, so that the leader evicts.
const QUOTA_BYTES: u64 = 1_000_000;
const UNRELIABLE_PERCENT: u64 = 15;

fn key_of(number: usize) -> String {
    let name = ["shard-0", "shard-1", ".metadata"][number % KEYS_PER_CLIENT];
    format!("job-{}/{name}", number / KEYS_PER_CLIENT)
}

fn keys() -> impl Iterator<Item = String> {
    (0..CLIENTS * KEYS_PER_CLIENT).map(key_of)
}

/// Whether a request may fail like this while nodes, drives and the remote do.
fn is_excused(error: &StoreError) -> bool {
    match error {
        StoreError::Unavailable(_) | StoreError::Unknown(_) | StoreError::Busy | StoreError::Moved => true,
        StoreError::Body(error) => error.code == "SlowDown",
        _ => false,
    }
}

/// The links of a run. Without the features it does nothing.
#[derive(Clone)]
pub(crate) struct Linked {
    remote: Remote,
    scenario: Scenario,
    history: History,
    ledger: Rc<RefCell<Ledger>>,
}

impl Linked {
    pub fn new(cluster: &Cluster, scenario: &Scenario) -> Linked {
        let (remote, ledger) = (cluster.remote.clone(), Rc::<RefCell<Ledger>>::default());
        let uploads = ledger.clone();
        remote.on_change(
            move |key, objects| match key.split_once('/').zip(objects.get(key).and_then(|object| object.value())) {
                Some(((NAME, key), value)) => uploads.borrow_mut().check_upload(key, value),
                _ => Ok(()),
            },
        );
        Linked {
            remote,
            scenario: scenario.clone(),
            history: cluster.history().clone(),
            ledger,
        }
    }

    /// Runs a task with a client of a feature's bucket, if the run has the feature.
    fn with(
        &self,
        cluster: &mut Cluster,
        feature: Feature,
        task: impl AsyncFnOnce(Linked, LinkClient) -> Result<(), String> + 'static,
    ) -> Result<(), String> {
        if !self.scenario.has(feature) {
            return Ok(());
        }
        let name = match feature {
            Feature::Backup => archive::NAME,
            Feature::ReadOnly => read_only::NAME,
            _ => NAME,
        };
        let linked = self.clone();
        at_some_node(cluster, async move |serving: Serving| {
            task(linked, LinkClient::new(serving, name)).await
        })
    }

    /// Links the archive, which has objects by now, and new buckets, whose remotes have some.
    pub fn link(&self, cluster: &mut Cluster) -> Result<(), String> {
        self.with(cluster, Feature::Backup, async |_, client: LinkClient| {
            let link = async || client.links.link(client.name, settings(client.name, Mode::Backup)).await;
            patiently(&client.serving, link)
                .await
                .map_err(|error| format!("linking the archive: {error:?}"))
        })?;
        self.with(cluster, Feature::WriteBack, async |linked: Linked, client: LinkClient| {
            for (key, size) in keys().step_by(2).zip(SIZES) {
                let value = linked.ledger.borrow_mut().new_value();
                linked.remote.write(&format!("{NAME}/{key}"), value, size);
                linked.ledger.borrow_mut().acknowledge(&key, Some(value), false);
            }
            let created = patiently(&client.serving, async || linked.create(&client, Mode::WriteBack, QUOTA_BYTES).await).await;
            created.map_err(|error| format!("linking a bucket: {error:?}"))
        })?;
        self.with(cluster, Feature::ReadOnly, Linked::link_read_only)
    }

    async fn create(&self, client: &LinkClient, mode: Mode, quota_bytes: u64) -> Result<(), StoreError> {
        match client.store.catalog.create_bucket(client.name).await {
            Ok(_) | Err(StoreError::PreconditionFailed) => {}
            Err(error) => return Err(error),
        }
        if self.scenario.has(Feature::Encryption) {
            client.set("encryption", "AES256\n".to_owned()).await?;
        }
        if self.scenario.has(Feature::Quota) {
            client.set("quota", format!("bytes {quota_bytes}\n")).await?;
        }
        client.links.link(client.name, settings(client.name, mode)).await
    }

    /// Makes the remote unreliable, and starts clients that work until the shift is over or their node dies.
    pub fn disturb(&self, cluster: &Cluster, shift: Rc<Shift>, mut random: Random) {
        self.remote.make_unreliable(UNRELIABLE_PERCENT, random.split());
        let nodes: Vec<Serving> = cluster.members().filter_map(|node| cluster.serving(node)).collect();
        for number in (0..CLIENTS).filter(|_| self.scenario.has(Feature::WriteBack)) {
            if let Some(serving) = random.pick(&nodes) {
                let client = LinkClient::new(serving.clone(), NAME);
                serving
                    .runtime
                    .spawn(self.clone().work(client, number, shift.clone(), random.split()));
            }
        }
        for _ in (0..read_only::CLIENTS).filter(|_| self.scenario.has(Feature::ReadOnly)) {
            if let Some(serving) = random.pick(&nodes) {
                let client = LinkClient::new(serving.clone(), read_only::NAME);
                serving.runtime.spawn(self.clone().read(client, shift.clone(), random.split()));
            }
        }
    }

    pub fn repair(&self) {
        self.remote.repair();
    }

    async fn work(self, client: LinkClient, number: usize, shift: Rc<Shift>, mut random: Random) {
        let (at_work, runtime) = (AtWork::begin(shift), &client.serving.runtime);
        while !at_work.is_over() {
            let key = key_of(number * KEYS_PER_CLIENT + random.below(KEYS_PER_CLIENT as u64) as usize);
            let done = match random.below(10) {
                0..3 => self.change(&client, &key, random.pick(&SIZES).copied(), random.percent(25)).await,
                3 => self.change(&client, &key, None, false).await,
                4..8 => {
                    let check = |found| self.ledger.borrow_mut().check_read(&key, found).map_err(StoreError::Invalid);
                    client.get(&key, None).await.and_then(check)
                }
                8 => client.links.step(NAME, LinkOperation::Evict, &key, None).await.map(drop),
                _ => {
                    let operation = if random.percent(50) {
                        LinkOperation::Flush
                    } else {
                        LinkOperation::Sync
                    };
                    client.import_or_flush(operation, "").await
                }
            };
            self.history.event(runtime.now(), &format!("linked {key}: {done:?}"));
            match done {
                Err(StoreError::QuotaExceeded(_) | StoreError::Full) | Ok(()) => {}
                Err(error) if is_excused(&error) => {}
                Err(error) => self
                    .history
                    .problem(runtime.now(), format!("a client of the linked key {key}: {error:?}")),
            }
            client.sleep(Duration::from_millis(random.between(1, 300))).await;
        }
    }

    /// Without a size, it deletes the key.
    async fn change(&self, client: &LinkClient, key: &str, size: Option<u64>, prefers_parts: bool) -> Result<(), StoreError> {
        let value = size.map(|_| self.ledger.borrow_mut().new_value());
        let was_unknown = self.ledger.borrow_mut().begin(key, value);
        self.history.event(
            client.serving.runtime.now(),
            &format!("linked {key}: writing {value:?} with {size:?} bytes"),
        );
        match value.zip(size) {
            Some((value, size)) if prefers_parts && self.scenario.has(Feature::Uploads) => {
                drop(client.put_in_parts(key, value, size).await?)
            }
            Some((value, size)) => drop(client.put(key, value, size).await?),
            None => client.delete(key).await?,
        }
        self.ledger.borrow_mut().acknowledge(key, value, was_unknown);
        Ok(())
    }

    /// A write-off loses these keys of the archive without deleting them. The other buckets get their keys back from the remote.
    pub fn forget(&self, is_lost: impl Fn(&[u8]) -> bool) {
        for key in self.remote.objects().keys() {
            if key
                .split_once('/')
                .is_some_and(|(bucket, key)| bucket == archive::NAME && is_lost(key.as_bytes()))
            {
                self.remote.delete(key);
            }
        }
    }

    /// Once nothing is broken and clients have ended. It leaves every key fetched that fits, because stubs would hide leaked space.
    pub fn check(&self, cluster: &mut Cluster) -> Result<(), String> {
        self.with(cluster, Feature::ReadOnly, async |linked: Linked, client: LinkClient| {
            linked.follow_remote(&client, Linked::vary_remote).await
        })?;
        self.check_uploads(cluster)
    }

    fn check_uploads(&self, cluster: &mut Cluster) -> Result<(), String> {
        self.with(cluster, Feature::Backup, async |linked: Linked, client: LinkClient| {
            linked.history.count("backups compared");
            client.flush_and_compare(&linked.remote).await?;
            linked.spoil_and_repair(&client).await
        })?;
        self.with(cluster, Feature::WriteBack, async |linked: Linked, client: LinkClient| {
            client.flush_and_compare(&linked.remote).await?;
            linked.empty_and_restore(&client).await?;
            let evicted = client.operate(LinkOperation::Evict).await;
            let evicted = evicted.map_err(|error| format!("evicting: {error:?}"))?;
            linked.history.count_many("linked keys evicted", evicted.objects as usize);
            for key in keys() {
                let found = patiently(&client.serving, async || client.get(&key, None).await).await;
                let found = found.map_err(|error| format!("reading the linked key {key}: {error:?}"))?;
                linked.ledger.borrow_mut().settle(&key, found)?;
            }
            Ok(())
        })
    }

    /// Deletes all keys of the second and third bucket, and checks all three.
    pub fn empty(&self, cluster: &mut Cluster) -> Result<(), String> {
        self.with(cluster, Feature::ReadOnly, async |linked: Linked, client: LinkClient| {
            linked.follow_remote(&client, Linked::empty_remote).await
        })?;
        self.with(cluster, Feature::WriteBack, async |linked: Linked, client: LinkClient| {
            for key in keys() {
                let deleted = patiently(&client.serving, async || linked.change(&client, &key, None, false).await).await;
                deleted.map_err(|error| format!("deleting the linked key {key}: {error:?}"))?;
            }
            Ok(())
        })?;
        self.check_uploads(cluster)
    }
}
