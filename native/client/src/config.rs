//! The settings of a client, and the host name and path under which it addresses a bucket.

use crate::error::{Error, Result};
use openlake_tls::CaBundle;
use std::time::Duration;

/// The scheme, host and port of a server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Endpoint {
    pub is_secure: bool,
    /// A DNS name or an IP address, without brackets.
    pub name: String,
    pub port: u16,
}

impl Endpoint {
    pub fn parse(url: &str) -> Result<Endpoint> {
        let expectation = || {
            Error::invalid(format!(
                "endpoint_url is '{url}', expected http://HOST[:PORT] or https://HOST[:PORT]"
            ))
        };
        let (is_secure, rest) = match url.split_once("://") {
            Some(("http", rest)) => (false, rest),
            Some(("https", rest)) => (true, rest),
            _ => return Err(expectation()),
        };
        let authority = rest.trim_end_matches('/');
        let (name, port) = match authority.strip_prefix('[') {
            Some(address) => address.split_once(']').ok_or_else(expectation)?,
            None => authority.split_at(authority.find(':').unwrap_or(authority.len())),
        };
        let port = match port.strip_prefix(':') {
            Some(digits) => digits.parse::<u16>().map_err(|_| expectation())?,
            None if port.is_empty() => default_port(is_secure),
            None => return Err(expectation()),
        };
        if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:".contains(&byte)) {
            return Err(expectation());
        }
        let name = name.to_ascii_lowercase();
        Ok(Endpoint { is_secure, name, port })
    }

    /// The inverse of `parse`.
    pub fn url(&self) -> String {
        format!("{}://{}", if self.is_secure { "https" } else { "http" }, self.host())
    }

    /// The value of a Host header.
    pub(crate) fn host(&self) -> String {
        let (open, close) = if self.name.contains(':') { ("[", "]") } else { ("", "") };
        if self.port == default_port(self.is_secure) {
            format!("{open}{}{close}", self.name)
        } else {
            format!("{open}{}{close}:{}", self.name, self.port)
        }
    }

    fn is_aws(&self) -> bool {
        self.name.ends_with(".amazonaws.com") || self.name.ends_with(".amazonaws.com.cn")
    }

    /// Amazon S3 itself, unlike a load balancer or virtual machine in the same domain.
    pub(crate) fn is_amazon_s3(&self) -> bool {
        self.is_aws() && (self.name.starts_with("s3.") || self.name.starts_with("s3-")) && !self.name.contains(".elb.")
    }
}

fn default_port(is_secure: bool) -> u16 {
    if is_secure { 443 } else { 80 }
}

#[derive(Clone)]
pub struct Credentials {
    pub access_key: String,
    pub secret_key: String,
    pub session_token: Option<String>,
}

/// How object data travels. `Auto` and `Direct` fall back to HTTP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// `Verbs` for large transfers, if it works, and otherwise `Direct`.
    Auto,
    Http,
    /// Large transfers go to the nodes that hold the shards.
    Direct,
    Verbs,
    Tcp,
    Shm,
}

impl Transport {
    pub fn parse(name: &str) -> Result<Transport> {
        let all = [
            Transport::Auto,
            Transport::Http,
            Transport::Direct,
            Transport::Verbs,
            Transport::Tcp,
            Transport::Shm,
        ];
        let found = all.into_iter().find(|transport| transport.name() == name);
        found.ok_or_else(|| {
            Error::invalid(format!(
                "transport is '{name}', expected one of {}",
                all.map(Transport::name).join(", ")
            ))
        })
    }

    /// Whether it fails without RDMA.
    pub fn needs_rdma(self) -> bool {
        matches!(self, Transport::Verbs | Transport::Tcp | Transport::Shm)
    }

    pub fn name(self) -> &'static str {
        match self {
            Transport::Auto => "auto",
            Transport::Http => "http",
            Transport::Direct => "direct",
            Transport::Verbs => "verbs",
            Transport::Tcp => "tcp",
            Transport::Shm => "shm",
        }
    }
}

pub struct Config {
    pub transport: Transport,
    /// The NICs that verbs may use; none: all.
    pub rdma_devices: Vec<String>,
    pub endpoint: Endpoint,
    pub region: String,
    /// Required for an HTTPS endpoint.
    pub ca_bundle: Option<CaBundle>,
    /// Whether the bucket is part of the host name. `None`: only on Amazon S3.
    pub virtual_host: Option<bool>,
    /// Whether uploads carry a checksum. Some stores reject CRC64NVME.
    pub upload_checksums: bool,
    /// Parallel requests of one operation.
    pub concurrency: usize,
    /// `None`: with an OpenLake cluster, a number that grows with its nodes, the concurrency and the CPUs.
    pub max_connections: Option<usize>,
    /// The longest time without progress on a connection.
    pub timeout: Duration,
    pub max_attempts: u32,
    /// Otherwise a request that a rate limit refuses or stalls fails at once.
    pub waits_for_rate_limits: bool,
}

impl Config {
    /// The server of a bucket in `region`, and whether its name includes the bucket.
    pub(crate) fn server_of(&self, bucket: &str, region: &str) -> (Endpoint, bool) {
        let mut server = self.endpoint.clone();
        if server.is_amazon_s3() && region != self.region {
            server.name = match server.name.as_str() {
                "s3.amazonaws.com" => format!("s3.{region}.amazonaws.com"),
                name => name.replace(&self.region, region),
            };
        }
        // A wildcard certificate covers one label, so a bucket with dots needs path style.
        let is_label = !bucket.is_empty() && bucket.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
        let is_virtual = is_label && self.virtual_host.unwrap_or(self.endpoint.is_amazon_s3());
        if is_virtual {
            server.name = format!("{bucket}.{}", server.name);
        }
        (server, is_virtual)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_parsed_or_refused() {
        for (url, host) in [("http://a:80/", "a"), ("https://[::1]:9000", "[::1]:9000"), ("https://A.b", "a.b")] {
            assert_eq!(Endpoint::parse(url).unwrap().host(), host);
        }
        for url in [
            "a:9000",
            "ftp://a",
            "http://",
            "http://a/path",
            "http://a:x",
            "http://user@a",
            "http://[::1]x",
        ] {
            assert!(Endpoint::parse(url).unwrap_err().message.contains(url));
        }
    }

    #[test]
    fn buckets_are_addressed_by_host_name_only_on_amazon_s3() {
        let host = |url: &str, bucket: &str, region: &str| {
            let config = Config {
                transport: Transport::Http,
                rdma_devices: Vec::new(),
                endpoint: Endpoint::parse(url).unwrap(),
                region: "us-west-2".to_owned(),
                ca_bundle: None,
                virtual_host: None,
                upload_checksums: true,
                concurrency: 1,
                max_connections: None,
                timeout: Duration::ZERO,
                max_attempts: 1,
                waits_for_rate_limits: true,
            };
            config.server_of(bucket, region).0.host()
        };
        let regional = "https://s3.us-west-2.amazonaws.com";
        assert_eq!(host(regional, "b", "us-west-2"), "b.s3.us-west-2.amazonaws.com");
        assert_eq!(host(regional, "b.c", "eu-west-1"), "s3.eu-west-1.amazonaws.com");
        assert_eq!(host("https://s3.amazonaws.com", "b", "eu-west-1"), "b.s3.eu-west-1.amazonaws.com");
        assert_eq!(
            host("http://s3-a.elb.amazonaws.com:9000", "b", "eu-west-1"),
            "s3-a.elb.amazonaws.com:9000"
        );
    }
}
