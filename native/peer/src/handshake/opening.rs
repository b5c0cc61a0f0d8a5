//! Opens the stream that the handshake runs over.
//!
//! The listener accepts TLS and plaintext and distinguishes them by the first byte: 22 for a TLS handshake, 0x4f for a frame. It reports a
//! configuration mismatch in a form that the peer can read, so that both nodes log the cause.

use super::validate::describe_stranger;
use super::{Credentials, NoMessage, Welcome, expect, refuse};
use crate::codec::frame::{FrameKind, MAX_STRANGER_BYTES};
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
            let mut incoming = Incoming::new(runtime, &Stream::plain(socket, early), MAX_STRANGER_BYTES, MAX_STRANGER_BYTES);
            Err(NoStream::NoTls(match expect::<Welcome>(&mut incoming, FrameKind::Welcome).await {
                Err(NoMessage::Refused(reason)) => reason,
                _ => "the other side does not speak TLS, or is no OpenLake peer".to_owned(),
            }))
        }
    }
}

/// Opens the stream of an accepted connection. Returns `None` for a port probe, which sends nothing.
pub async fn accept(runtime: &Runtime, socket: Socket, me: &Credentials) -> Result<Option<Stream>, String> {
    let first = socket.receive(AlignedBuffer::with_stale_capacity(ALIGNMENT_BYTES)).await;
    let (buffer, _) = first.map_err(|error| describe_stranger(me, &format!("the connection broke: {error}")))?;
    let early = buffer.freeze();
    match (early.first(), &me.tls) {
        (None, _) => Ok(None),
        (Some(&HANDSHAKE), Some(tls)) => match tls.accept(runtime, &socket, early).await {
            Ok(secured) => Ok(Some(Stream::secured(socket, secured))),
            Err(NoTls::Failed(reason)) => Err(describe_stranger(me, &reason)),
            Err(NoTls::NotSpoken(_)) => Err(describe_stranger(me, "it does not speak TLS")),
        },
        (Some(&HANDSHAKE), None) => {
            let why = "it begins with TLS, which is not configured here: give this node a [peer_tls] table too, with mode \
                       \"accept\" until all nodes have one";
            let stream = Stream::plain(socket, Bytes::new());
            Err(refuse(&stream, None, describe_stranger(me, why)).await.reason)
        }
        (Some(_), _) => Ok(Some(Stream::plain(socket, early))),
    }
}
