//! Ranges of IP addresses: `10.0.0.0/8`, `2001:db8::/32`, or a single address.

use ipnet::IpNet;
use std::net::IpAddr;

/// Addresses that begin alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network(IpNet);

impl Network {
    /// `None`: the text is no such range. Bits of the address beyond the prefix are ignored.
    pub fn parse(text: &str) -> Option<Network> {
        // `IpNet`'s own parser differs on leading zeros, which would change the meaning of stored policies.
        let range = match text.split_once('/') {
            Some((address, bits)) => IpNet::new(address.parse().ok()?, bits.parse().ok()?).ok()?,
            None => text.parse::<IpAddr>().ok()?.into(),
        };
        Some(Network(range))
    }

    /// Whether an address is in the range. An IPv4-mapped IPv6 address counts as IPv4.
    pub fn has(self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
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
            ("10.1.9.9/16", "10.1.0.1", Some(true)),
            ("10.1.0.0/016", "10.1.0.1", Some(true)),
            ("010.1.0.0/16", "10.1.0.1", None),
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
