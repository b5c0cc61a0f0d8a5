//! The trusted CAs for TLS endpoints.

use crate::certificates::certificates;
use crate::suites::provider;
use crate::wall::Wall;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, ClientConnection, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use std::fmt;
use std::io;
use std::sync::Arc;

/// A CA bundle. Cheap to clone.
#[derive(Clone)]
pub struct CaBundle {
    config: Arc<ClientConfig>,
    wall: Arc<Wall>,
}

impl fmt::Debug for CaBundle {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("CaBundle")
    }
}

impl CaBundle {
    /// Reads certificates in PEM.
    pub fn new(pem: &str) -> Result<CaBundle, String> {
        let mut roots = RootCertStore::empty();
        let trusted = certificates("CA", pem)?;
        let (known, _) = roots.add_parsable_certificates(trusted.iter().cloned());
        if known == 0 {
            return Err("the CA bundle contains no usable certificate".to_owned());
        }
        let standard = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider()).build();
        let standard = standard.map_err(|error| error.to_string())?;
        CaBundle::with_verifier(Arc::new(Verifier { standard, trusted }))
    }

    /// Trusts the servers that `verifier` accepts.
    pub fn with_verifier(verifier: Arc<dyn ServerCertVerifier>) -> Result<CaBundle, String> {
        let wall = Arc::new(Wall::default());
        let builder = ClientConfig::builder_with_details(provider(), wall.clone())
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?;
        let config = builder.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth();
        Ok(CaBundle {
            config: Arc::new(config),
            wall,
        })
    }

    /// Its sessions send TLS records of at most `bytes`.
    pub fn with_record_bytes(mut self, bytes: usize) -> CaBundle {
        Arc::make_mut(&mut self.config).max_fragment_size = Some(bytes);
        self
    }

    /// A session that accepts a certificate for `server_name` that is valid at `wall_ms`.
    pub fn session(&self, server_name: &str, wall_ms: u64) -> io::Result<ClientConnection> {
        let name = ServerName::try_from(server_name.to_owned()).map_err(io::Error::other)?;
        self.wall.set_ms(wall_ms);
        ClientConnection::new(self.config.clone(), name).map_err(io::Error::other)
    }
}

/// Also accepts a server whose own certificate is in the bundle and is marked as a CA, as OpenSSL does. `openssl req -x509` makes such
/// self-signed certificates by default.
#[derive(Debug)]
struct Verifier {
    standard: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.standard.verify_server_cert(certificate, intermediates, name, ocsp, now) {
            // webpki reports this only for a certificate within its validity period.
            Err(Error::InvalidCertificate(CertificateError::Other(reason)))
                if matches!(reason.0.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity)) =>
            {
                if !self.trusted.iter().any(|trusted| trusted[..] == certificate[..]) {
                    return Err(CertificateError::UnknownIssuer.into());
                }
                verify_server_name(&ParsedCertificate::try_from(certificate)?, name).map(|()| ServerCertVerified::assertion())
            }
            result => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.standard.supported_verify_schemes()
    }
}
