//! A cache bucket beside the durable one: its clients, and the checks of its promise (docs/internals/cache.md).

mod client;
mod promise;

use crate::client::Client;
use crate::cluster::{Cluster, RECOVERY_TIMEOUT};
use crate::history::History;
use crate::random::Random;
use crate::values::Values;
use crate::workload::{AtWork, Mix, Shift};
use client::{AMPLE, BUCKET, CacheClient, FIRST_KEY, KEYS};
use openlake_io::Instant;
use openlake_object::{CacheLimits, StoreError};
use std::rc::Rc;
use std::time::Duration;

const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// The cache bucket of a run. A cheap handle.
#[derive(Clone)]
pub(crate) struct Cache {
    limits: CacheLimits,
    values: Rc<Values>,
}

impl Cache {
    pub fn new(limits: CacheLimits) -> Cache {
        Cache {
            limits,
            values: Rc::new(Values::new(KEYS)),
        }
    }

    pub fn create(&self, cluster: &mut Cluster) -> Option<()> {
        let (client, limits) = (Client::at(cluster, &self.values, 0)?, self.limits);
        let runtime = client.runtime.clone();
        let created = cluster.run_on(&runtime, RECOVERY_TIMEOUT, async move {
            loop {
                match client.store.catalog.create_cache_bucket(BUCKET, limits).await {
                    // The cluster may still be starting.
                    Err(StoreError::Unavailable(_) | StoreError::Unknown(_)) => client.runtime.sleep(RETRY_PAUSE).await,
                    result => return result,
                }
            }
        });
        if !matches!(created, Some(Ok(_) | Err(StoreError::PreconditionFailed))) {
            let text = format!("creating the cache bucket ended with {created:?}");
            cluster.history().problem(cluster.now(), text);
            return None;
        }
        Some(())
    }

    /// Starts a client of the cache at the coordinator of a durable one.
    pub fn employ(&self, beside: &Client, mut random: Random, mix: Mix, shift: Rc<Shift>) {
        let client = Client {
            name: format!("cache {}", beside.name),
            values: self.values.clone(),
            ..beside.clone()
        };
        let (client, limits) = (CacheClient::new(client), self.limits);
        beside.runtime.spawn(async move {
            let (at_work, runtime) = (AtWork::begin(shift), client.runtime());
            while !at_work.is_over() {
                runtime.sleep(Duration::from_micros(random.between(0, mix.pause_ms * 1000))).await;
                if random.percent(mix.abandon_percent) {
                    let timeout = Duration::from_micros(random.between(100, 300_000));
                    let _ = runtime.timeout(timeout, client.step(&mut random, &mix, limits)).await;
                } else {
                    client.step(&mut random, &mix, limits).await;
                }
            }
        });
    }

    /// Reads every key at every node, and then requires that each key is stored again. A cache that stays empty keeps its promise too.
    /// Without `has_space`, durable data may have taken all segments that a drive can lend, and it then declines writes.
    pub fn check_recovery(&self, cluster: &mut Cluster, has_space: bool) {
        let clients = cluster.members().filter_map(|node| Client::at(cluster, &self.values, node));
        let clients: Vec<_> = clients.map(|client| Rc::new(CacheClient::new(client))).collect();
        for client in &clients {
            let reader = client.clone();
            cluster.run_on(&client.runtime(), RECOVERY_TIMEOUT, async move {
                for key in 0..KEYS {
                    reader.get(key, None).await;
                }
            });
        }
        if !has_space {
            return;
        }
        for (key, client) in (0..KEYS).zip(clients.iter().cycle()) {
            let writer = client.clone();
            let stored = cluster.run_on(&client.runtime(), RECOVERY_TIMEOUT, async move {
                while !((key > 0 || writer.resize(AMPLE).await) && writer.stores(key).await) {
                    writer.runtime().sleep(RETRY_PAUSE).await;
                }
            });
            if stored.is_none() {
                let text = format!("the cache does not store key {key} after all faults were repaired");
                return cluster.history().problem(cluster.now(), text);
            }
        }
    }

    /// Reports every key whose history breaks the promise.
    pub fn check_histories(history: &History, now: Instant) {
        for key in FIRST_KEY..FIRST_KEY + KEYS {
            let (operations, numbers) = history.of_key(key);
            if let Err((why, involved)) = promise::check(&operations) {
                let involved: Vec<usize> = involved.into_iter().map(|index| numbers[index]).collect();
                history.problem(now, format!("cache key {key}: {why}\n{}", history.describe(&involved)));
            }
        }
    }
}
