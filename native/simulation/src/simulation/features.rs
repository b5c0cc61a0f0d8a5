//! A run in which features meet events. Each event begins under load and faults. Once these end, its work must finish, the archive must be
//! whole, and space must be conserved.

use super::pools::{FINISH_MS, operate};
use super::{CALM, Run};
use crate::archive::Archive;
use crate::client::Client;
use crate::cluster::{Cluster, RECOVERY_TIMEOUT};
use crate::faults::{Fault, Faults};
use crate::features::{Event, Feature, Scenario};
use crate::linearizability::When;
use crate::linked::Linked;
use crate::node::usual_healing;
use crate::operator::{Operator, PASS, Step};
use crate::random::Random;
use crate::values::BUCKET;
use crate::{checkers, space, unfinished};
use openlake_object::{HealOptions, place};
use std::rc::Rc;
use std::time::Duration;

/// Far smaller than real drives, so that a run can fill them.
const CAPACITY_BYTES: u64 = 32 << 20;
const SEGMENT_BYTES: u32 = 1 << 20;
/// With what clients add, this stays below the 85 % up to which the operator begins a move.
const NEARLY_FULL_PERCENT: u64 = 60;
const DELIVERY_MS: u64 = 200;
const WORK_LIMIT: Duration = Duration::from_secs(180);
/// Abandoned staged bytes and parts are freed after 15 minutes.
const SPACE_LIMIT: Duration = Duration::from_secs(20 * 60);
/// Until the copies of records are complete, as a write-off requires.
const COPIED: Duration = Duration::from_secs(60);

/// Before any node has started.
pub(super) fn equip(cluster: &mut Cluster, scenario: &Scenario) {
    if scenario.features.iter().any(|feature| feature.is_link()) {
        cluster.declare_remote();
    }
    cluster.set_capacity_bytes(CAPACITY_BYTES);
    cluster.set_segment_bytes(SEGMENT_BYTES);
    // The run has much data and long waits.
    cluster.set_healing(HealOptions {
        compare_every: Duration::from_secs(30),
        scrub_every: Duration::from_secs(300),
        ..usual_healing()
    });
}

/// Lets time pass until `check` succeeds, and returns its last error otherwise.
fn eventually(cluster: &mut Cluster, limit: Duration, check: impl Fn(&mut Cluster) -> Result<(), String>) -> Result<(), String> {
    let began = cluster.now();
    loop {
        let checked = check(cluster);
        let waited = cluster.now().since(began);
        if checked.is_ok() || waited >= limit {
            return checked;
        }
        cluster.run_for(Duration::from_secs(1).max(waited / 4).min(limit - waited));
    }
}

/// The pools that have a weight, oldest first.
fn pools_in_use(cluster: &Cluster) -> Vec<usize> {
    let is_in_use = |pool: &usize| cluster.layout().has_keys(cluster.pools()[*pool].sets.start);
    (0..cluster.pools().len()).filter(is_in_use).collect()
}

impl Run<'_> {
    /// The rest of a run, after the cluster has come up.
    pub(super) fn combine_features(&self, cluster: &mut Cluster, random: &mut Random, scenario: &Scenario) -> Option<()> {
        // The archive is written once all nodes are connected.
        cluster.run_for(CALM);
        let linked = &Linked::new(cluster, scenario);
        let written = write_archive(cluster, random, scenario, linked);
        let mut archive = self.expect(cluster, written)?;
        if scenario.has(Feature::Damage) {
            (0..cluster.nodes()).for_each(|node| cluster.restart(node));
            self.all_serve(cluster, "after a key was damaged")?;
        }
        self.check_settled(cluster, &archive, "before any event")?;
        let mut operator = Operator::new(DELIVERY_MS, random.split());
        for &event in &scenario.events {
            cluster.event(&format!("{event:?} begins"));
            let run = Run {
                shift: Rc::default(),
                ..self.clone()
            };
            run.undergo(cluster, (&mut operator, &mut archive, linked), random, (scenario, event))?;
        }
        self.check_cache(cluster);
        let emptied = archive.empty(cluster, random.percent(50));
        let emptied = emptied.and_then(|()| linked.empty(cluster));
        self.expect(cluster, emptied)?;
        self.check_settled(cluster, &archive, "after the archive was emptied")?;
        self.check_moved(cluster, &archive, "after the archive was emptied")
    }

    fn undergo(
        &self,
        cluster: &mut Cluster,
        (operator, archive, linked): (&mut Operator, &mut Archive, &Linked),
        random: &mut Random,
        (scenario, event): (&Scenario, Event),
    ) -> Option<()> {
        let (plan, when) = (self.plan, format!("after {event:?}"));
        let (pools, added) = (pools_in_use(cluster), cluster.pools().len());
        let members: Vec<usize> = cluster.members().collect();
        let chosen = random.choose(members.len(), 2);
        let (node, writer) = (members[chosen[0]], members[*chosen.last()?]);
        let mut fault_plan = plan.faults.clone();
        match event {
            Event::Outage => cluster.cut_power(node),
            Event::Backfill => {
                cluster.wipe(node);
                cluster.start(node);
            }
            Event::Replacement => {
                cluster.replace_machine(node, None);
                cluster.remove_replaced_machine();
                cluster.allow_replacements();
            }
            Event::Growth(shape) | Event::Move(shape) => {
                operator.order(&[
                    Step::Join(shape),
                    Step::Grow { pool: added, weight: 1 },
                    Step::EndMoves,
                    Step::AwaitPurge,
                ]);
                if event == Event::Move(shape) {
                    operator.order(&[Step::Decommission { pool: pools[0] }, Step::EndMoves, Step::AwaitPurge]);
                }
                if plan.shape.losable() > 0 && random.percent(30) {
                    fault_plan.nodes_blank = 1;
                    fault_plan.kinds.push(Fault::Wipe);
                }
            }
            Event::WriteOff => self.write_off(cluster, (archive, linked), *random.pick(&pools)?)?,
        }
        self.employ_clients(cluster, random.bits());
        let is_changed = event == Event::Outage || random.percent(50);
        let changes = is_changed.then(|| archive.change(cluster, writer, (scenario, self.shift.clone()), random.split()));
        linked.disturb(cluster, self.shift.clone(), random.split());
        let mut faults = Faults::new(fault_plan, random.split(), cluster, plan.world.reset_probability);
        let until_ms = cluster.now_ms() + plan.load_ms;
        operate(cluster, (operator, archive), plan.load_ms, |cluster, ms| faults.run(cluster, ms));
        faults.run(cluster, until_ms);
        operator.deliver_all(cluster);
        self.shift.end();
        linked.repair();
        self.repair(cluster, &mut faults)?;
        self.clients_end(cluster)?;

        if let Event::Move(_) = event {
            operator.order(&[Step::Remove { pool: pools[0] }]);
        }
        operate(cluster, (operator, archive), FINISH_MS, |cluster, _| cluster.run_for(PASS));
        if let Some(step) = operator.next_step() {
            let state = cluster.describe_rebalancing();
            return self.expect(
                cluster,
                Err(format!("work does not finish {when}: the operator waits before {step:?} {state}")),
            );
        }
        self.check_settled(cluster, archive, &when)?;
        checkers::wait_until_healed(cluster, &self.values);
        if let Some(changes) = changes {
            let accepted = archive.accept(cluster, changes);
            self.expect(cluster, accepted)?;
        }
        let compared = linked.check(cluster).map_err(|problem| format!("{when}: {problem}"));
        self.expect(cluster, compared)?;
        self.check_moved(cluster, archive, &when)?;
        let mut checked = archive.check_damaged(cluster);
        if scenario.has(Feature::Quota) {
            checked = checked.and_then(|()| archive.check_quota(cluster));
        }
        self.expect(cluster, checked.map_err(|problem| format!("{when}: {problem}")))
    }

    fn check_settled(&self, cluster: &mut Cluster, archive: &Archive, when: &str) -> Option<()> {
        let finished = eventually(cluster, WORK_LIMIT, |cluster| unfinished::check(cluster, archive));
        self.expect(
            cluster,
            finished.map_err(|problem| format!("work does not finish {when}: {problem}")),
        )?;
        let conserved = eventually(cluster, SPACE_LIMIT, |cluster| space::check(cluster, archive.damaged_bytes()));
        let conserved = conserved.map_err(|problem| {
            let details = space::explain(cluster).unwrap_or_default();
            format!("space is not conserved {when}: {problem}{details}")
        });
        self.expect(cluster, conserved)
    }

    /// Clients delete their lost keys, which makes the loss a part of each history.
    fn write_off(&self, cluster: &mut Cluster, (archive, linked): (&mut Archive, &Linked), pool: usize) -> Option<()> {
        cluster.run_for(COPIED);
        let (lost, sets) = (cluster.pools()[pool].sets.start, cluster.layout().sets.clone());
        let is_lost = move |bucket: u64, key: &[u8]| place(bucket, key, &sets).is_some_and(|position| sets[position].id == lost);
        archive.forget(&is_lost);
        linked.forget(|key| is_lost(archive.bucket_id(), key));
        cluster.write_off(lost);
        self.all_serve(cluster, "after a write-off")?;
        let client = Client::at(cluster, &self.values, cluster.first_member())?;
        let deleted = cluster.run_on(&client.runtime.clone(), RECOVERY_TIMEOUT, async move {
            let pause = async || client.runtime.sleep(PASS).await;
            let bucket = loop {
                match client.store.bucket(BUCKET).await {
                    Ok(bucket) => break bucket.id,
                    Err(_) => pause().await,
                }
            };
            for key in (0..client.values.keys.len()).filter(|key| is_lost(bucket, &client.key(*key))) {
                client.values.forget_versions(key);
                while !client.delete(key, When::Always).await {
                    pause().await;
                }
            }
        });
        self.expect(
            cluster,
            deleted.ok_or_else(|| "lost keys cannot be deleted after a write-off".to_owned()),
        )
    }
}

fn write_archive(cluster: &mut Cluster, random: &mut Random, scenario: &Scenario, linked: &Linked) -> Result<Archive, String> {
    let mut archive = Archive::write(cluster, 0, |_| 0)?;
    for _ in 0..random.between(4, 8) {
        archive.add_key(cluster, scenario, random.split())?;
    }
    while scenario.has(Feature::NearlyFull) && space::measure(cluster)?.iter().all(|set| set.full_percent() < NEARLY_FULL_PERCENT) {
        archive.add_key(cluster, scenario, random.split())?;
    }
    cluster
        .history()
        .count_many("pools nearly filled", usize::from(scenario.has(Feature::NearlyFull)));
    linked.link(cluster)?;
    if scenario.has(Feature::Damage) {
        // An unreadable version that is pending would hold up every flush.
        archive.damage(cluster, scenario, random.split(), |cluster| linked.check(cluster))?;
    }
    if scenario.has(Feature::Quota) {
        archive.set_quota(cluster, random.between(90, 150))?;
    }
    archive.list_again(cluster)?;
    Ok(archive)
}
