//! Finds out whether the endpoint is an OpenLake cluster, which nodes it has, and which of them are reachable.

use crate::call::{Call, lock};
use crate::cluster::{Cluster, NOT_OPENLAKE, description_request, read_description};
use crate::connection::Wait;
use crate::descriptors::{Purpose, allowance};
use crate::error::{Error, Kind, Result};
use crate::nodes::Target;
use crate::session::{Features, Prober, Session};
use crate::trust::Trust;
use openlake_io::{blocking, spawn_thread};
use serde_json::Value;
use std::sync::{Arc, Weak};
use std::time::Duration;

const CLUSTER_REFRESH: Duration = Duration::from_secs(60);
/// Another store may be an OpenLake cluster that is about to be upgraded.
const OTHER_REFRESH: Duration = Duration::from_secs(600);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the endpoint may take while a node could answer instead.
const ENDPOINT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the first operation waits for the probes, so that it is already spread over the nodes.
const FIRST_PROBES: Duration = Duration::from_millis(200);

/// The features of the server. Only the first call waits for it; later ones start refreshes and probes in the background.
pub(crate) fn features(session: &Arc<Session>, call: &Call<'_>) -> Result<Features> {
    if session.config.endpoint.is_amazon_s3() {
        return Ok(lock(&session.features).get_or_insert((Features::default(), blocking::now())).0);
    }
    if let Some(features) = known_features(session) {
        probe_nodes(session);
        return Ok(features);
    }
    // Nodes that the client has inherited stand in for an endpoint that is down.
    await_probes(session, call)?;
    let features = discover(session, call)?;
    await_probes(session, call)?;
    Ok(features)
}

fn await_probes(session: &Arc<Session>, call: &Call<'_>) -> Result<()> {
    probe_nodes(session);
    let began = blocking::now();
    while session.nodes.is_probing() && blocking::now().since(began) < FIRST_PROBES {
        call.sleep(Duration::from_millis(1))?;
        probe_nodes(session);
    }
    Ok(())
}

fn known_features(session: &Arc<Session>) -> Option<Features> {
    let mut known = lock(&session.features);
    let (features, requested_at) = known.as_mut()?;
    let now = blocking::now();
    let is_other_store = !features.is_openlake && !features.is_guess;
    let interval = if is_other_store { OTHER_REFRESH } else { CLUSTER_REFRESH };
    if now.since(*requested_at) >= interval {
        *requested_at = now;
        let session = Arc::clone(session);
        // After a failure, the known nodes stay in use until the next refresh.
        let _ = spawn_thread("openlake-nodes", move || {
            let _ = discover(&session, &Call::new(None));
            // An upgrade replaces all nodes, and the operations that are running would have only the endpoint.
            probe_nodes(&session);
        });
    }
    Some(*features)
}

/// The endpoint decides which cluster is meant, so its nodes are asked only if it does not answer.
fn describe(session: &Session, call: &Call<'_>) -> Result<Value> {
    let (request, timeout) = (description_request(), ENDPOINT_TIMEOUT);
    if session.nodes.any_address().is_some() {
        match session.send_once(Wait::new(call, timeout), &session.nodes.endpoint, &request, &mut read_description) {
            Ok(description) => return Ok(description),
            // The endpoint's name now leads to another store, as it may in the process that has unpickled the client.
            Err(error) if error.code == NOT_OPENLAKE || error.kind == Kind::Denied => session.nodes.update(Cluster::default()),
            Err(_) => {}
        }
    }
    session.send(call, &request, &mut read_description)
}

fn discover(session: &Session, call: &Call<'_>) -> Result<Features> {
    let was_openlake = lock(&session.features).is_some_and(|(features, _)| features.is_openlake);
    let needs_cluster = session.config.transport.needs_rdma();
    let (description, is_guess) = match describe(session, call) {
        Ok(description) => (description, false),
        Err(error) if was_openlake || error.is_node_failure() || error.is_shortage() || error.kind == Kind::Cancelled => return Err(error),
        Err(error) if error.is_rate_limited => return Err(error),
        // Neither says what the server is, and this transport cannot go on as with another store.
        Err(error) if needs_cluster && matches!(error.kind, Kind::Denied | Kind::Transient) => return Err(error),
        Err(error) => (Value::Null, error.kind == Kind::Transient),
    };
    let has = |feature: &str| {
        description["features"]
            .as_array()
            .is_some_and(|all| all.iter().any(|item| item == feature))
    };
    let features = Features {
        is_openlake: !description.is_null(),
        is_guess,
        batch: has("batch"),
        exists: has("exists"),
        direct: has("direct"),
        etag: has("etag"),
    };
    *lock(&session.transports.trust) = Trust::of(&description);
    let mut cluster = Cluster::of(&description);
    // Behind a proxy that terminates TLS, going to the nodes would drop the encryption.
    let is_secure = session.config.endpoint.is_secure;
    cluster.nodes.retain(|(_, address)| address.is_secure == is_secure);
    let nodes = (features.is_openlake || is_guess).then_some(cluster.nodes.len());
    session.descriptors.set_allowance(allowance(&session.config, nodes));
    session.nodes.update(cluster);
    *lock(&session.features) = Some((features, blocking::now()));
    Ok(features)
}

/// Probes for a request that has stalled. Transfers that have stalled too may have all connections to holders.
pub(crate) fn prober(session: Weak<Session>) -> Prober {
    Box::new(move || session.upgrade().iter().for_each(|session| start_probes(session, Purpose::Request)))
}

fn probe_nodes(session: &Arc<Session>) {
    start_probes(session, Purpose::Holders);
}

fn start_probes(session: &Arc<Session>, purpose: Purpose) {
    for node in session.nodes.start_probes() {
        let (session, probed) = (Arc::clone(session), Arc::clone(&node));
        let started = spawn_thread("openlake-probe", move || {
            let result = probe(&session, &probed, purpose);
            probed.finish_probe(result.as_ref().err());
            // The first answer from the storage network makes the probes of its other addresses due.
            if result.is_ok() {
                probe_nodes(&session);
            }
        });
        if let Err(error) = started {
            node.finish_probe(Some(&Error::shortage(error.to_string())));
        }
    }
}

/// A storage network with a wrong MTU passes small requests, and silently drops the packets of a transfer. So its probes are padded.
fn probe(session: &Session, target: &Target, purpose: Purpose) -> Result<Value> {
    let (call, mut request) = (Call::new(None), description_request());
    request.is_padded = target.is_storage;
    let _permit = session.descriptors.permit(&call, purpose, 1)?;
    let result = session.send_permitted(Wait::new(&call, PROBE_TIMEOUT), target, &request, &mut read_description);
    result.map_err(|mut error| {
        if target.is_storage && error.kind == Kind::TimedOut {
            error.message += " for large packets; the MTU may differ along the path";
        }
        error
    })
}
