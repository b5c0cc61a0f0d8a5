//! Parses PEM certificates and keys. An error names the unusable part.

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// All certificates of a text in PEM, at least one. `what` names them in an error.
pub fn certificates(what: &str, pem: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    match read {
        Ok(chain) if !chain.is_empty() => Ok(chain),
        Ok(_) => Err(format!("the {what} is missing: the PEM text contains no CERTIFICATE block")),
        Err(error) => Err(format!("the {what} cannot be read: {error}")),
    }
}

/// The private key in a text in PEM.
pub fn private_key(pem: &str) -> Result<PrivateKeyDer<'static>, String> {
    PrivateKeyDer::from_pem_slice(pem.as_bytes()).map_err(|error| format!("the key cannot be read: {error}"))
}
