//! What a client and the cluster tell each other about slow members (docs/internals/direct.md, "Slow holders").

use crate::message::reply::Reply;
use crate::objects::Objects;
use crate::request::Request;
use openlake_direct::SLOW_NODES_HEADER;

/// Has the holders probed that the client has found late, and returns the slow nodes that it may know of.
pub(crate) fn exchange_slow_members(objects: &impl Objects, request: &Request<'_>) -> Vec<u32> {
    let Some(store) = objects.holder().filter(|_| request.signature.is_some()) else {
        return Vec::new();
    };
    request.late_holders().for_each(|holder| store.suspect(holder.node, holder.drive));
    store.slow_nodes()
}

pub(crate) fn with_slow_nodes<R>(mut reply: Reply<R>, nodes: &[u32]) -> Reply<R> {
    if !nodes.is_empty() {
        let ids: Vec<String> = nodes.iter().map(u32::to_string).collect();
        reply.header(SLOW_NODES_HEADER, &ids.join(" "));
    }
    reply
}
