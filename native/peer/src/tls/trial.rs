//! Validates a node's certificates through an in-memory TLS handshake with itself.
//!
//! Certificate, key and CAs can each be valid and still not work together. A full handshake checks that without duplicating the rules of
//! TLS.

use super::{PeerTls, reason};
use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConnection, Connection, Error, ServerConnection};
use std::net::IpAddr;

/// Certificates of a chain, each of which may become valid later than the one before.
const MAX_STEPS: usize = 16;

impl PeerTls {
    /// Fails if other nodes would always reject this certificate for `node` at `address`. The current time is ignored, because the
    /// certificate may be renewed.
    pub fn try_out(&self, node: u32, address: IpAddr) -> Result<(), String> {
        let name = self.name_of(node, address)?;
        let mut at_ms = 0;
        for _ in 0..MAX_STEPS {
            self.inner.wall.set_ms(at_ms);
            match self.meet_itself(&name) {
                Ok(()) => return Ok(()),
                Err(Error::InvalidCertificate(CertificateError::NotValidYetContext { not_before, .. })) => {
                    at_ms = not_before.as_secs() * 1000;
                }
                Err(Error::InvalidCertificate(CertificateError::ExpiredContext { .. })) => {
                    return Err("the certificate and its intermediate certificates are never valid at the same time".to_owned());
                }
                Err(error) => return Err(reason::of(&error)),
            }
        }
        Err("the certificate chain is too long".to_owned())
    }

    fn meet_itself(&self, name: &ServerName<'static>) -> Result<(), Error> {
        let mut client = Connection::Client(ClientConnection::new(self.inner.client.clone(), name.clone())?);
        let mut server = Connection::Server(ServerConnection::new(self.inner.server.clone())?);
        while client.is_handshaking() || server.is_handshaking() {
            if !(client.wants_write() || server.wants_write()) {
                return Err(Error::HandshakeNotComplete);
            }
            pass_on(&mut client, &mut server)?;
            pass_on(&mut server, &mut client)?;
        }
        Ok(())
    }
}

/// Transfers the pending bytes of one side to the other.
fn pass_on(from: &mut Connection, to: &mut Connection) -> Result<(), Error> {
    let mut bytes = Vec::new();
    let broken = |error: std::io::Error| Error::General(error.to_string());
    while from.wants_write() {
        from.write_tls(&mut bytes).map_err(broken)?;
    }
    let mut rest = &bytes[..];
    while !rest.is_empty() {
        to.read_tls(&mut rest).map_err(broken)?;
        to.process_new_packets()?;
    }
    Ok(())
}
