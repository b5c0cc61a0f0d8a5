//! Negotiates the protocol version of a link: the newest that both nodes support.
//!
//! Each release supports a range that includes the version of the previous release, which allows rolling upgrades. Only the handshake has
//! the same format in all versions.

use std::fmt;

/// The inclusive range of versions that a node supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    pub oldest: u8,
    pub newest: u8,
}

impl Versions {
    /// The versions that this build supports.
    pub const SPOKEN: Versions = Versions { oldest: 1, newest: 7 };

    /// The newest version that both nodes support, if any.
    pub fn agree(self, other: Versions) -> Option<u8> {
        let newest = self.newest.min(other.newest);
        (newest >= self.oldest.max(other.oldest)).then_some(newest)
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.oldest == self.newest {
            return write!(formatter, "{}", self.newest);
        }
        write!(formatter, "{} to {}", self.oldest, self.newest)
    }
}

/// The versions that a node supports.
#[derive(Clone, Copy)]
pub struct NodeVersions {
    pub node: u32,
    pub versions: Versions,
}

/// The upgrade advice for two nodes without a common version.
pub fn advice(one: NodeVersions, other: NodeVersions) -> String {
    let (behind, ahead) = if one.versions.newest < other.versions.newest {
        (one, other)
    } else {
        (other, one)
    };
    format!(
        "no protocol version in common: node {} supports {}, node {} supports {}; upgrade node {} to a release that supports version {}, \
         through the releases in between",
        one.node, one.versions, other.node, other.versions, behind.node, ahead.versions.oldest
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn versions(oldest: u8, newest: u8) -> Versions {
        Versions { oldest, newest }
    }

    #[test]
    fn the_newest_common_version_is_negotiated() {
        for (one, other, agreed) in [
            (versions(1, 1), versions(1, 1), Some(1)),
            (versions(1, 2), versions(1, 1), Some(1)),
            (versions(1, 2), versions(2, 3), Some(2)),
            (versions(1, 4), versions(2, 3), Some(3)),
            (versions(1, 1), versions(2, 3), None),
        ] {
            assert_eq!(one.agree(other), agreed, "{one} and {other}");
            assert_eq!(other.agree(one), agreed, "{other} and {one}");
        }
    }

    #[test]
    fn both_sides_advise_upgrading_the_older_node() {
        let [old, new] = [(4, versions(1, 1)), (7, versions(2, 3))].map(|(node, versions)| NodeVersions { node, versions });
        for text in [advice(old, new), advice(new, old)] {
            assert!(
                text.contains("node 4 supports 1") && text.contains("node 7 supports 2 to 3"),
                "{text}"
            );
            assert!(text.contains("upgrade node 4 to a release that supports version 2"), "{text}");
        }
    }
}
