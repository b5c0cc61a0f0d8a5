//! Ranges of IP addresses: `10.0.0.0/8`, `2001:db8::/32`, or a single address.

use std::net::IpAddr;

/// Addresses that begin alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network {
    address: IpAddr,
    prefix_bits: u32,
}

impl Network {
    /// `None`: the text is no such range.
    pub fn parse(text: &str) -> Option<Network> {
        let (address, bits) = match text.split_once('/') {
            Some((address, bits)) => (address, Some(bits)),
            None => (text, None),
        };
        let address: IpAddr = address.parse().ok()?;
        let most = if address.is_ipv4() { 32 } else { 128 };
        let prefix_bits = match bits {
            None => most,
            Some(bits) => bits.parse().ok().filter(|bits| *bits <= most)?,
        };
        Some(Network { address, prefix_bits })
    }

    /// Whether an address is in the range. An IPv4-mapped IPv6 address counts as IPv4.
    pub fn has(self, address: IpAddr) -> bool {
        let (own, asked, width) = match (self.address, address.to_canonical()) {
            (IpAddr::V4(own), IpAddr::V4(asked)) => (u128::from(own.to_bits()), u128::from(asked.to_bits()), 32),
            (IpAddr::V6(own), IpAddr::V6(asked)) => (own.to_bits(), asked.to_bits(), 128),
            _ => return false,
        };
        (own ^ asked).checked_shr(width - self.prefix_bits).unwrap_or(0) == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_have_the_addresses_that_begin_alike() {
        for (range, address, expected) in [
            ("10.1.0.0/16", "10.1.255.3", Some(true)),
            ("10.1.0.0/16", "10.2.0.0", Some(false)),
            ("10.1.0.0/16", "::ffff:10.1.2.3", Some(true)),
            ("10.1.0.7", "10.1.0.7", Some(true)),
            ("10.1.0.7", "10.1.0.8", Some(false)),
            ("0.0.0.0/0", "203.0.113.9", Some(true)),
            ("0.0.0.0/0", "::1", Some(false)),
            ("::/0", "::1", Some(true)),
            ("2001:db8::/33", "2001:db8:7fff::1", Some(true)),
            ("2001:db8::/33", "2001:db8:8000::1", Some(false)),
            ("10.0.0.0/33", "10.0.0.0", None),
            ("10.0.0/8", "10.0.0.0", None),
        ] {
            let found = Network::parse(range).map(|network| network.has(address.parse().expect("address")));
            assert_eq!(found, expected, "{range} {address}");
        }
    }
}
