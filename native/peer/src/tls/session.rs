//! Opens TLS sessions with peers.

use super::{Channel, PeerTls, explain, reason};
use bytes::Bytes;
use openlake_io::{Runtime, Socket};
use openlake_tls::{NoSession, Room, Session};
use rustls::{ClientConnection, Connection, ServerConnection};
use std::net::IpAddr;

/// Bodies of blocks come in bursts.
const ROOM: Room = Room {
    quiet_bytes: 16 << 10,
    busy_bytes: 256 << 10,
};

impl PeerTls {
    /// Begins TLS as the one who connects to `node`, which is at `address` by the layout.
    pub async fn connect(&self, runtime: &Runtime, socket: &Socket, node: u32, address: IpAddr) -> Result<Secured, NoTls> {
        self.inner.wall.set_ms(runtime.wall_ms());
        let name = self.name_of(node, address).map_err(NoTls::Failed)?;
        let connection = ClientConnection::new(self.inner.client.clone(), name).map_err(|error| NoTls::Failed(reason::of(&error)))?;
        self.shake_hands(socket, Connection::Client(connection), Bytes::new()).await
    }

    /// Begins TLS as the one who was connected to, and has received `early` already.
    pub async fn accept(&self, runtime: &Runtime, socket: &Socket, early: Bytes) -> Result<Secured, NoTls> {
        self.inner.wall.set_ms(runtime.wall_ms());
        let connection = ServerConnection::new(self.inner.server.clone()).map_err(|error| NoTls::Failed(reason::of(&error)))?;
        self.shake_hands(socket, Connection::Server(connection), early).await
    }

    async fn shake_hands(&self, socket: &Socket, connection: Connection, early: Bytes) -> Result<Secured, NoTls> {
        let session = Session::shake_hands(socket, connection, early, ROOM).await;
        let session = session.map_err(|reason| match reason {
            NoSession::NotSpoken(plaintext) => NoTls::NotSpoken(plaintext),
            NoSession::Failed(error) => NoTls::Failed(explain(error).to_string()),
        })?;
        let channel = session.inspect(|connection| Channel::of(self, connection));
        Ok(Secured {
            channel: channel.map_err(|error| NoTls::Failed(reason::of(&error)))?,
            session,
        })
    }

    /// Whether a connection that was made by an earlier configuration would be made by this one too. That a certificate has expired
    /// since is no reason: a connection outlives its certificate.
    pub fn still_trusts(&self, channel: &Channel) -> bool {
        let Some((own, between)) = channel.peer_chain().split_first() else {
            return false;
        };
        self.inner.verifier.verify_client_cert(own, between, channel.began()).is_ok()
    }
}

/// A session with a peer.
pub struct Secured {
    pub channel: Channel,
    pub session: Session,
}

/// Why there is no session with a peer.
#[derive(Debug)]
pub enum NoTls {
    /// The peer does not use TLS. Holds the bytes that it sent instead.
    NotSpoken(Bytes),
    Failed(String),
}
