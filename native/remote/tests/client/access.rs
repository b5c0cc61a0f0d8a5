//! The cache of the control plane's answers.

use crate::support::{SECOND, error, failure, simulate};
use futures_util::future::join_all;
use openlake_remote::Fault;

#[test]
fn lookups_are_joined_and_changes_take_effect_within_seconds() {
    simulate(async |bench| {
        join_all((0..64).map(|_| bench.open())).await;
        bench.runtime.sleep(4 * SECOND).await;
        bench.set("max-requests", 9);
        assert_eq!((bench.open().await.max_requests(), bench.asked.get()), (8, 1));
        bench.runtime.sleep(2 * SECOND).await;
        assert_eq!((bench.open().await.max_requests(), bench.asked.get()), (9, 2));
        for (status, fault) in [(403, Fault::Suspended), (401, Fault::Denied), (503, Fault::Unavailable)] {
            bench.status.set(status);
            bench.runtime.sleep(6 * SECOND).await;
            let asked = bench.asked.get();
            assert_eq!(
                [failure(bench.try_open().await), failure(bench.try_open().await)],
                [(fault, false); 2]
            );
            assert_eq!(bench.asked.get(), asked + 1);
        }
        bench.status.set(200);
        bench.runtime.sleep(SECOND).await;
        bench.open().await;
    });
}

#[test]
fn the_control_plane_hears_of_expired_keys() {
    simulate(async |bench| {
        for (code, is_expiry) in [("InvalidAccessKeyId", false), ("ExpiredToken", true)] {
            bench.answer([error(400, code, "")]);
            assert_eq!(failure(bench.open().await.list("", "", 1).await), (Fault::Denied, false));
            bench.runtime.sleep(6 * SECOND).await;
            bench.open().await;
            assert_eq!(bench.heard_of_expiry.get(), is_expiry);
        }
    });
}

#[test]
fn the_last_answer_outlasts_a_short_silence() {
    for status in [0, 503] {
        simulate(async move |bench| {
            bench.open().await;
            bench.status.set(status);
            for _ in 0..30 {
                bench.runtime.sleep(SECOND).await;
                assert!(bench.runtime.timeout(SECOND, bench.open()).await.is_ok());
            }
            bench.runtime.sleep(60 * SECOND).await;
            assert_eq!(failure(bench.try_open().await), (Fault::Unavailable, false));
        });
    }
}
