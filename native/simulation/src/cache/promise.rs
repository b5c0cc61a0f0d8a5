//! Checks the history of one key of a cache bucket. A miss says nothing, so no order has to be searched for: values are unique, and a
//! value is stale if something proves that it was replaced after it took effect and before it was observed.

use crate::linearizability::{Action, Operation, Outcome, Value, When};

/// What is wrong, and the indices of the operations that show it.
pub(super) type Violation = (&'static str, Vec<usize>);

pub(super) fn check(operations: &[Operation]) -> Result<(), Violation> {
    let certain: Vec<Option<u64>> = operations.iter().map(|write| in_effect_by(write, operations)).collect();
    for (index, observer) in operations.iter().enumerate() {
        let Some(value) = observed(observer) else { continue };
        let is_source = |write: &Operation| written(write) == Some(value) && write.started < observer.ended;
        let Some(source) = operations.iter().position(is_source) else {
            return Err(("a value was found that no write stored", vec![index]));
        };
        let since = certain[source].unwrap_or(observer.ended);
        for (other_index, other) in operations.iter().enumerate().filter(|(other_index, _)| *other_index != index) {
            if swapped(observer).is_some() && swapped(other) == Some(value) {
                return Err(("two If-Match writes of one value succeeded", vec![index, other_index]));
            }
            let excludes_value_by = match other.outcome {
                Outcome::Found(Some(found)) if found != value => Some(other.ended),
                Outcome::ConditionFailed if condition(other) == Some(When::Holds(value)) => Some(other.ended),
                _ => certain[other_index],
            };
            if other.started > since && excludes_value_by.is_some_and(|time| time < observer.started) {
                return Err(("a stale value was found", vec![source, other_index, index]));
            }
        }
    }
    Ok(())
}

/// The time by which a write has certainly taken effect: it was acknowledged, or its value was observed.
fn in_effect_by(write: &Operation, operations: &[Operation]) -> Option<u64> {
    let acknowledged = (write.outcome == Outcome::Done).then_some(write.ended);
    let Some(value) = written(write) else { return acknowledged };
    let observers = operations.iter().filter(|other| observed(other) == Some(value));
    observers.map(|observer| observer.ended).chain(acknowledged).min()
}

/// The value that an operation may have stored.
fn written(operation: &Operation) -> Option<Value> {
    match operation.action {
        Action::Put { value, .. } if operation.outcome != Outcome::ConditionFailed => Some(value),
        _ => None,
    }
}

fn condition(operation: &Operation) -> Option<When> {
    match operation.action {
        Action::Put { when, .. } | Action::Delete { when } => Some(when),
        Action::Read => None,
    }
}

/// The value that an acknowledged If-Match write replaced.
fn swapped(operation: &Operation) -> Option<Value> {
    match (condition(operation), operation.outcome) {
        (Some(When::Holds(value)), Outcome::Done) => Some(value),
        _ => None,
    }
}

/// The value that was current at some instant of an operation.
fn observed(operation: &Operation) -> Option<Value> {
    match operation.outcome {
        Outcome::Found(found) => found,
        _ => swapped(operation),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    const STALE: Result<(), &str> = Err("a stale value was found");

    fn operation(time: Range<u64>, action: Action, outcome: Outcome) -> Operation {
        Operation {
            started: time.start,
            ended: time.end,
            action,
            outcome,
        }
    }
    fn put(time: Range<u64>, value: Value, outcome: Outcome) -> Operation {
        operation(time, Action::Put { value, when: When::Always }, outcome)
    }
    fn swap(time: Range<u64>, value: Value, outcome: Outcome) -> Operation {
        operation(
            time,
            Action::Put {
                value,
                when: When::Holds(1),
            },
            outcome,
        )
    }
    fn get(time: Range<u64>, found: Option<Value>) -> Operation {
        operation(time, Action::Read, Outcome::Found(found))
    }
    /// The verdict on a history that begins with an acknowledged write of value 1.
    fn verdict(rest: &[Operation]) -> Result<(), &'static str> {
        check(&[&[put(1..2, 1, Outcome::Done)], rest].concat()).map_err(|(why, _)| why)
    }

    #[test]
    fn a_miss_says_nothing() {
        assert_eq!(verdict(&[get(3..4, None), get(5..6, Some(1))]), Ok(()));
    }

    #[test]
    fn a_value_is_stale_after_an_acknowledged_write_and_not_during_it() {
        assert_eq!(verdict(&[put(3..6, 2, Outcome::Done), get(4..7, Some(1))]), Ok(()));
        assert_eq!(verdict(&[put(3..4, 2, Outcome::Done), get(5..6, Some(1))]), STALE);
        let delete = operation(3..4, Action::Delete { when: When::Always }, Outcome::Done);
        assert_eq!(verdict(&[delete, get(5..6, Some(1))]), STALE);
    }

    #[test]
    fn an_unknown_write_takes_effect_at_any_time_but_once() {
        let (unknown, later) = (put(3..4, 2, Outcome::Unknown), put(7..8, 3, Outcome::Done));
        assert_eq!(verdict(&[unknown, get(5..6, Some(1)), later, get(9..10, Some(2))]), Ok(()));
        assert_eq!(verdict(&[unknown, get(5..6, Some(2)), later, get(9..10, Some(2))]), STALE);
        assert_eq!(verdict(&[unknown, get(5..6, Some(2)), get(7..8, Some(1))]), STALE);
    }

    #[test]
    fn reads_agree_on_the_order_of_concurrent_writes() {
        let (second, third) = (put(3..5, 2, Outcome::Done), put(4..6, 3, Outcome::Done));
        assert_eq!(verdict(&[second, third, get(7..8, Some(2))]), Ok(()));
        assert_eq!(verdict(&[second, third, get(7..8, Some(2)), get(9..10, Some(3))]), STALE);
    }

    #[test]
    fn conditions_are_binding() {
        let twice = verdict(&[swap(3..5, 2, Outcome::Done), swap(4..6, 3, Outcome::Done)]);
        assert_eq!(twice, Err("two If-Match writes of one value succeeded"));
        let failed = swap(3..4, 2, Outcome::ConditionFailed);
        assert_eq!(verdict(&[failed, get(5..6, Some(1))]), STALE);
        assert_eq!(
            verdict(&[failed, get(5..6, Some(2))]),
            Err("a value was found that no write stored")
        );
    }
}
