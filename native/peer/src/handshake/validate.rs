//! Validates the peer's handshake messages. The functions are pure, and each rejection names both nodes.

use super::proof::{Side, equal};
use super::versions::{NodeVersions, advice};
use super::{Confirm, Credentials, Hello, KnownBoots, Welcome, key_id, prove};
use crate::tls::{Channel, PeerTls};
use openlake_checksum::hex;

const WRONG_PROOF: &str = "wrong secret: the peer's proof is invalid";

/// The other side as it presents itself.
#[derive(Clone, Copy, Debug)]
pub struct Claim {
    pub cluster: [u8; 16],
    pub node: u32,
}

/// `node 2 of cluster 0102… refuses node 1 of cluster 0304…: why`.
pub fn describe(me: &Credentials, other: Claim, why: &str) -> String {
    let (mine, theirs) = (hex(&me.cluster), hex(&other.cluster));
    format!(
        "node {} of cluster {mine} refuses node {} of cluster {theirs}: {why}",
        me.node, other.node
    )
}

/// Like `describe`, for a peer that has not identified itself.
pub fn describe_anonymous(me: &Credentials, why: &str) -> String {
    format!("node {} of cluster {} refuses a connection: {why}", me.node, hex(&me.cluster))
}

/// Validates `hello` on the responder, and returns the secret and the protocol version to use. At this point only the peer's certificate is
/// verified, if there is TLS.
pub fn hello<'a>(me: &'a Credentials, hello: &Hello, channel: Option<&Channel>) -> Result<(&'a [u8], u8), String> {
    let claim = Claim {
        cluster: hello.cluster,
        node: hello.from,
    };
    let refuse = |why: String| Err(describe(me, claim, &why));
    if hello.cluster != me.cluster {
        return refuse("the cluster ids differ".to_owned());
    }
    if hello.from == me.node {
        return refuse(format!("duplicate node id: both claim to be node {}", me.node));
    }
    if hello.to != me.node {
        return refuse(format!(
            "the peer expects node {} at this address, but this is node {}",
            hello.to, me.node
        ));
    }
    let Some(node) = me.nodes.iter().find(|node| node.id == hello.from) else {
        return refuse(format!("the layout of epoch {} has no node {}", me.epoch, hello.from));
    };
    match channel {
        Some(channel) => {
            if let Err(why) = channel.is_for(node.id, node.address.ip()) {
                return refuse(why);
            }
        }
        None if me.tls.as_ref().is_some_and(PeerTls::is_required) => {
            return refuse(format!(
                "node {} connected without TLS, which node {} requires: add a [peer_tls] table on node {}",
                hello.from, me.node, hello.from
            ));
        }
        None => {}
    }
    let Some(version) = me.versions.agree(hello.versions) else {
        let of = |node, versions| NodeVersions { node, versions };
        return refuse(advice(of(me.node, me.versions), of(hello.from, hello.versions)));
    };
    match me.secrets.iter().find(|secret| key_id(secret) == hello.key_id) {
        Some(secret) => Ok((secret, version)),
        None => refuse(format!("wrong secret: this node has no secret with the id {}", hex(&hello.key_id))),
    }
}

/// Validates `welcome` on the initiator.
pub fn welcome(me: &Credentials, hello: &Hello, welcome: &Welcome, secret: &[u8], binding: Option<&[u8; 32]>) -> Result<(), String> {
    let claim = Claim {
        cluster: welcome.cluster,
        node: welcome.node,
    };
    let refuse = |why: String| Err(describe(me, claim, &why));
    if welcome.cluster != me.cluster {
        return refuse("the cluster ids differ".to_owned());
    }
    if welcome.node == me.node {
        return refuse(format!("duplicate node id: both claim to be node {}", me.node));
    }
    if welcome.node != hello.to {
        return refuse(format!("expected node {} at this address", hello.to));
    }
    if !equal(&welcome.proof, &prove(secret, Side::Responder, hello, welcome, binding)) {
        return refuse(WRONG_PROOF.to_owned());
    }
    if !(me.versions.oldest..=me.versions.newest).contains(&welcome.version) {
        return refuse(format!(
            "the peer chose protocol version {}, but this node supports {}",
            welcome.version, me.versions
        ));
    }
    same_layout(me, claim, welcome.epoch, &welcome.layout_hash)
}

/// Validates the initiator's proof on the responder. `known` holds the connected processes with that node id. The process at the layout's
/// address wins: a copy of its drives that was started elsewhere would be counted as a slot that it does not own.
pub fn confirm(
    me: &Credentials,
    hello: &Hello,
    welcome: &Welcome,
    confirm: &Confirm,
    secret: &[u8],
    binding: Option<&[u8; 32]>,
    known: KnownBoots,
) -> Result<(), String> {
    let claim = Claim {
        cluster: hello.cluster,
        node: hello.from,
    };
    if !equal(&confirm.proof, &prove(secret, Side::Initiator, hello, welcome, binding)) {
        return Err(describe(me, claim, WRONG_PROOF));
    }
    if let Some(there) = known.at_address.filter(|there| *there != hello.boot) {
        let why = format!(
            "duplicate node id: node {} runs at its address with boot {there}, this is boot {}; stop one of the two",
            hello.from, hello.boot
        );
        return Err(describe(me, claim, &why));
    }
    if let Some(newest) = known.newest_session.filter(|newest| *newest > hello.boot) {
        let why = format!(
            "duplicate node id: boot {} of node {} is already connected, this is boot {}",
            newest, hello.from, hello.boot
        );
        return Err(describe(me, claim, &why));
    }
    same_layout(me, claim, hello.epoch, &hello.layout_hash)
}

/// Rejects a machine whose member was given to another one.
pub fn incarnation(me: &Credentials, node: u32, claimed: u32) -> Result<(), String> {
    let current = me.incarnations.current(node);
    if claimed >= current {
        return Ok(());
    }
    let claim = Claim { cluster: me.cluster, node };
    let why = format!("the machine was replaced: it has incarnation {claimed}, and the member has incarnation {current}");
    Err(describe(me, claim, &why))
}

/// Epochs may differ for a while; one epoch with two layouts may not.
fn same_layout(me: &Credentials, claim: Claim, epoch: u32, hash: &[u8; 16]) -> Result<(), String> {
    if epoch == me.epoch && *hash != me.layout_hash {
        let why = format!(
            "epoch {epoch} has layout {} on this node and {} on the peer",
            hex(&me.layout_hash),
            hex(hash)
        );
        return Err(describe(me, claim, &why));
    }
    Ok(())
}
