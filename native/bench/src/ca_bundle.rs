//! The trusted CAs for TLS endpoints.

use openlake_tls::{Wall, certificates};
use rustls::{ClientConfig, RootCertStore};
use std::fmt;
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
        let (known, _) = roots.add_parsable_certificates(certificates("CA", pem)?);
        if known == 0 {
            return Err("the CA bundle contains no usable certificate".to_owned());
        }
        let wall = Arc::new(Wall::default());
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let builder = ClientConfig::builder_with_details(provider, wall.clone())
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?;
        let config = builder.with_root_certificates(roots).with_no_client_auth();
        Ok(CaBundle {
            config: Arc::new(config),
            wall,
        })
    }
    /// For a handshake at this time.
    pub(crate) fn config_at(&self, wall_ms: u64) -> Arc<ClientConfig> {
        self.wall.set_ms(wall_ms);
        self.config.clone()
    }
}
