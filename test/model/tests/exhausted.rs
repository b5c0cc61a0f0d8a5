//! Exhaustive exploration of small histories. The state counts are pinned, so an unintended change of a rule fails the test.

use openlake_model::config::Config;
use openlake_model::explore::Limits;
use std::time::Duration;

fn explore(config: &Config) -> usize {
    let limits = Limits {
        states: 10_000_000,
        time: Duration::from_secs(600),
        traces: false,
    };
    let report = config.explore(limits);
    assert!(report.violation.is_none(), "{:#?}", report.violation);
    assert!(report.exhausted, "{} states and not exhausted", report.states);
    report.states
}

fn config(drives: usize, operations: &str, flags: &str) -> Config {
    let mut config = Config::new(drives, 2, operations).expect("operations");
    assert!(flags.chars().all(|flag| config.flag(flag)));
    config
}

#[test]
fn small_histories_have_no_violation() {
    assert_eq!(explore(&config(3, "II", "")), 921);
    assert_eq!(explore(&config(3, "IIG", "s")), 24_068);
    let mut restarted = config(4, "PG", "iv");
    (restarted.clocks, restarted.rounds) = (vec![1, 2], 2);
    assert_eq!(explore(&restarted), 11_154);
}

/// With 3 + 1, a read quorum has fewer drives than a version needs shards.
#[test]
fn a_read_quorum_decides_a_range_and_a_small_object() {
    let explored = [("PG", "iq"), ("PG", "in"), ("IG", "nq"), ("DG", "iq")].map(|(operations, flags)| {
        let mut config = Config::new(4, 3, operations).expect("operations");
        assert!(flags.chars().all(|flag| config.flag(flag)));
        explore(&config)
    });
    assert_eq!(explored, [734, 889, 2456, 889]);
}
