//! Requests for a drive's cache: they carry their route, and never reach a node of an older release.

use crate::cluster::{Identity, Node, SECOND, join, loopback, on_every_engine, read, slot, stop, until};
use openlake_drive::{Answer, CacheRoute, Request, Route};
use openlake_peer::{CallError, Versions};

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
fn cache_requests_reach_only_nodes_that_know_them() {
    on_every_engine(|runtime| async move {
        let older = Identity {
            versions: Versions { oldest: 1, newest: 2 },
            ..Identity::node(3)
        };
        let nodes = [Identity::node(1), Identity::node(2), older].map(|identity| Node::start(&runtime, identity, loopback()));
        join(&nodes);
        until(&runtime, || nodes[0].is_linked(2) && nodes[0].is_linked(3)).await;
        let ask = |index, route, request| nodes[0].mesh.call_routed(slot(index), None, route, request, 5 * SECOND);
        let lookup = || Request::CacheLookup {
            bucket: 1,
            names: vec!["k".into()],
        };
        for index in [0, 1] {
            assert_eq!(ask(index, ROUTE, lookup()).await, Ok(Answer::Failed(format!("{ROUTE:?}"))));
        }
        let probe = Request::CacheUsage { buckets: Vec::new() };
        for (route, request) in [(ROUTE, read()), (ROUTE, lookup()), (Route::default(), probe)] {
            let reason = "node 3 runs a release that does not support cache buckets";
            assert_eq!(ask(2, route, request).await, Err(CallError::Unreachable(reason.to_owned())));
        }
        assert!(matches!(nodes[0].ask(2, read()).await, Ok(Answer::State { .. })));
        stop(&nodes);
    });
}
