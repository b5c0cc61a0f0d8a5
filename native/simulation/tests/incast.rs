//! What pacing is for: many senders to one port make no long tail, and the port stays busy.

use openlake_drive::mutation::{Mutation, switch_on};
use openlake_simulation::incast::client::{ClientIncast, ClientOutcome};
use openlake_simulation::incast::direct::read_shards;
use openlake_simulation::incast::{Incast, Load, Outcome, Pacing, percentile};

fn run(load: Load, pacing: Pacing) -> Outcome {
    let incast = Incast {
        seed: 1,
        load,
        senders: 32,
        pacing,
        pieces: 1500,
    };
    let outcome = incast.run();
    println!(
        "{load:?}, {pacing:?}: {:.1} GB/s, p99 {:?}, small {:?}, {:?}, {:?}",
        outcome.bytes_per_second / 1e9,
        percentile(&outcome.pieces, 0.99),
        percentile(&outcome.small, 0.99),
        outcome.port,
        outcome.grants
    );
    outcome
}

/// What is wrong with the port's pacing.
fn problem(load: Load) -> Option<&'static str> {
    let (off, on) = (run(load, Pacing::Off), run(load, Pacing::On));
    let slowest = |outcome: &Outcome| percentile(&outcome.pieces, 0.99);
    let slowest_small = |outcome: &Outcome| percentile(&outcome.small, 0.99);
    let checks = [
        ("some wait for ever", on.is_stuck),
        ("reads or uploads take long", slowest(&on) * 4 > slowest(&off)),
        ("small requests take long", slowest_small(&on) > slowest_small(&off)),
        ("much is lost", on.port.losses * 20 > off.port.losses),
        ("the port has too little to do", on.bytes_per_second < 0.95 * off.bytes_per_second),
        // Those of uploads may be given ahead of need.
        ("turns were not given back", load == Load::Reads && on.grants.in_flight_bytes > 0),
    ];
    checks.into_iter().find(|(_, is_wrong)| *is_wrong).map(|(text, _)| text)
}

/// The same with a bug that was planted.
fn problem_with(mutation: Mutation, load: Load) -> Option<&'static str> {
    switch_on(Some(mutation));
    let found = problem(load);
    switch_on(None);
    found
}

#[test]
fn lost_grants_are_detected() {
    assert!(problem_with(Mutation::LeakedGrant, Load::Reads).is_some());
}

#[test]
fn grants_that_are_lost_are_noticed() {
    assert!(problem_with(Mutation::LostGrant, Load::Uploads).is_some());
}

#[test]
fn paced_reads_have_a_short_tail() {
    assert_eq!(problem(Load::Reads), None);
}

#[test]
fn paced_uploads_have_a_short_tail() {
    assert_eq!(problem(Load::Uploads), None);
}

fn read_into_client(credit_bytes: Option<u64>) -> ClientOutcome {
    let incast = ClientIncast {
        seed: 1,
        senders: 128,
        requests: 8,
        credit_bytes,
        bytes: 512 << 20,
    };
    let outcome = incast.run();
    println!("credit {credit_bytes:?}: {outcome:?}");
    outcome
}

#[test]
fn with_credit_128_senders_fill_the_port_of_a_client_without_loss() {
    let outcome = read_into_client(Some(2 << 20));
    assert_eq!((outcome.port.losses, outcome.declined), (0, 0));
    assert!(outcome.utilization >= 0.9, "{outcome:?}");
}

#[test]
fn without_credit_they_overflow_it() {
    assert!(read_into_client(None).port.losses > 0);
}

#[test]
fn a_client_that_paces_its_shard_requests_loses_less_at_its_port() {
    let [(unpaced, lossy), (paced, port)] = [false, true].map(|is_paced| read_shards(1, 8 << 30, is_paced));
    println!("unpaced {unpaced:.2} {lossy:?}, paced {paced:.2} {port:?}");
    assert!(port.losses * 4 < lossy.losses && paced >= unpaced);
}
