//! Requests for a drive's cache carry their route.

use crate::cluster::{SECOND, cluster, on_every_engine, slot, stop};
use openlake_drive::{Answer, CacheRoute, Request, Route};

const ROUTE: Route = Route {
    epoch: 0,
    seal: 0,
    cache: Some(CacheRoute {
        generation: 1,
        share_bytes: 2,
        max_bytes: 3,
        max_age_seconds: 4,
    }),
};

#[test]
fn cache_requests_reach_local_and_remote_drives_with_their_route() {
    on_every_engine(|runtime| async move {
        let nodes = cluster(&runtime, 2).await;
        let ask = |index, route, request| nodes[0].mesh.call_routed(slot(index), None, route, request, 5 * SECOND);
        let lookup = || Request::CacheLookup {
            bucket: 1,
            names: vec!["k".into()],
        };
        for index in [0, 1] {
            assert_eq!(ask(index, ROUTE, lookup()).await, Ok(Answer::Failed(format!("{ROUTE:?}"))));
        }
        stop(&nodes);
    });
}
