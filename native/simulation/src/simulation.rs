//! One run: a cluster starts, works under faults, is repaired, and must then meet every guarantee.

mod aging;
mod features;
mod pools;

use crate::cache::Cache;
use crate::checkers;
use crate::client::Client;
use crate::cluster::{Cluster, RECOVERY_TIMEOUT};
use crate::faults::{Fault, Faults};
use crate::features::Feature;
use crate::history::History;
use crate::leftovers;
use crate::plan::Plan;
use crate::random::Random;
use crate::values::{BUCKET, Values};
use crate::versions;
use crate::workload::{self, Shift};
use openlake_fabric::SimMemory;
use openlake_object::{StoreError, Versioning};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// What a run found.
#[derive(Clone, Debug, Default)]
pub struct Report {
    pub seed: u64,
    /// Equal for equal seeds, or the run cannot be replayed.
    pub hash: u64,
    pub events: u64,
    pub simulated: Duration,
    pub counts: BTreeMap<&'static str, u64>,
    /// What must never happen, and did.
    pub problems: Vec<String>,
}

/// Until committed marks are durable everywhere and unmarked versions are settled (both within about a second).
const CALM: Duration = Duration::from_secs(5);
/// No task of a client takes longer, however often it repeats a request.
const LONGEST_TASK: Duration = Duration::from_secs(120);
/// Between two tries to create the bucket.
const CREATED_AGAIN: Duration = Duration::from_millis(100);

/// Runs a plan to its end.
pub fn run(plan: &Plan, verbose: bool) -> Report {
    openlake_drive::mutation::switch_on(plan.mutation);
    let history = History::new(verbose);
    let mut random = Random::new(plan.seed ^ 0x5eed);
    let mut cluster = Cluster::new(random.bits(), (plan.shape, plan.cores), plan.world.clone(), history.clone());
    if plan.encrypted {
        cluster.encrypt();
    }
    if let Some((shape, weight)) = plan.script.as_ref().and_then(|script| script.second_pool) {
        cluster.add_initial_pool(shape, weight);
    }
    if plan.faults.kinds.contains(&Fault::Replace) || plan.script.is_some() || plan.scenario.is_some() {
        cluster.allow_replacements();
    }
    if let Some(scenario) = &plan.scenario {
        features::equip(&mut cluster, scenario);
    }
    let memory = SimMemory::default();
    if plan.transfers.is_some() {
        cluster.share_memory(&memory);
    }
    memory.set_faults(plan.transfers.unwrap_or_default());
    let run = Run {
        plan,
        history: history.clone(),
        values: Rc::new(Values::new(plan.keys)),
        shift: Rc::default(),
        cache: plan.cache.map(Cache::new),
    };
    let ended = run.live(&mut cluster, &mut random);
    if ended.is_none() {
        history.problem(cluster.now(), "the run stopped early".to_owned());
    }
    checkers::check_histories(&history, &run.values, cluster.now());
    Cache::check_histories(&history, cluster.now());
    for problem in memory.problems() {
        history.problem(cluster.now(), problem);
    }
    let drives = (0..cluster.nodes())
        .filter_map(|node| cluster.serving(node))
        .flat_map(|serving| serving.drives);
    history.count_many("drives that discarded", drives.filter(|drive| drive.status().discards > 0).count());
    history.count_many("transfers by RDMA", memory.counts().transfers as usize);
    history.count_many("transfers that came too late", memory.counts().too_late as usize);
    Report {
        seed: plan.seed,
        hash: history.hash() ^ cluster.event_hash(),
        events: history.events(),
        simulated: Duration::from_nanos(cluster.now().0),
        counts: history.counts(),
        problems: history.problems(),
    }
}

#[derive(Clone)]
struct Run<'plan> {
    plan: &'plan Plan,
    history: History,
    values: Rc<Values>,
    shift: Rc<Shift>,
    cache: Option<Cache>,
}

impl Run<'_> {
    /// `None`: what follows makes no sense after the problem just noted.
    fn live(&self, cluster: &mut Cluster, random: &mut Random) -> Option<()> {
        self.history.event(cluster.now(), &format!("{:?}", self.plan));
        if self.plan.is_aged() {
            self.age(cluster)?;
        } else {
            self.come_up(cluster)?;
        }
        if let Some(script) = &self.plan.script {
            return self.change_pools(cluster, random, script);
        }
        if let Some(scenario) = &self.plan.scenario {
            return self.combine_features(cluster, random, scenario);
        }
        self.employ_clients(cluster, random.bits());
        let until_ms = cluster.now_ms() + self.plan.load_ms;
        let mut faults = Faults::new(self.plan.faults.clone(), random.split(), cluster, self.plan.world.reset_probability);
        cluster.set_disk_error_probability(self.plan.disk_error_probability);
        faults.run(cluster, until_ms);
        self.shift.end();
        self.repair(cluster, &mut faults)?;
        self.clients_end(cluster)?;
        cluster.run_for(CALM);
        checkers::read_everything(cluster, &self.values, "after all faults were repaired");
        checkers::wait_until_healed(cluster, &self.values);
        checkers::read_everything(cluster, &self.values, "after everything was healed");
        versions::read_all(cluster, &self.values, "after everything was healed");
        self.check_cache(cluster);
        if !self.plan.is_versioned() {
            leftovers::replace_uploads(cluster, &self.values, random);
        }
        if random.percent(30) && self.plan.shape.losable() > 0 {
            return self.rot(cluster, random);
        }
        if random.percent(60) {
            let all: Vec<usize> = (0..self.values.keys.len()).collect();
            self.lose(cluster, random, self.plan.shape.losable(), &all, "nodes as may be lost at any time")?;
        }
        if random.percent(60) {
            // Links to nodes that were unavailable have to come up first, or they miss the writes.
            cluster.run_for(CALM);
            checkers::write_everything(cluster, &self.values, random);
            cluster.run_for(CALM);
            let redundant = checkers::fully_redundant_keys(cluster, &self.values);
            self.history.count_many("keys fully redundant", redundant.len());
            self.history.count_many("keys degraded", self.values.keys.len() - redundant.len());
            self.lose(
                cluster,
                random,
                self.plan.shape.losable_when_healthy(),
                &redundant,
                "nodes as may be lost when all keys are fully redundant",
            )?;
        }
        if random.percent(60) {
            (0..cluster.nodes()).for_each(|node| cluster.cut_power(node));
            self.all_serve(cluster, "after a power cut of all nodes")?;
            checkers::read_everything(cluster, &self.values, "after a power cut of all nodes");
        }
        Some(())
    }

    fn repair(&self, cluster: &mut Cluster, faults: &mut Faults) -> Option<()> {
        faults.repair_all(cluster);
        cluster.repair_nics();
        cluster.set_reset_probability(0.0);
        cluster.set_disk_error_probability(0.0);
        self.all_serve(cluster, "after all faults were repaired")?;
        (0..cluster.nodes())
            .filter(|&node| cluster.lacks_drives(node))
            .collect::<Vec<_>>()
            .into_iter()
            .for_each(|node| cluster.restart(node));
        self.all_serve(cluster, "after all faults were repaired")?;
        let is_any_slow = cluster.slow_members().iter().any(|listed| !listed.is_empty());
        self.history.count_many("runs that end with a slow member", is_any_slow.into());
        Some(())
    }

    /// Bits rot on as many nodes as may be lost: no wrong byte is served, and everything stays readable, also after restarts.
    fn rot(&self, cluster: &mut Cluster, random: &mut Random) -> Option<()> {
        let nodes = random.choose(cluster.nodes(), self.plan.shape.losable());
        // Damage to the last batches of a log looks like a torn write, and only a later root distinguishes the two. So each drive is closed
        // cleanly first, which writes one; all that matters is then before it.
        nodes.iter().for_each(|&node| cluster.restart(node));
        self.all_serve(cluster, "after restarts in order")?;
        cluster.run_for(CALM);
        for &node in &nodes {
            let count = random.between(1, 20) as usize;
            cluster.rot(node, count, random);
        }
        checkers::read_everything(cluster, &self.values, "after bits rotted");
        for &node in &nodes {
            match random.below(3) {
                0 => cluster.restart(node),
                1 => cluster.kill(node),
                _ => cluster.cut_power(node),
            }
        }
        self.all_serve(cluster, "after bits rotted and their nodes were restarted")?;
        cluster.run_for(CALM);
        checkers::read_everything(cluster, &self.values, "after bits rotted and their nodes were restarted");
        // A drive that is damaged beyond use is replaced.
        for &node in &nodes {
            if cluster.lacks_drives(node) {
                cluster.wipe(node);
            }
        }
        self.all_serve(cluster, "after drives damaged beyond use were replaced")?;
        checkers::wait_until_healed(cluster, &self.values);
        checkers::read_everything(cluster, &self.values, "after what had rotted was healed");
        Some(())
    }

    fn come_up(&self, cluster: &mut Cluster) -> Option<()> {
        self.all_serve(cluster, "at first")?;
        let first = cluster.serving(0)?;
        let (store, runtime) = (first.store.clone(), first.runtime.clone());
        let versioned = self.plan.is_versioned();
        let created = cluster.run_on(&first.runtime, RECOVERY_TIMEOUT, async move {
            loop {
                let created = store.catalog.create_bucket(BUCKET).await;
                let created = match created {
                    Ok(_) | Err(StoreError::PreconditionFailed) if versioned => {
                        store.catalog.set_versioning(BUCKET, Versioning::Enabled).await
                    }
                    created => created.map(drop),
                };
                match created {
                    // A connection may break just now, and drives that were just opened may not serve yet.
                    Err(StoreError::Unavailable(_) | StoreError::Unknown(_)) => runtime.sleep(CREATED_AGAIN).await,
                    result => return result,
                }
            }
        });
        match created {
            Some(Ok(_) | Err(StoreError::PreconditionFailed)) => {}
            other => {
                self.history
                    .problem(cluster.now(), format!("creating the bucket ended with {other:?}"));
                return None;
            }
        }
        cluster.end_bootstrap();
        self.cache.as_ref().map_or(Some(()), |cache| cache.create(cluster))
    }

    fn check_cache(&self, cluster: &mut Cluster) {
        if let Some(cache) = &self.cache {
            let is_nearly_full = self
                .plan
                .scenario
                .as_ref()
                .is_some_and(|scenario| scenario.has(Feature::NearlyFull));
            cache.check_recovery(cluster, !is_nearly_full);
        }
    }

    fn all_serve(&self, cluster: &mut Cluster, when: &str) -> Option<()> {
        cluster.start_all();
        if !cluster.wait_until_serving(RECOVERY_TIMEOUT) {
            self.history
                .problem(cluster.now(), format!("not all nodes serve {when}: {:?}", cluster.joining()));
            return None;
        }
        Some(())
    }

    /// Nothing is in flight any more: a request that a client retries until it is answered may change a key as late as that.
    fn clients_end(&self, cluster: &mut Cluster) -> Option<()> {
        let until = cluster.now().0 + LONGEST_TASK.as_nanos() as u64;
        while self.shift.is_anyone_working() && cluster.now().0 < until {
            cluster.run_for(Duration::from_millis(100));
        }
        if self.shift.is_anyone_working() {
            let text = format!("a client still works {} s after its last task", LONGEST_TASK.as_secs());
            self.history.problem(cluster.now(), text);
            return None;
        }
        Some(())
    }

    /// Clients on every node that serves or will serve.
    fn employ_clients(&self, cluster: &mut Cluster, seed: u64) {
        let (history, values, shift) = (self.history.clone(), self.values.clone(), self.shift.clone());
        let (mix, count, cache) = (self.plan.mix.clone(), self.plan.clients_per_node, self.cache.clone());
        let discards = self.plan.discards;
        let listener: crate::cluster::ServingListener = Rc::new(move |node, start, serving| {
            if discards {
                serving.drives.iter().for_each(|drive| drive.start_discards(crate::node::DISCARDS));
            }
            for number in 0..count {
                let name = format!("client {node}.{start}.{number}");
                let store = serving
                    .stores
                    .get((number + start + node) % serving.stores.len())
                    .unwrap_or(&serving.store)
                    .clone();
                let runtime = serving.runtime.clone();
                let client = Client {
                    name,
                    runtime,
                    store,
                    history: history.clone(),
                    memory: serving.memory.clone(),
                    values: values.clone(),
                };
                let random = Random::new(seed ^ ((node as u64) << 32) ^ ((start as u64) << 8) ^ number as u64);
                if let Some(cache) = &cache {
                    cache.employ(&client, random.clone().split(), mix.clone(), shift.clone());
                }
                serving.runtime.spawn(workload::work(client, random, mix.clone(), shift.clone()));
            }
        });
        for node in 0..cluster.nodes() {
            if let Some(serving) = cluster.serving(node) {
                listener(node, 0, &serving);
            }
        }
        cluster.on_serving(listener);
    }

    /// Stops `count` nodes, reads `keys`, and starts them again.
    fn lose(&self, cluster: &mut Cluster, random: &mut Random, count: usize, keys: &[usize], what: &str) -> Option<()> {
        if count == 0 {
            return Some(());
        }
        for node in random.choose(cluster.nodes(), count) {
            cluster.cut_power(node);
        }
        checkers::read_keys(cluster, &self.values, keys, &format!("without as many {what}"));
        self.all_serve(cluster, "after lost nodes came back")
    }
}
