//! Negotiates the protocol version of a link: the newest that both nodes support.
//!
//! Each release supports a range that includes the version of the previous release, which allows rolling upgrades. Only the handshake has
//! the same format in all versions.

use std::fmt;

/// The release from which a rolling upgrade starts: the first that supports the oldest version of [`Versions::SPOKEN`].
const OLDEST_RELEASE: &str = "0.6.0";

/// The inclusive range of versions that a node supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    pub oldest: u8,
    pub newest: u8,
}

impl Versions {
    /// The versions that this build supports.
    pub const SPOKEN: Versions = Versions { oldest: 7, newest: 8 };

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
    let remedy = if ahead.versions.oldest == Versions::SPOKEN.oldest {
        upgrade_remedy(behind.node, ahead.node)
    } else {
        format!(
            "upgrade node {} to a release that supports version {}, through the releases in between",
            behind.node, ahead.versions.oldest
        )
    };
    format!(
        "no protocol version in common: node {} supports {}, node {} supports {}; {remedy}",
        one.node, one.versions, other.node, other.versions
    )
}

/// Rewrites the reason with which `peer` has refused node `own`, if the peer is too old. It cannot know which release it needs.
pub fn with_current_advice(reason: String, peer: u32, own: u32) -> String {
    match reason.split_once(&format!("upgrade node {peer} to a release that ")) {
        Some((finding, _)) => format!("{finding}{}", upgrade_remedy(peer, own)),
        None => reason,
    }
}

fn upgrade_remedy(behind: u32, ahead: u32) -> String {
    format!(
        "node {behind} is too old: upgrade the cluster to {OLDEST_RELEASE} first, or stop all nodes and start them with the release of \
         node {ahead}"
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
    fn the_refusal_of_a_peer_that_is_too_old_gets_the_current_advice() {
        let finding = "node 4 refuses node 7: no protocol version in common: node 4 supports 1 to 6, node 7 supports 7; ";
        let reason = format!("{finding}upgrade node 4 to a release that supports version 7, through the releases in between");
        assert_eq!(
            with_current_advice(reason.clone(), 4, 7),
            format!("{finding}{}", upgrade_remedy(4, 7))
        );
        assert_eq!(with_current_advice(reason.clone(), 7, 4), reason, "this node is the older one");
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
