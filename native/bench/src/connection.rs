//! A connection to a server, with TLS or without.

use crate::options::Endpoint;
use bytes::Bytes;
use openlake_client::CaBundle;
use openlake_io::{AlignedBuffer, Runtime, Socket};
use openlake_tls::{NoSession, Room, Session};
use rustls::Connection as TlsConnection;
use std::io;

/// A kernel without preemption runs one send for as long as the receiver keeps up, and other generators on the CPU would report that wait
/// as the server's latency.
const SEND_BYTES: usize = 256 << 10;

const ROOM: Room = Room {
    quiet_bytes: 32 << 10,
    busy_bytes: 256 << 10,
};

/// An open connection.
pub struct Connection {
    socket: Socket,
    session: Option<Session>,
}

impl Connection {
    pub async fn open(runtime: &Runtime, endpoint: &Endpoint) -> io::Result<Connection> {
        let socket = runtime.connect(endpoint.address).await?;
        let session = match &endpoint.ca_bundle {
            Some(ca_bundle) => Some(handshake(runtime, &socket, &endpoint.host, ca_bundle).await?),
            None => None,
        };
        Ok(Connection { socket, session })
    }
    pub async fn send(&self, parts: Vec<Bytes>) -> io::Result<()> {
        match &self.session {
            Some(session) => session.send(&self.socket, parts).await,
            None => self.send_in_pieces(parts).await,
        }
    }

    async fn send_in_pieces(&self, mut parts: Vec<Bytes>) -> io::Result<()> {
        while let Some(index) = parts.iter().position(|part| part.len() > SEND_BYTES) {
            let mut piece: Vec<Bytes> = parts.drain(..index).collect();
            piece.push(parts[0].split_to(SEND_BYTES));
            self.socket.send(piece).await?;
        }
        self.socket.send(parts).await
    }
    /// The buffer with more bytes, and how many; 0 at the end.
    pub async fn receive(&self, buffer: AlignedBuffer) -> io::Result<(AlignedBuffer, usize)> {
        match &self.session {
            Some(session) => session.receive(&self.socket, buffer).await,
            None => self.socket.receive(buffer).await,
        }
    }
}

async fn handshake(runtime: &Runtime, socket: &Socket, host: &str, ca_bundle: &CaBundle) -> io::Result<Session> {
    let connection = ca_bundle.session(name_in(host), runtime.wall_ms())?;
    let session = Session::shake_hands(socket, TlsConnection::Client(connection), Bytes::new(), ROOM).await;
    session.map_err(|error| match error {
        NoSession::NotSpoken(_) => io::Error::new(io::ErrorKind::InvalidData, "the server does not use TLS"),
        NoSession::Failed(error) => error,
    })
}

/// The name in a Host header, without port and the brackets of an IPv6 address.
fn name_in(host: &str) -> &str {
    match host.strip_prefix('[') {
        Some(address) => address.split(']').next().unwrap_or(address),
        None => host.split(':').next().unwrap_or(host),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::pki_types::ServerName;

    #[test]
    fn certificates_are_for_the_name_alone() {
        for (host, name) in [
            ("s3.example.org", "s3.example.org"),
            ("127.0.0.1:9000", "127.0.0.1"),
            ("[::1]:9000", "::1"),
        ] {
            assert_eq!(name_in(host), name);
            assert!(ServerName::try_from(name_in(host)).is_ok());
        }
    }
}
