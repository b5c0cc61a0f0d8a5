//! TLS for S3 clients: the server certificate, and whether plaintext is allowed.

use bytes::Bytes;
use openlake_checksum::sha256::digest;
use openlake_io::{Runtime, Socket};
use openlake_tls::{NoSession, RECORD_BYTES, Room, ServerConfigs, Session, Wall, certificates, private_key, provider};
use rustls::server::ServerSessionMemoryCache;
use rustls::version::{TLS12, TLS13};
use rustls::{Connection, ServerConfig, ServerConnection};
use std::fmt;
use std::sync::Arc;

const PROTOCOL: &[u8] = b"http/1.1";
/// A head and a small body arrive in one receive. Of a client that pauses to read, the segment that was encrypted last stays in memory: eight
/// whole records.
const ROOM: Room = Room {
    quiet_bytes: 8 << 10,
    busy_bytes: 8 * (RECORD_BYTES - 5),
};
/// Sessions that clients can take up again on a new connection, which saves a signature.
const CACHED_SESSIONS: usize = 1024;

/// The TLS settings for S3 clients. Certificates and key are PEM.
#[derive(Clone, Debug)]
pub struct TlsOptions {
    /// Requests without TLS are refused, but for probes.
    pub required: bool,
    /// The server's certificate, followed by any intermediate certificates.
    pub certificate: String,
    pub key: String,
}

/// Certificate and key, ready for use. A cheap handle.
#[derive(Clone)]
pub struct ClientTls {
    inner: Arc<Inner>,
}

struct Inner {
    required: bool,
    /// A fingerprint of the options.
    id: [u8; 32],
    configs: ServerConfigs,
    wall: Arc<Wall>,
}

impl ClientTls {
    /// Reads certificates and key. An error names the part that cannot be used.
    pub fn new(options: &TlsOptions) -> Result<ClientTls, String> {
        let chain = certificates("certificate", &options.certificate)?;
        let key = private_key(&options.key)?;
        let wall = Arc::new(Wall::default());
        let unusable = |error: rustls::Error| format!("the certificate cannot be used with this key: {error}");
        let mut config = ServerConfig::builder_with_details(provider(), wall.clone())
            .with_protocol_versions(&[&TLS13, &TLS12])
            .map_err(unusable)?
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .map_err(unusable)?;
        config.alpn_protocols = vec![PROTOCOL.to_vec()];
        config.max_fragment_size = Some(RECORD_BYTES);
        config.session_storage = ServerSessionMemoryCache::new(CACHED_SESSIONS);
        let parts = [&options.certificate, &options.key].map(|part| digest(part.as_bytes()));
        Ok(ClientTls {
            inner: Arc::new(Inner {
                required: options.required,
                id: digest(parts.as_flattened()),
                configs: ServerConfigs::new(&config),
                wall,
            }),
        })
    }

    pub(crate) fn is_required(&self) -> bool {
        self.inner.required
    }

    /// Begins TLS with a client that has sent `early` already. The caller bounds the time.
    pub(crate) async fn accept(&self, runtime: &Runtime, socket: &Socket, early: Bytes) -> Result<Session, NoSession> {
        self.inner.wall.set_ms(runtime.wall_ms());
        let config = self.inner.configs.choose(&early);
        let connection = ServerConnection::new(config).map_err(|error| NoSession::Failed(std::io::Error::other(error)))?;
        Session::shake_hands(socket, Connection::Server(connection), early, ROOM).await
    }
}

impl PartialEq for ClientTls {
    fn eq(&self, other: &ClientTls) -> bool {
        (self.inner.required, self.inner.id) == (other.inner.required, other.inner.id)
    }
}

impl Eq for ClientTls {}

/// Shows no key.
impl fmt::Debug for ClientTls {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "ClientTls {{ required: {} }}", self.inner.required)
    }
}
