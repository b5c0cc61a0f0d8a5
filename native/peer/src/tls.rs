//! The mTLS configuration between nodes: this node's certificate and the CAs that it trusts.
//!
//! Each node presents a certificate that is signed by the cluster's CA and matches the name that its peer expects. The handshake with the
//! shared secret still runs inside TLS. Its proofs are bound to the TLS session, so a man in the middle cannot relay them.

mod channel;
mod reason;
mod session;
mod trial;

pub use channel::Channel;
pub use session::{NoTls, Secured};

use openlake_checksum::sha256::digest;
use openlake_tls::{RECORD_BYTES, Wall, certificates, private_key};
use rustls::client::Resumption;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;

/// The ALPN protocol name, which prevents cross-protocol use of a certificate through another service.
const PROTOCOL: &[u8] = b"openlake-peer/1";
/// The placeholder for a node's id in a name.
const ID: &str = "{id}";

/// The mTLS settings between nodes. Certificates and key are PEM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsOptions {
    /// If false, plaintext links are allowed with nodes that have no TLS, as during a migration.
    pub required: bool,
    /// The node's certificate, followed by any intermediate certificates.
    pub certificate: String,
    pub key: String,
    /// The certificates of the CAs that sign node certificates.
    pub ca: String,
    /// The name that a node's certificate must be for, with `{id}` for its id; none: its address.
    pub name: Option<String>,
}

/// A parsed mTLS configuration. Cheap to clone.
#[derive(Clone)]
pub struct PeerTls {
    inner: Arc<Inner>,
}

struct Inner {
    id: [u8; 8],
    required: bool,
    name: Option<String>,
    own: CertificateDer<'static>,
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
    verifier: Arc<dyn ClientCertVerifier>,
    wall: Arc<Wall>,
}

impl PeerTls {
    /// Reads certificates and key. An error names the part that cannot be used.
    pub fn new(options: &TlsOptions) -> Result<PeerTls, String> {
        let chain = certificates("certificate", &options.certificate)?;
        let own = chain[0].clone();
        let key = || private_key(&options.key);
        let mut roots = RootCertStore::empty();
        for ca in certificates("CA certificate", &options.ca)? {
            roots
                .add(ca)
                .map_err(|error| format!("the CA certificate cannot be used: {error}"))?;
        }
        let roots = Arc::new(roots);
        let provider = openlake_tls::provider();
        let wall = Arc::new(Wall::default());
        let unusable = |error: rustls::Error| format!("the certificate cannot be used with this key: {error}");
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone())
            .build()
            .map_err(|error| format!("the CA certificate cannot be used: {error}"))?;
        let mut server = ServerConfig::builder_with_details(provider.clone(), wall.clone())
            .with_protocol_versions(&[&TLS13])
            .map_err(unusable)?
            .with_client_cert_verifier(verifier.clone())
            .with_single_cert(chain.clone(), key()?)
            .map_err(unusable)?;
        // Every connection shows both certificates: nothing is taken up from an earlier one.
        server.send_tls13_tickets = 0;
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.alpn_protocols = vec![PROTOCOL.to_vec()];
        server.max_fragment_size = Some(RECORD_BYTES);
        let mut client = ClientConfig::builder_with_details(provider, wall.clone())
            .with_protocol_versions(&[&TLS13])
            .map_err(unusable)?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key()?)
            .map_err(unusable)?;
        client.resumption = Resumption::disabled();
        client.alpn_protocols = vec![PROTOCOL.to_vec()];
        client.max_fragment_size = Some(RECORD_BYTES);
        let this = PeerTls {
            inner: Arc::new(Inner {
                id: identify(options),
                required: options.required,
                name: options.name.clone(),
                own,
                client: Arc::new(client),
                server: Arc::new(server),
                verifier,
                wall,
            }),
        };
        // Reject an invalid name pattern now, instead of every peer later.
        this.name_of(u32::MAX, IpAddr::from([0, 0, 0, 0])).map(|_| this)
    }

    /// Whether links without TLS are refused.
    pub fn is_required(&self) -> bool {
        self.inner.required
    }

    /// A fingerprint of the certificate, key, CAs and name pattern.
    pub fn id(&self) -> [u8; 8] {
        self.inner.id
    }

    /// The name that the certificate of a node must be for.
    fn name_of(&self, node: u32, address: IpAddr) -> Result<ServerName<'static>, String> {
        match &self.inner.name {
            None => Ok(ServerName::IpAddress(address.into())),
            Some(pattern) => {
                let name = pattern.replace(ID, &node.to_string());
                ServerName::try_from(name.clone()).map_err(|error| format!("invalid certificate name {name:?}: {error}"))
            }
        }
    }
}

/// Rewrites a TLS error for the cluster's administrator.
pub fn explain(error: io::Error) -> io::Error {
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(of_tls) => io::Error::new(error.kind(), reason::of(of_tls)),
        None => error,
    }
}

fn identify(options: &TlsOptions) -> [u8; 8] {
    let name = options.name.as_deref().unwrap_or_default();
    let parts = [&options.certificate, &options.key, &options.ca, name].map(|part| digest(part.as_bytes()));
    let hash = digest(parts.as_flattened());
    std::array::from_fn(|index| hash[index])
}

#[cfg(test)]
mod tests;
