//! Mutual authentication of two nodes. Neither accepts any other message before it completes.
//!
//! ```text
//! initiator                                 responder
//!   hello  who I am, whom I want, nonce,  ->  known cluster, ids, version, secret?
//!          which secret, which versions
//!   cluster, id and proof valid?          <-  welcome  who I am, nonce, version, proof
//!   confirm  proof, roster                ->  proof valid? machine not replaced?
//!   machine not replaced? linked          <-  ready  credit, roster
//! ```
//! At any step either side may send `refused` with a reason that names both nodes, and close the connection. A proof is
//! HMAC-SHA-256(secret, label, 1, hello, welcome without its proof, TLS session); the label differs by side, so that no proof can be
//! reflected. It covers both nonces, node ids, boot numbers, the cluster id and the layouts, and with TLS the session and both
//! certificates, so that no proof can be relayed into another session.

mod credentials;
mod message;
pub mod opening;
pub(crate) mod proof;
mod roster;
#[cfg(test)]
mod tests;
mod validate;
mod versions;

pub use credentials::{Credentials, KnownBoots};
pub use message::{Confirm, Hello, Ready, Refused, Welcome};
pub use proof::{key_id, prove};
pub use versions::Versions;

use crate::codec::frame::{FrameError, FrameKind, HANDSHAKE_VERSION, HEADER_BYTES, Header};
use crate::codec::{Wire, Writer, decode_all};
use crate::tls::Channel;
use crate::transport::incoming::{Incoming, ReceiveError, Received};
use crate::transport::stream::Stream;
use bytes::Bytes;
use openlake_io::Runtime;
use proof::Side;
use roster::{Roster, WithRoster};
use std::time::Duration;

/// Connecting and the handshake together: many round trips even across continents.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);

/// Longest reason shown of those that a peer sends, in characters.
const MAX_REASON_CHARS: usize = 400;

/// An authenticated peer, and the parameters of its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    pub node: u32,
    pub boot: u32,
    /// Names the secret by which both proved themselves.
    pub key_id: [u8; 8],
    /// The negotiated protocol version.
    pub version: u8,
    /// Bytes of bulk that the initiator may send at first.
    pub credit: u64,
    /// The incarnation of the peer's machine.
    pub incarnation: u32,
    /// The revision of the incarnations that both nodes know.
    pub revision: u64,
    /// The incarnation of the responder that the initiator confirmed.
    pub confirmed: u32,
}

/// A handshake that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The id that the peer claimed, if the handshake got that far.
    pub node: Option<u32>,
    pub reason: String,
    /// Whether the peer sent the rejection.
    pub is_theirs: bool,
}

impl Refusal {
    /// A port probe, which is not logged.
    pub fn of_probe() -> Refusal {
        Refusal {
            node: None,
            reason: String::new(),
            is_theirs: true,
        }
    }
}

/// Why a handshake message was not received.
enum NoMessage {
    /// The peer closed the connection between two messages. Before the first message this is a port probe.
    Closed,
    /// The other side sent a refusal instead.
    Refused(String),
    Failed(String),
}

impl NoMessage {
    fn from(self, node: u32) -> Refusal {
        let (reason, is_theirs) = match self {
            NoMessage::Closed => ("closed during the handshake".to_owned(), false),
            NoMessage::Refused(reason) => (reason, true),
            NoMessage::Failed(reason) => (reason, false),
        };
        Refusal {
            node: Some(node),
            reason,
            is_theirs,
        }
    }
}

/// Runs the initiator's side with node `wanted`, using `secret`. The caller applies the timeout.
pub async fn initiate(
    runtime: &Runtime,
    stream: &Stream,
    incoming: &mut Incoming,
    me: &Credentials,
    secret: &[u8],
    wanted: u32,
) -> Result<Peer, Refusal> {
    let binding = stream.channel().map(Channel::binding);
    let mut nonce = [0; 32];
    runtime.fill_random(&mut nonce);
    let hello = Hello {
        cluster: me.cluster,
        from: me.node,
        to: wanted,
        boot: me.boot,
        epoch: me.epoch,
        layout_hash: me.layout_hash,
        nonce,
        key_id: key_id(secret),
        versions: me.versions,
        later: Vec::new(),
    };
    send(stream, FrameKind::Hello, &hello)
        .await
        .map_err(|error| refusal(wanted, error))?;
    let welcome: Welcome = expect(incoming, FrameKind::Welcome).await.map_err(|error| {
        let mut refusal = error.from(wanted);
        refusal.reason = versions::with_current_advice(refusal.reason, wanted, me.node);
        refusal
    })?;
    if let Err(reason) = validate::welcome(me, &hello, &welcome, secret, binding) {
        // Best effort: it lets the peer log the reason too.
        let _ = send(stream, FrameKind::Refused, &Refused { reason: reason.clone() }).await;
        return Err(refusal(wanted, reason));
    }
    let proof = prove(secret, Side::Initiator, &hello, &welcome, binding);
    let mine = Roster {
        own: me.incarnations.own(),
        confirmed: me.incarnations.confirmation(wanted),
        known: me.incarnations.known(),
    };
    let confirm = WithRoster(Confirm { proof }, mine.clone());
    send(stream, FrameKind::Confirm, &confirm)
        .await
        .map_err(|error| refusal(wanted, error))?;
    let WithRoster(ready, theirs) = expect::<WithRoster<Ready>>(incoming, FrameKind::Ready)
        .await
        .map_err(|error| error.from(wanted))?;
    me.incarnations.learn(&theirs.known);
    validate::incarnation(me, me.node, mine.own)
        .and_then(|()| validate::incarnation(me, wanted, theirs.own))
        .map_err(|reason| refusal(wanted, reason))?;
    incoming.trust(welcome.version);
    Ok(Peer {
        node: wanted,
        boot: welcome.boot,
        key_id: hello.key_id,
        version: welcome.version,
        credit: ready.credit,
        incarnation: theirs.own,
        revision: theirs.revision(),
        confirmed: mine.confirmed,
    })
}

/// Runs the responder's side and issues `credit` as the initial credit. `known` looks up a node's current boot numbers. The caller applies
/// the timeout.
pub async fn respond(
    runtime: &Runtime,
    stream: &Stream,
    incoming: &mut Incoming,
    me: &Credentials,
    credit: u64,
    known: impl Fn(u32) -> KnownBoots,
) -> Result<Peer, Refusal> {
    let hello = match expect::<Hello>(incoming, FrameKind::Hello).await {
        Ok(hello) => hello,
        Err(NoMessage::Closed) => return Err(Refusal::of_probe()),
        Err(NoMessage::Refused(error) | NoMessage::Failed(error)) => {
            let reason = format!("node {} refuses a connection: {error}", me.node);
            return Err(refuse(stream, None, reason).await);
        }
    };
    let node = Some(hello.from);
    let (secret, version) = match validate::hello(me, &hello, stream.channel()) {
        Ok(accepted) => accepted,
        Err(reason) => return Err(refuse(stream, node, reason).await),
    };
    let mut nonce = [0; 32];
    runtime.fill_random(&mut nonce);
    let mut welcome = Welcome {
        cluster: me.cluster,
        node: me.node,
        boot: me.boot,
        epoch: me.epoch,
        layout_hash: me.layout_hash,
        nonce,
        version,
        proof: [0; 32],
    };
    let binding = stream.channel().map(Channel::binding);
    welcome.proof = prove(secret, Side::Responder, &hello, &welcome, binding);
    let failed = |reason| refusal(hello.from, reason);
    send(stream, FrameKind::Welcome, &welcome).await.map_err(failed)?;
    let WithRoster(confirm, theirs) = expect::<WithRoster<Confirm>>(incoming, FrameKind::Confirm)
        .await
        .map_err(|error| error.from(hello.from))?;
    let mut mine = Roster {
        own: me.incarnations.own(),
        ..Roster::default()
    };
    // Before the boot numbers are compared, which would reject either machine of a member as a duplicate of the other.
    if proof::equal(&confirm.proof, &prove(secret, Side::Initiator, &hello, &welcome, binding)) {
        mine.known = me.incarnations.learn(&theirs.known);
        if let Err(reason) = validate::incarnation(me, hello.from, theirs.own) {
            // The roster tells the machine that it was replaced.
            let _ = send(stream, FrameKind::Ready, &WithRoster(Ready { credit: 0 }, mine)).await;
            // It names no node, because the member's status is that of its current machine.
            return Err(Refusal {
                node: None,
                reason,
                is_theirs: false,
            });
        }
        if let Err(reason) = validate::incarnation(me, me.node, mine.own) {
            return Err(refuse(stream, node, reason).await);
        }
    }
    if let Err(reason) = validate::confirm(me, &hello, &welcome, &confirm, secret, binding, known(hello.from)) {
        return Err(refuse(stream, node, reason).await);
    }
    if theirs.confirmed >= mine.own {
        me.incarnations.note_confirmed_by(hello.from);
    }
    let ready = WithRoster(Ready { credit }, mine.clone());
    send(stream, FrameKind::Ready, &ready).await.map_err(failed)?;
    incoming.trust(version);
    Ok(Peer {
        node: hello.from,
        boot: hello.boot,
        key_id: hello.key_id,
        version,
        credit,
        incarnation: theirs.own,
        revision: mine.revision(),
        confirmed: theirs.confirmed,
    })
}

fn refusal(node: u32, reason: String) -> Refusal {
    Refusal {
        node: Some(node),
        reason,
        is_theirs: false,
    }
}

async fn refuse(stream: &Stream, node: Option<u32>, reason: String) -> Refusal {
    let _ = send(stream, FrameKind::Refused, &Refused { reason: reason.clone() }).await;
    Refusal {
        node,
        reason,
        is_theirs: false,
    }
}

async fn send(stream: &Stream, kind: FrameKind, message: &impl Wire) -> Result<(), String> {
    let (mut head, mut bulk) = (Vec::new(), Vec::new());
    message.encode(&mut Writer::new(&mut head, &mut bulk));
    let mut frame = Vec::with_capacity(HEADER_BYTES + head.len());
    frame.extend_from_slice(&Header::encode(HANDSHAKE_VERSION, kind, 0, &head, std::iter::empty()));
    frame.append(&mut head);
    stream
        .send(vec![Bytes::from(frame)])
        .await
        .map_err(|error| format!("connection lost during the handshake: {error}"))
}

/// The next message of the handshake, or why it did not come; a `refused` is its reason.
async fn expect<T: Wire>(incoming: &mut Incoming, kind: FrameKind) -> Result<T, NoMessage> {
    use NoMessage::{Closed, Failed, Refused};
    let received = match incoming.next().await {
        Ok(Some(received)) => received,
        Ok(None) => return Err(Closed),
        Err(ReceiveError::Frame(error @ FrameError::Version { .. })) => return Err(Failed(error.to_string())),
        Err(error) => return Err(Failed(format!("the handshake failed: {error}"))),
    };
    let Received { header, bulk, .. } = &received;
    if header.kind == FrameKind::Refused {
        let refused: message::Refused = decode_all(incoming.head(&received), bulk.clone()).map_err(|error| Failed(error.to_string()))?;
        return Err(Refused(printable(&refused.reason)));
    }
    if header.kind != kind {
        return Err(Failed(format!("expected {kind:?} in the handshake, received {:?}", header.kind)));
    }
    decode_all(incoming.head(&received), bulk.clone()).map_err(|error| Failed(format!("cannot decode {kind:?}: {error}")))
}

/// Sanitizes and truncates text from an unauthenticated peer, which appears in logs and status.
fn printable(text: &str) -> String {
    text.chars()
        .take(MAX_REASON_CHARS)
        .map(|character| if character.is_control() { '\u{fffd}' } else { character })
        .collect()
}
