//! Opens the stream that the handshake runs over.
//!
//! The listener accepts TLS and plaintext and distinguishes them by the first byte: 22 for a TLS handshake, 0x4f for a frame. It reports a
//! configuration mismatch in a form that the peer can read, so that both nodes log the cause.

use super::validate::describe_anonymous;
use super::{Credentials, NoMessage, Welcome, expect, refuse};
use crate::codec::frame::{FrameKind, MAX_HANDSHAKE_BYTES};
use crate::tls::{NoTls, PeerTls};
use crate::transport::incoming::Incoming;
use crate::transport::stream::Stream;
use bytes::Bytes;
use openlake_io::{ALIGNMENT_BYTES, AlignedBuffer, Runtime, Socket};
use openlake_tls::HANDSHAKE;
use std::net::IpAddr;

/// Why there is no stream to a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoStream {
    /// The peer does not use TLS. Holds its refusal, if it sent one.
    NoTls(String),
    Failed(String),
}

/// Opens TLS to `node`, whose address in the layout is `address`.
pub async fn connect(runtime: &Runtime, socket: Socket, tls: &PeerTls, node: u32, address: IpAddr) -> Result<Stream, NoStream> {
    match tls.connect(runtime, &socket, node, address).await {
        Ok(secured) => Ok(Stream::secured(socket, secured)),
        Err(NoTls::Failed(reason)) => Err(NoStream::Failed(reason)),
        Err(NoTls::NotSpoken(early)) => {
            let mut incoming = Incoming::new(runtime, &Stream::plain(socket, early), MAX_HANDSHAKE_BYTES, MAX_HANDSHAKE_BYTES);
            Err(NoStream::NoTls(match expect::<Welcome>(&mut incoming, FrameKind::Welcome).await {
                Err(NoMessage::Refused(reason)) => reason,
                _ => "the peer does not use TLS, or is not an OpenLake node".to_owned(),
            }))
        }
    }
}

/// Opens the stream of an accepted connection. Returns `None` for a port probe, which sends nothing.
pub async fn accept(runtime: &Runtime, socket: Socket, me: &Credentials) -> Result<Option<Stream>, String> {
    let first = socket.receive(AlignedBuffer::with_stale_capacity(ALIGNMENT_BYTES)).await;
    let (buffer, _) = first.map_err(|error| describe_anonymous(me, &format!("connection lost: {error}")))?;
    let early = buffer.freeze();
    match (early.first(), &me.tls) {
        (None, _) => Ok(None),
        (Some(&HANDSHAKE), Some(tls)) => match tls.accept(runtime, &socket, early).await {
            Ok(secured) => Ok(Some(Stream::secured(socket, secured))),
            Err(NoTls::Failed(reason)) => Err(describe_anonymous(me, &reason)),
            Err(NoTls::NotSpoken(_)) => Err(describe_anonymous(me, "the peer does not use TLS")),
        },
        (Some(&HANDSHAKE), None) => {
            let why = "the peer uses TLS, which is not configured on this node: add a [peer_tls] table here, with mode \
                       \"accept\" until all nodes have one";
            let stream = Stream::plain(socket, Bytes::new());
            Err(refuse(&stream, None, describe_anonymous(me, why)).await.reason)
        }
        (Some(_), _) => Ok(Some(Stream::plain(socket, early))),
    }
}
