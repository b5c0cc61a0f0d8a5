//! The order of cipher suites (docs/internals/decisions/0011-tls.md): AES-128-GCM first, because it takes the least CPU time.

use rustls::crypto::{CryptoProvider, ring};
use rustls::{CipherSuite, ServerConfig};
use std::sync::Arc;

const AES_128: [CipherSuite; 3] = [
    CipherSuite::TLS13_AES_128_GCM_SHA256,
    CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
    CipherSuite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
];
const CHACHA20: [CipherSuite; 3] = [
    CipherSuite::TLS13_CHACHA20_POLY1305_SHA256,
    CipherSuite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
    CipherSuite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
];
/// The bytes of a ClientHello before its session ID: the headers of the record and the message, a version and a random (RFC 8446 sections
/// 5.1, 4 and 4.1.2).
const BEFORE_SESSION_ID_BYTES: usize = 5 + 4 + 2 + 32;

/// The cryptography of every client and server.
pub fn provider() -> Arc<CryptoProvider> {
    #[expect(
        deprecated,
        reason = "ring has no post-quantum key exchange, but also encrypts objects and RDMA regions"
    )]
    let mut provider = ring::default_provider();
    provider.cipher_suites.sort_by_key(|suite| !AES_128.contains(&suite.suite()));
    Arc::new(provider)
}

/// A server that chooses the suite in its own order, since OpenSSL lists AES-256 first. A client that lists ChaCha20 first gets that: it
/// usually has no AES instructions. rustls has no such setting, so there is a configuration for each case.
pub struct ServerConfigs {
    own_order: Arc<ServerConfig>,
    client_order: Arc<ServerConfig>,
}

impl ServerConfigs {
    /// Both share the session cache of `config`.
    pub fn new(config: &ServerConfig) -> ServerConfigs {
        let [own_order, client_order] = [true, false].map(|ignores| {
            let mut config = config.clone();
            config.ignore_client_order = ignores;
            Arc::new(config)
        });
        ServerConfigs { own_order, client_order }
    }

    /// The configuration for a connection that begins with `early`. These bytes only choose the order, and rustls still validates them.
    pub fn choose(&self, early: &[u8]) -> Arc<ServerConfig> {
        let known = &self.own_order.crypto_provider().cipher_suites;
        let offered = offered_suites(early).unwrap_or_default().iter();
        let first = offered
            .map(|code| CipherSuite::from(u16::from_be_bytes(*code)))
            .find(|suite| known.iter().any(|known| known.suite() == *suite));
        match first.is_some_and(|suite| CHACHA20.contains(&suite)) {
            true => self.client_order.clone(),
            false => self.own_order.clone(),
        }
    }
}

/// The suites of a ClientHello, which are in its first packet even if key shares need a second one.
fn offered_suites(hello: &[u8]) -> Option<&[[u8; 2]]> {
    let (session_id_bytes, rest) = hello.get(BEFORE_SESSION_ID_BYTES..)?.split_first()?;
    let (length, rest) = rest.get(usize::from(*session_id_bytes)..)?.split_first_chunk::<2>()?;
    Some(rest.get(..usize::from(u16::from_be_bytes(*length)))?.as_chunks().0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::crypto::ring::cipher_suite::{TLS13_AES_128_GCM_SHA256, TLS13_AES_256_GCM_SHA384, TLS13_CHACHA20_POLY1305_SHA256};
    use rustls::pki_types::PrivateKeyDer;
    use rustls::version::TLS13;
    use rustls::{ClientConfig, ClientConnection, RootCertStore, ServerConnection, SupportedCipherSuite};

    fn server() -> ServerConfig {
        let made = rcgen::generate_simple_self_signed(["s3.test".to_owned()]).expect("a certificate");
        let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
        let builder = ServerConfig::builder_with_provider(provider()).with_protocol_versions(&[&TLS13]);
        let builder = builder.expect("a known version").with_no_client_auth();
        builder.with_single_cert(vec![made.cert.der().clone()], key).expect("its key")
    }

    fn hello(suites: &[SupportedCipherSuite]) -> Vec<u8> {
        let provider = Arc::new(CryptoProvider {
            cipher_suites: suites.to_vec(),
            ..CryptoProvider::clone(&provider())
        });
        let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(&[&TLS13]);
        let builder = builder.expect("a known version").with_root_certificates(RootCertStore::empty());
        let name = "s3.test".try_into().expect("a name");
        let mut client = ClientConnection::new(Arc::new(builder.with_no_client_auth()), name).expect("a client");
        let mut hello = Vec::new();
        client.write_tls(&mut hello).expect("a vector takes all");
        hello
    }

    fn negotiate(config: Arc<ServerConfig>, mut hello: &[u8]) -> Option<SupportedCipherSuite> {
        let mut server = ServerConnection::new(config).expect("a server");
        server.read_tls(&mut hello).expect("it fits");
        server.process_new_packets().expect("a valid hello");
        server.negotiated_cipher_suite()
    }

    #[test]
    fn a_server_chooses_aes_128_unless_the_client_lacks_it_or_prefers_chacha20() {
        let (aes_128, aes_256, chacha20) = (TLS13_AES_128_GCM_SHA256, TLS13_AES_256_GCM_SHA384, TLS13_CHACHA20_POLY1305_SHA256);
        let configs = ServerConfigs::new(&server());
        for (offered, expected) in [
            (&[aes_256, chacha20, aes_128][..], aes_128),
            (&[chacha20, aes_128, aes_256], chacha20),
            (&[aes_256, chacha20], aes_256),
            (&[aes_256], aes_256),
        ] {
            let hello = hello(offered);
            assert_eq!(negotiate(configs.choose(&hello), &hello), Some(expected), "of {offered:?}");
        }
    }

    #[test]
    fn our_clients_get_aes_128_from_a_server_that_follows_their_order() {
        let chosen = negotiate(Arc::new(server()), &hello(&provider().cipher_suites));
        assert_eq!(chosen, Some(TLS13_AES_128_GCM_SHA256));
    }

    #[test]
    fn the_beginning_of_a_hello_suffices_and_less_gets_the_servers_order() {
        let configs = ServerConfigs::new(&server());
        let hello = hello(&[TLS13_CHACHA20_POLY1305_SHA256, TLS13_AES_128_GCM_SHA256]);
        let ignores = |length: usize| configs.choose(&hello[..length]).ignore_client_order;
        assert!((0..80).all(ignores));
        assert!(!(90..=hello.len()).any(ignores));
    }
}
