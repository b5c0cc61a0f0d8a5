//! Cluster shapes: erasure code, nodes and sets.

/// Shape of a cluster: every set has one slot on each of its drives, and a node's drives are in different sets where possible.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    pub data: u8,
    pub parity: u8,
    pub nodes: usize,
    pub sets: usize,
    /// The write quorum is k + 1.
    pub has_minimal_quorum: bool,
}

impl Shape {
    pub const fn new(data: u8, parity: u8, nodes: usize, sets: usize) -> Shape {
        Shape {
            data,
            parity,
            nodes,
            sets,
            has_minimal_quorum: false,
        }
    }
    /// One set with a node for each slot.
    pub const fn one_set(data: u8, parity: u8) -> Shape {
        Shape::new(data, parity, (data + parity) as usize, 1)
    }
    /// Slots of a set.
    pub fn slots(self) -> usize {
        usize::from(self.data) + usize::from(self.parity)
    }
    /// W (protocol.md, "Quorums").
    pub fn write_quorum(self) -> usize {
        let spare = if self.has_minimal_quorum { 1 } else { self.parity / 2 };
        usize::from(self.data + spare).max(self.slots() / 2 + 1)
    }
    /// Where a slot lives. Sets are laid out one behind the other around the ring of nodes.
    pub fn node_of(self, set: usize, slot: usize) -> usize {
        (set * self.slots() + slot) % self.nodes
    }
    /// How many slots of one set a node holds at most.
    pub fn slots_per_node(self) -> usize {
        self.slots().div_ceil(self.nodes)
    }
    /// How many nodes can be down while all sets accept writes.
    pub fn writable_unavailable(self) -> usize {
        (self.slots() - self.write_quorum()) / self.slots_per_node()
    }
    /// How many nodes may be lost at any time without losing an acknowledged write.
    pub fn losable(self) -> usize {
        usize::from(self.parity / 2).min(self.write_quorum() - usize::from(self.data)) / self.slots_per_node()
    }
    /// R (protocol.md, "Quorums").
    pub fn read_quorum(self) -> usize {
        usize::from(self.data).max(self.slots() - self.write_quorum() + 1)
    }
    /// How many nodes may be lost once everything is fully redundant.
    pub fn losable_when_healthy(self) -> usize {
        (self.slots() - self.read_quorum()) / self.slots_per_node()
    }
}

/// Shapes that differ in their quorums, and some with several sets or several slots of a set on a node.
pub const SHAPES: &[(u64, Shape)] = &[
    (
        20,
        Shape {
            data: 2,
            parity: 2,
            nodes: 4,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        14,
        Shape {
            data: 2,
            parity: 1,
            nodes: 3,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        10,
        Shape {
            data: 4,
            parity: 2,
            nodes: 6,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        8,
        Shape {
            data: 2,
            parity: 2,
            nodes: 4,
            sets: 3,
            has_minimal_quorum: false,
        },
    ),
    (
        6,
        Shape {
            data: 1,
            parity: 2,
            nodes: 3,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        4,
        Shape {
            data: 1,
            parity: 1,
            nodes: 2,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        4,
        Shape {
            data: 2,
            parity: 1,
            nodes: 4,
            sets: 2,
            has_minimal_quorum: false,
        },
    ),
    (
        4,
        Shape {
            data: 4,
            parity: 1,
            nodes: 5,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        3,
        Shape {
            data: 3,
            parity: 1,
            nodes: 4,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        3,
        Shape {
            data: 4,
            parity: 4,
            nodes: 8,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        3,
        Shape {
            data: 4,
            parity: 2,
            nodes: 3,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        2,
        Shape {
            data: 6,
            parity: 3,
            nodes: 9,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        2,
        Shape {
            data: 8,
            parity: 4,
            nodes: 12,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        2,
        Shape {
            data: 2,
            parity: 2,
            nodes: 1,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        1,
        Shape {
            data: 12,
            parity: 4,
            nodes: 16,
            sets: 1,
            has_minimal_quorum: false,
        },
    ),
    (
        1,
        Shape {
            data: 2,
            parity: 2,
            nodes: 24,
            sets: 6,
            has_minimal_quorum: false,
        },
    ),
];
