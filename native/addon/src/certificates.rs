//! Parses and validates the TLS configuration that JavaScript sends.

use napi::Error;
use napi_derive::napi;
use openlake_http::{ClientTls, Tables};
use openlake_peer::{PeerTls, TlsOptions};

/// mTLS between nodes. Certificates and key are PEM.
#[napi(object)]
pub struct PeerTlsConfig {
    pub required: bool,
    pub certificate: String,
    pub key: String,
    pub ca: String,
    /// The DNS name in node certificates. Absent: they are issued for IP addresses.
    pub name: Option<String>,
}

/// TLS for S3 clients. Certificate and key are PEM.
#[napi(object)]
pub struct S3TlsConfig {
    pub required: bool,
    pub certificate: String,
    pub key: String,
}

/// Reads the certificates for links between nodes.
pub fn plan_tls(config: Option<PeerTlsConfig>) -> Result<Option<PeerTls>, String> {
    let Some(config) = config else { return Ok(None) };
    let options = TlsOptions {
        required: config.required,
        certificate: config.certificate,
        key: config.key,
        ca: config.ca,
        name: config.name,
    };
    PeerTls::new(&options).map(Some).map_err(|error| format!("peerTls: {error}"))
}

/// Reads the certificate for S3 clients.
fn plan_client_tls(config: Option<S3TlsConfig>) -> Result<Option<ClientTls>, String> {
    let Some(S3TlsConfig {
        required,
        certificate,
        key,
    }) = config
    else {
        return Ok(None);
    };
    let options = openlake_http::TlsOptions {
        required,
        certificate,
        key,
    };
    ClientTls::new(&options).map(Some).map_err(|error| format!("s3Tls: {error}"))
}

/// Parses the settings of the S3 server.
pub fn read_tables(settings: &str, tls: Option<S3TlsConfig>) -> Result<Tables, String> {
    let tables = serde_json::from_str(settings).map_err(|error| format!("settings: {error}"))?;
    Ok(Tables {
        tls: plan_client_tls(tls)?,
        ..tables
    })
}

/// Throws if node `node` at `address` could not connect to other nodes with these certificates.
// The macro turns an error into an exception only if the return type is literally named `Result`.
#[napi(catch_unwind)]
pub fn try_peer_tls(peer_tls: PeerTlsConfig, node: u32, address: String) -> napi::Result<()> {
    let expected = |_| Error::from_reason(format!("address = \"{address}\": expected an IP address"));
    let place = address.parse().map_err(expected)?;
    let tls = plan_tls(Some(peer_tls)).map_err(Error::from_reason)?;
    tls.map_or(Ok(()), |tls| tls.try_out(node, place)).map_err(Error::from_reason)
}

/// Throws if S3 could not be served with this certificate.
#[napi(catch_unwind)]
pub fn try_s3_tls(s3_tls: S3TlsConfig) -> napi::Result<()> {
    plan_client_tls(Some(s3_tls)).map(drop).map_err(Error::from_reason)
}
