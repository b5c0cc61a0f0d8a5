//! Socket addresses in libfabric's format: the bytes of C's `sockaddr_in` and `sockaddr_in6`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// Parses an address. Returns `None` if it is too short for its family, because libfabric would read past its end.
pub(crate) fn parse(bytes: &[u8]) -> Option<SocketAddr> {
    let family = i32::from(u16::from_ne_bytes(*bytes.first_chunk()?));
    let port = u16::from_be_bytes(*bytes.get(2..)?.first_chunk()?);
    let ip: IpAddr = match (family, bytes.len()) {
        (libc::AF_INET, 16) => Ipv4Addr::from(*bytes[4..].first_chunk::<4>()?).into(),
        (libc::AF_INET6, 28) => Ipv6Addr::from(*bytes[8..].first_chunk::<16>()?).into(),
        _ => return None,
    };
    Some(SocketAddr::new(ip, port))
}

/// An address with any port.
pub(crate) fn bytes_of(ip: IpAddr) -> Vec<u8> {
    let (family, length) = match ip {
        IpAddr::V4(_) => (libc::AF_INET, 16),
        IpAddr::V6(_) => (libc::AF_INET6, 28),
    };
    let mut bytes = vec![0; length];
    bytes[..2].copy_from_slice(&(family as u16).to_ne_bytes());
    match ip {
        IpAddr::V4(ip) => bytes[4..8].copy_from_slice(&ip.octets()),
        IpAddr::V6(ip) => bytes[8..24].copy_from_slice(&ip.octets()),
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_read_as_it_was_written() {
        for text in ["10.0.0.7", "::1", "fd00::12:7"] {
            let ip: IpAddr = text.parse().expect("an address");
            let bytes = bytes_of(ip);
            assert_eq!(parse(&bytes), Some(SocketAddr::new(ip, 0)));
            assert!((0..bytes.len()).all(|length| parse(&bytes[..length]).is_none()), "{text}");
        }
    }
}
