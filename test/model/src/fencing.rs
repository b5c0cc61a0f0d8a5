//! A separate model of fencing (protocol.md, "Replaced machines"): members of one set get new machines while the previous ones may keep
//! running. Any machine coordinates one write, and after its acknowledgement any machine coordinates one read, which must find it.
//!
//! Each member has one slot, and one further node has none. One change of the configuration replaces the members. A node learns of it at
//! any time, which stands for a handshake with any peer, and a partition is a step that happens late or never. The barrier and the
//! backfill of a new drive are one step, because the main model covers their order.

use crate::reachable::{changed, reachable};

/// A mutation, with the rule that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// 1: a node takes over the lower incarnations of a stale peer.
    LowersIncarnation,
    /// 2: a coordinator sends requests to a machine that it knows to be replaced.
    TalksToReplaced,
    /// 3: a node keeps serving sessions that predate a replacement.
    ServesStalePeers,
    /// 3: a node listens after a restart before it enforces its configuration.
    ListensBeforeEnforcing,
    /// 4: an operation that heard from a replaced machine goes on.
    KeepsResponses,
    /// 5: one confirmation too few is enough.
    FewConfirmations,
    /// 5: a node confirms what it has only heard from a peer.
    ConfirmsUnconfigured,
    /// 5: a node confirms during the grace period of its sessions.
    ConfirmsUnenforced,
}

/// An erasure set and what happens to it.
#[derive(Clone, Copy, Debug)]
pub struct Set {
    pub slots: usize,
    pub data: usize,
    /// The first members get a new machine.
    pub replaced: usize,
    /// The last members are down for good, and are not replaced.
    pub down: usize,
    /// Members whose previous machine is powered off before the new one starts, one bit each.
    pub powered_off: u8,
    pub bug: Bug,
}

const SLOTS: usize = 4;
const REPLACED: usize = 2;
/// Machines by number: the first one of each member, the node without a slot, and the new ones.
const OUTSIDER: usize = SLOTS;
const NEW: usize = OUTSIDER + 1;
const MACHINES: usize = NEW + REPLACED;
/// Members by their slots.
type Mask = u8;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Machine {
    /// The node has the replacement in its configuration, knows of it, and demands that its peers do.
    configured: bool,
    known: bool,
    enforced: bool,
    has_write: bool,
    /// The drive's minimum ballot is above that of the write.
    refuses_write: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Operation {
    coordinator: u8,
    responded: Mask,
    /// The first machine of a replaced member responded.
    heard_previous: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    machines: [Machine; MACHINES],
    is_replaced: bool,
    adopted: Mask,
    /// By replaced member: who has confirmed its new machine.
    confirmed: [Mask; REPLACED],
    /// The write until it is acknowledged, then the read.
    operation: Option<Operation>,
    is_acknowledged: bool,
}

/// Explores every history. Returns whether all new drives are adopted in one of them, or else the violation.
pub fn heals(set: Set) -> Result<bool, &'static str> {
    assert!(set.slots <= SLOTS && set.replaced <= REPLACED, "{set:?} is too large");
    let is_stale = |state: &State| state.is_acknowledged && state.operation.is_some_and(|read| count(read.responded) >= set.read());
    let check = |state: &State| is_stale(state).then_some("a read misses an acknowledged write");
    let states = reachable(State::default(), |state, next| set.steps(state, next), check)?;
    Ok(states.iter().any(|state| count(state.adopted) == set.replaced))
}

fn bit(member: usize) -> Mask {
    1 << member
}

fn count(mask: Mask) -> usize {
    mask.count_ones() as usize
}

fn member_of(machine: usize) -> usize {
    machine % NEW
}

impl Set {
    fn write(&self) -> usize {
        (self.slots - (self.slots - self.data).div_ceil(2)).max(self.slots / 2 + 1)
    }
    fn read(&self) -> usize {
        self.slots - self.write() + 1
    }
    fn runs(&self, state: &State, machine: usize) -> bool {
        match machine {
            OUTSIDER => true,
            NEW.. => state.is_replaced && member_of(machine) < self.replaced,
            _ => machine < self.slots - self.down && !(state.is_replaced && self.powered_off & bit(machine) != 0),
        }
    }
    fn has_drive(&self, state: &State, machine: usize) -> bool {
        self.runs(state, machine) && (machine < SLOTS || state.adopted & bit(member_of(machine)) != 0)
    }
    /// Whether `from` sends to `to`, and `to` serves it.
    fn reaches(&self, state: &State, from: usize, to: usize) -> bool {
        let known = state.machines[from].known;
        let is_addressed = match to {
            NEW.. => known,
            _ => to >= self.replaced || !known || self.bug == Bug::TalksToReplaced,
        };
        is_addressed && (known || !state.machines[to].enforced || self.bug == Bug::ServesStalePeers)
    }

    fn steps(&self, state: &State, next: &mut Vec<State>) {
        next.push(changed(state, |state| {
            state.is_replaced = true;
            for new in &mut state.machines[NEW..] {
                (new.configured, new.known, new.enforced) = (true, true, true);
            }
        }));
        for member in (0..self.replaced).filter(|member| state.is_replaced && state.adopted & bit(*member) == 0) {
            self.adoptions(state, member, next);
        }
        for machine in (0..MACHINES).filter(|machine| self.runs(state, *machine)) {
            // A machine that learns of its own replacement shuts down, which is the same as taking no further step.
            if state.is_replaced && machine >= self.replaced {
                self.node_steps(state, machine, next);
            }
            match state.operation {
                Some(operation) => next.extend(self.respond(state, operation, machine)),
                None => next.push(changed(state, |state| {
                    state.operation = Some(Operation {
                        coordinator: machine as u8,
                        ..Operation::default()
                    });
                })),
            }
        }
    }

    fn node_steps(&self, state: &State, machine: usize, next: &mut Vec<State>) {
        let own = state.machines[machine];
        let mut becomes = |configured, known, enforced| {
            next.push(changed(state, |state| {
                let node = &mut state.machines[machine];
                (node.configured, node.known, node.enforced) = (configured, known, enforced);
            }));
        };
        becomes(own.configured, true, own.enforced);
        // A restart. The write of a coordinator that restarts is never acknowledged.
        if state
            .operation
            .is_none_or(|operation| usize::from(operation.coordinator) != machine)
        {
            becomes(
                own.configured,
                own.configured,
                own.configured && self.bug != Bug::ListensBeforeEnforcing,
            );
        }
        if machine == OUTSIDER {
            return;
        }
        becomes(true, true, own.enforced);
        becomes(own.configured, own.known, own.known);
        if self.bug == Bug::LowersIncarnation {
            becomes(own.configured, false, false);
        }
        let confirms = match self.bug {
            Bug::ConfirmsUnconfigured => own.enforced,
            Bug::ConfirmsUnenforced => own.configured,
            _ => own.configured && own.enforced,
        };
        for member in (0..self.replaced).filter(|member| confirms && *member != member_of(machine) && state.adopted & bit(*member) == 0) {
            next.push(changed(state, |state| state.confirmed[member] |= bit(member_of(machine))));
        }
    }

    /// The new drive raises the barrier on any read quorum of other drives, and is filled from them.
    fn adoptions(&self, state: &State, member: usize, next: &mut Vec<State>) {
        let needed = self.write().min(self.slots - 1) - usize::from(self.bug == Bug::FewConfirmations);
        if count(state.confirmed[member]) < needed {
            return;
        }
        let new = NEW + member;
        let is_source = |other: &usize| member_of(*other) != member && self.has_drive(state, *other) && self.reaches(state, new, *other);
        let sources = (0..MACHINES).filter(is_source).fold(0, |mask, other| mask | bit(other));
        let is_writing = state.operation.is_some() && !state.is_acknowledged;
        for quorum in (0..=sources).filter(|quorum| quorum & !sources == 0 && count(*quorum) == self.read()) {
            next.push(changed(state, |state| {
                for other in (0..MACHINES).filter(|other| quorum & bit(*other) != 0) {
                    state.machines[other].refuses_write |= is_writing;
                    state.machines[new].has_write |= state.machines[other].has_write;
                }
                state.machines[new].refuses_write = is_writing;
                state.adopted |= bit(member);
                state.confirmed[member] = 0;
            }));
        }
    }

    /// A drive accepts the write, or tells the read that it lacks it. A read that finds the write is correct, and is not followed.
    fn respond(&self, state: &State, operation: Operation, machine: usize) -> Option<State> {
        let (coordinator, drive) = (usize::from(operation.coordinator), state.machines[machine]);
        let known = state.machines[coordinator].known;
        let has_ended = operation.heard_previous && known && self.bug != Bug::KeepsResponses;
        let counts = if state.is_acknowledged {
            !drive.has_write
        } else {
            !drive.refuses_write
        };
        let is_served = self.runs(state, coordinator) && self.has_drive(state, machine) && self.reaches(state, coordinator, machine);
        if has_ended || !counts || !is_served {
            return None;
        }
        let responded = operation.responded | bit(member_of(machine));
        // Rule 4 looks only at what was heard before the coordinator learned, so that it does not hide a broken rule 2.
        let previous = machine < self.replaced && !known;
        Some(changed(state, |state| {
            state.operation = Some(Operation {
                responded,
                heard_previous: operation.heard_previous || previous,
                ..operation
            });
            if !state.is_acknowledged {
                state.machines[machine].has_write = true;
                if count(responded) >= self.write() {
                    (state.operation, state.is_acknowledged) = (None, true);
                    state.machines.iter_mut().for_each(|machine| machine.refuses_write = false);
                }
            }
        }))
    }
}
