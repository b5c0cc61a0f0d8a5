//! The goals of the reference cluster, on 16 nodes with four cores.

use openlake_object::SlowCause;
use openlake_simulation::reference::Reference;

pub fn meets_all_goals(reference: Reference) {
    let figures = reference.run();
    println!("{figures}");
    assert_eq!(figures.misses(), Vec::<String>::new());
}

#[test]
fn a_small_cluster_keeps_its_bytes_on_the_fast_paths() {
    meets_all_goals(Reference::SMALL);
}

#[test]
fn a_small_cluster_names_a_slow_member_and_does_without_it() {
    for cause in SlowCause::ALL {
        meets_all_goals(Reference {
            slow: Some(cause),
            // Any core may be asked to probe, for which it needs peer connections.
            coordinators: Reference::SMALL.cores,
            ..Reference::SMALL
        });
    }
}

#[test]
fn a_small_cluster_keeps_them_there_with_mtls() {
    meets_all_goals(Reference {
        has_tls: true,
        ..Reference::SMALL
    });
}
