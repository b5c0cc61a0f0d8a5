//! The minimal write quorum (protocol.md, "Quorums") on the smallest codings in which it is below the default: 3 + 4 and 4 + 4.

use openlake_model::config::Config;
use openlake_model::explore::{Limits, Report};
use std::time::Duration;

const NO_LIMIT: Duration = Duration::from_secs(600);

/// k + 4 with W = k + 1.
fn minimal(data: usize, operations: &str, flags: &str) -> Config {
    let mut config = Config::new(data + 4, data, operations).expect("operations");
    assert!(data + 1 < config.write_quorum && config.set_write_quorum(data + 1));
    assert!(flags.chars().all(|flag| config.flag(flag)), "flags {flags}");
    config
}

fn explore(config: &Config) -> Report {
    config.explore(Limits {
        states: 1_000_000,
        time: NO_LIMIT,
        traces: true,
    })
}

fn violation(config: &Config) -> Option<&'static str> {
    explore(config).violation.map(|violation| violation.why)
}

#[test]
fn a_write_and_a_read_have_no_violation() {
    for (data, states) in [(3, 10_955), (4, 19_323)] {
        let report = explore(&minimal(data, "PG", "i"));
        assert!(report.violation.is_none(), "{:#?}", report.violation);
        assert_eq!((report.exhausted, report.states), (true, states));
    }
}

#[test]
fn walks_with_races_and_blank_drives_find_nothing() {
    for (operations, flags) in [("PPG", "iv"), ("IIG", ""), ("MDG", "ibb"), ("PHGG", "ib")] {
        let mut config = minimal(3, operations, flags);
        (config.clocks, config.rounds) = (vec![1, 2], 3);
        let walks = config.walk(1, 40, NO_LIMIT);
        assert!(
            walks.violation.is_none(),
            "{operations}, seed {}: {:#?}",
            walks.seed,
            walks.violation
        );
    }
}

#[test]
fn a_reader_with_the_default_quorum_is_found() {
    for data in [3, 4] {
        let mut config = minimal(data, "PG", "i");
        assert!(config.plant("default_reader"));
        assert_eq!(violation(&config), Some("not linearizable"), "{data} + 4");
    }
}

#[test]
fn with_half_the_parity_down_a_version_can_be_in_doubt_and_undecodable() {
    let mut config = minimal(4, "P", "i");
    assert_eq!(violation(&config), None);
    config.spare = 2;
    assert_eq!(violation(&config), Some("undecodable within tolerance"));
    assert!(config.set_write_quorum(6) && config.spare == 2);
    assert_eq!(violation(&config), None);
}
