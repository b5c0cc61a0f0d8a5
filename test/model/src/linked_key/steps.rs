//! The steps of clients, leaders, the network and the tasks that follow the remote.

use super::{Bug, NO_ROUND, Record, Round, Stage, State, Task, Version};
use crate::reachable::changed;

pub(super) fn steps(bug: Bug, state: &State, next: &mut Vec<State>) {
    writers(bug, state, next);
    time(bug, state, next);
    round(bug, state, true, next);
    round(bug, state, false, next);
    task(bug, state, next);
}

fn writers(bug: Bug, state: &State, next: &mut Vec<State>) {
    for is_delete in [false, true] {
        let number = state.newest + 1;
        let version = Version { number, is_delete };
        if state.left.changes > 0 {
            next.push(changed(state, |state| {
                state.left.changes -= 1;
                (state.newest, state.acknowledged, state.readable) = (number, version, version.bit());
                state.is_task_overtaken = state.task != Task::Idle;
                if !(bug == Bug::DeleteNeedsRecord && is_delete && state.record == Record::Absent) {
                    state.record = Record::Pending(version);
                }
            }));
        }
        if state.left.outside_changes > 0 {
            next.push(changed(state, |state| {
                state.left.outside_changes -= 1;
                (state.newest, state.remote) = (number, version);
                if state.landed == state.acknowledged.number {
                    state.readable |= version.bit();
                }
            }));
        }
    }
}

fn land(state: &mut State, version: Version) {
    state.has_gone_back |= version.number < state.landed;
    (state.remote, state.landed) = (version, version.number);
}

/// The steps that clocks permit.
fn time(bug: Bug, state: &State, next: &mut Vec<State>) {
    if let Some(version) = state.late {
        next.push(changed(state, |state| land(state, version)));
    }
    // The doubt outlasts every request that was sent, and the deadline of a deposed leader.
    next.push(changed(state, |state| {
        (state.late, state.doubted) = (None, 0);
        state.is_deposed_overdue = state.deposed != NO_ROUND;
        state.logged &= match state.leader.stage {
            Stage::Logged(version) | Stage::Answered(version) => version.bit(),
            _ => 0,
        };
    }));
    if state.left.takeovers > 0 {
        next.push(changed(state, |state| {
            state.left.takeovers -= 1;
            (state.deposed, state.leader, state.is_deposed_overdue) = (state.leader, NO_ROUND, false);
            state.doubted = if bug == Bug::TakeoverForgets { 0 } else { state.logged };
        }));
    }
    let is_collectable = match state.record {
        Record::Clean(version) => version.is_delete,
        Record::Pending(version) => version.is_delete && bug == Bug::CollectsPending,
        Record::Absent | Record::Stub(_) => false,
    };
    if is_collectable && (!state.is_task_overtaken || bug == Bug::SlowImport) {
        next.push(changed(state, |state| state.record = Record::Absent));
    }
}

/// The next steps of the leader, or of its predecessor. A crash is a step that never happens.
fn round(bug: Bug, state: &State, is_leader: bool, next: &mut Vec<State>) {
    let mut step = |change: &dyn Fn(&mut State, &mut Round)| {
        next.push(changed(state, |state| {
            let mut round = if is_leader { state.leader } else { state.deposed };
            change(state, &mut round);
            *(if is_leader { &mut state.leader } else { &mut state.deposed }) = round;
        }));
    };
    let pending = match state.record {
        Record::Pending(version) => Some(version),
        _ => None,
    };
    match if is_leader { state.leader.stage } else { state.deposed.stage } {
        Stage::Idle if is_leader => step(&|state, round| (round.stage, round.covers) = (Stage::Begun, state.acknowledged.number)),
        Stage::Idle => {}
        Stage::Begun => step(&|_, round| round.stage = Stage::ListedOnce(pending)),
        Stage::ListedOnce(first) => step(&|_, round| {
            let object = pending.filter(|version| !version.is_delete);
            round.stage = object.or(first).map_or(Stage::Finished, Stage::Listed);
            round.stale_delete = first.filter(|first| bug == Bug::StaleDelete && first.is_delete && object.is_some());
        }),
        Stage::Listed(listed) => {
            step(&|_, round| round.stage = Stage::Chosen(listed));
            // The listed version is no longer readable.
            let current = pending.filter(|version| !(bug == Bug::SkipsVanished && version.is_delete && !listed.is_delete));
            step(&|_, round| round.stage = current.map_or(Stage::Finished, Stage::Chosen));
        }
        Stage::Chosen(_) if !is_leader && bug != Bug::LogUnconditional => step(&|_, round| *round = NO_ROUND),
        Stage::Chosen(version) if state.doubted & !version.bit() != 0 => step(&|_, round| match bug {
            Bug::WithheldIsComplete => round.stage = Stage::Finished,
            _ => *round = NO_ROUND,
        }),
        Stage::Chosen(version) => step(&|state, round| {
            state.logged |= if bug == Bug::NotLogged { 0 } else { version.bit() };
            state.is_deposed_overdue &= is_leader;
            round.stage = Stage::Logged(version);
        }),
        Stage::Logged(_) if !is_leader && state.is_deposed_overdue && bug != Bug::NoDeadline => step(&|_, round| *round = NO_ROUND),
        Stage::Logged(version) => {
            step(&|state, round| {
                land(state, version);
                round.stage = Stage::Answered(version);
            });
            step(&|state, round| {
                state.late = Some(version);
                state.doubted |= if is_leader && bug != Bug::NoDoubt { version.bit() } else { 0 };
                *round = NO_ROUND;
            });
        }
        Stage::Answered(version) => step(&|state, round| {
            if let Some(current) = pending.filter(|current| *current == version || bug == Bug::MarksAnyVersion) {
                state.record = Record::Clean(current);
            }
            if is_leader {
                state.doubted &= if bug == Bug::SuccessEndsDoubt { 0 } else { u8::MAX };
                state.logged &= state.doubted;
            }
            round.stage = round.stale_delete.take().map_or(Stage::Finished, Stage::Chosen);
        }),
        Stage::Finished => step(&|state, round| {
            if is_leader {
                state.synced = match bug {
                    Bug::FlushJoinsRound => state.acknowledged.number,
                    _ => round.covers,
                };
            }
            *round = NO_ROUND;
        }),
    }
}

fn task(bug: Bug, state: &State, next: &mut Vec<State>) {
    let seen = match state.record {
        Record::Pending(version) | Record::Clean(version) if version.is_delete && bug == Bug::TombstoneIsAbsent => Record::Absent,
        record => record,
    };
    let mut replace = |read, with, is_conditional| {
        let task = Task::Replacing {
            read,
            with,
            is_conditional,
        };
        next.push(changed(state, |state| state.task = task));
    };
    let imported = |remote: Version| {
        if remote.is_delete {
            Record::Clean(remote)
        } else {
            Record::Stub(remote)
        }
    };
    match state.task {
        Task::Idle => {
            next.push(changed(state, |state| state.task = Task::Read(seen)));
            if bug == Bug::AsksFirst {
                next.push(changed(state, |state| state.task = Task::Asked(state.remote)));
            }
            return;
        }
        Task::Asked(_) if matches!(seen, Record::Pending(_)) => {}
        Task::Asked(remote) => replace(seen, imported(remote), true),
        Task::Read(read) => match read {
            Record::Pending(_) if bug == Bug::ImportsOverPending => replace(read, imported(state.remote), true),
            Record::Pending(version) if bug == Bug::EvictsPending && !version.is_delete => replace(read, Record::Stub(version), true),
            Record::Pending(_) => {}
            Record::Stub(version) if version == state.remote => replace(read, Record::Clean(version), bug != Bug::FetchUnconditional),
            Record::Clean(version) if version == state.remote => replace(read, imported(version), bug != Bug::EvictionUnconditional),
            Record::Absent | Record::Stub(_) | Record::Clean(_) => replace(read, imported(state.remote), true),
        },
        Task::Replacing {
            read,
            with,
            is_conditional,
        } => {
            if seen == read || !is_conditional {
                next.push(changed(state, |state| {
                    (state.record, state.task, state.is_task_overtaken) = (with, Task::Idle, false);
                }));
            }
        }
    }
    next.push(changed(state, |state| (state.task, state.is_task_overtaken) = (Task::Idle, false)));
}
