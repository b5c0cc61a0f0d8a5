//! What a run of the reference cluster has measured, and the goal for each figure.

use super::size::{PAUSE, Reference};
use super::traffic::Traffic;
use openlake_fabric::SimEndpointCounts;
use std::fmt;
use std::time::Duration;

/// The first problems are the most informative.
const PROBLEMS_PRINTED: usize = 10;

/// The cost of a relayed GET.
#[derive(Clone, Copy, Debug)]
pub struct GetCost {
    pub calls_per_mib: f64,
    pub time: Duration,
}

#[derive(Clone, Copy, Debug)]
pub struct WithSlowMember {
    /// All nodes name it with its cause, and no other member.
    pub is_named: bool,
    /// The median time of a relayed GET through the other nodes, before and afterwards.
    pub sound_get: Duration,
    pub get: Duration,
}

/// Displayed as a table.
pub struct Figures {
    pub(super) reference: Reference,
    pub(super) requests: u64,
    pub(super) problems: Vec<String>,
    pub(super) traffic: Traffic,
    pub(super) holder_share: f64,
    /// Of each node.
    pub(super) endpoints: Vec<SimEndpointCounts>,
    pub(super) endpoint_limit_bytes: u64,
    /// Of the client that has the most.
    pub(super) connections: usize,
    pub(super) open_after_pause: usize,
    pub(super) setups_after_pause: usize,
    pub(super) messages_per_mib: f64,
    pub(super) idle_get: GetCost,
    pub(super) busy_get: GetCost,
    pub(super) with_slow_member: Option<WithSlowMember>,
}

struct Row {
    what: String,
    value: String,
    goal: String,
    is_met: bool,
}

fn row(what: &str, value: String, goal: &str, is_met: bool) -> Row {
    let (what, goal) = (what.to_owned(), goal.to_owned());
    Row { what, value, goal, is_met }
}

fn share(what: &str, share: f64, least_percent: f64) -> Row {
    let (percent, goal) = (100.0 * share, format!("at least {least_percent} %"));
    row(what, format!("{percent:.1} %"), &goal, percent >= least_percent)
}

impl Figures {
    /// The figures that miss their goal.
    pub fn misses(&self) -> Vec<String> {
        self.rows().into_iter().filter(|row| !row.is_met).map(|row| row.what).collect()
    }

    fn rows(&self) -> Vec<Row> {
        let (path, bulk) = match self.reference.has_tls {
            true => ("rdma_encrypted", "Bulk bytes between nodes by encrypted RDMA, with mTLS"),
            false => ("rdma", "Bulk bytes between nodes by RDMA"),
        };
        let busiest = self.endpoints.iter().max_by_key(|node| (node.needed, node.pinned_bytes));
        let SimEndpointCounts {
            needed,
            opened,
            pinned_bytes,
            ..
        } = busiest.copied().unwrap_or_default();
        let (idle, busy, most_connections) = (self.idle_get, self.busy_get, 2 * self.reference.nodes);
        let cost = |cost: GetCost| format!("{:.2}, in {} ms", cost.calls_per_mib, cost.time.as_millis());
        let mut rows = vec![
            row(
                "Failed requests",
                format!("{} of {}", self.problems.len(), self.requests),
                "none",
                self.problems.is_empty(),
            ),
            share(bulk, self.traffic.share_of(path), 99.0),
            // It does not depend on what the nodes count.
            share(
                "The same of all bytes on the networks, with small messages",
                self.traffic.rdma_share(),
                97.0,
            ),
            share(
                "Bytes of a hot file that its holders write into the clients",
                self.holder_share,
                99.0,
            ),
            row(
                "RDMA endpoints of a node that fit into memory",
                format!(
                    "{opened} of {needed}, in {} of {} MiB",
                    pinned_bytes >> 20,
                    self.endpoint_limit_bytes >> 20
                ),
                "all",
                self.endpoints.iter().all(|node| node.refusals == 0),
            ),
            row(
                "Queue pairs of a client's NIC",
                self.connections.to_string(),
                &format!("at most {most_connections}"),
                self.connections <= most_connections,
            ),
            row(
                &format!("The same after {} idle seconds", PAUSE.as_secs()),
                format!("{} kept, {} new", self.open_after_pause, self.setups_after_pause),
                "all kept",
                self.open_after_pause == self.connections,
            ),
            row(
                "Messages for each MiB of a GET by RDMA",
                format!("{:.1}", self.messages_per_mib),
                "at most 8",
                self.messages_per_mib <= 8.0,
            ),
            row(
                "Calls for each MiB of a relayed GET",
                cost(idle),
                "at most 3",
                idle.calls_per_mib <= 3.0,
            ),
            row(
                "The same beside a checkpoint",
                cost(busy),
                "at most 1.5 times as many",
                busy.calls_per_mib <= 1.5 * idle.calls_per_mib,
            ),
        ];
        rows.extend(self.with_slow_member.map(|WithSlowMember { is_named, sound_get, get }| {
            let named = if is_named { "named" } else { "not named" };
            row(
                "A relayed GET with a slow member",
                format!("{} ms instead of {}; {named}", get.as_millis(), sound_get.as_millis()),
                "at most 1.5 times as long; named",
                is_named && get <= sound_get * 3 / 2,
            )
        }));
        rows
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Reference {
            nodes,
            drives,
            cores,
            nics,
            clients,
            ..
        } = self.reference;
        writeln!(
            out,
            "| {nodes} nodes with {drives} drives, {cores} cores and {nics} NICs; {clients} clients | Simulated | Goal |"
        )?;
        writeln!(out, "|---|---|---|")?;
        for Row { what, value, goal, is_met } in self.rows() {
            writeln!(out, "| {what} | {value} | {goal}{} |", if is_met { "" } else { ": MISSED" })?;
        }
        writeln!(out, "\nBytes between nodes, by path and reason:")?;
        for ((path, reason), bytes) in &self.traffic.counted {
            writeln!(out, "{:>9} KiB {}", bytes >> 10, format!("{path} {reason}").trim_end())?;
        }
        self.problems
            .iter()
            .take(PROBLEMS_PRINTED)
            .try_for_each(|problem| writeln!(out, "  - {problem}"))
    }
}
