//! Quorum sizes of an erasure set (protocol.md, "Quorums").
//!
//! Any two write quorums share a drive. By default, a write quorum also has half of the parity to spare: W >= k + floor(m / 2).

use openlake_peer::SetLayout;

/// The quorums of an erasure set of N = k + m slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorum {
    data: u8,
    parity: u8,
    write: u8,
}

impl Quorum {
    /// The default for a set of `data` + `parity` slots.
    pub fn new(data: u8, parity: u8) -> Quorum {
        let slots = data.saturating_add(parity);
        let write = (slots - parity.div_ceil(2)).max(slots / 2 + 1);
        Quorum { data, parity, write }
    }
    /// With the write quorum that the set has chosen, if any.
    pub fn of(set: &SetLayout) -> Quorum {
        let default = Quorum::new(set.data, set.parity);
        let write = set.write_quorum.unwrap_or(default.write);
        Quorum { write, ..default }
    }
    /// k: data shards.
    pub fn data(self) -> usize {
        usize::from(self.data)
    }
    /// m: parity shards.
    pub fn parity(self) -> usize {
        usize::from(self.parity)
    }
    /// N: all slots.
    pub fn slots(self) -> usize {
        self.data() + self.parity()
    }
    /// W, write quorum: a version that this many drives accepted at one ballot is committed.
    pub fn write(self) -> usize {
        usize::from(self.write)
    }
    /// This many drives of a target must hold a copy before its source hands it off: one to spare, if the set has one.
    pub fn handoff(self) -> usize {
        self.slots().min(self.write() + 1).max(self.default_write())
    }
    /// W, or the default for the coding if the set has chosen less. Only drives that are down justify fewer acceptances, and not slow ones.
    pub fn default_write(self) -> usize {
        Quorum::new(self.data, self.parity).write().max(self.write())
    }
    /// M, read quorum: this many answers intersect every write quorum.
    pub fn read(self) -> usize {
        self.slots() - self.write() + 1
    }
    /// R: a read quorum that also has enough shards. A GET asks this many drives first.
    pub fn read_data(self) -> usize {
        self.data().max(self.read())
    }
    /// Ownership quorum: this many of the other drives must record a drive that takes over a slot. Any two such quorums intersect, even if
    /// two slots are taken over at once; and k drives are enough if all others were replaced.
    pub fn ownership(self) -> usize {
        self.data().max(self.slots().div_ceil(2)).min(self.slots().saturating_sub(1))
    }
    /// This many of the other drives are asked whether a drive was replaced: one of them is in any ownership quorum.
    pub fn ownership_read(self) -> usize {
        let others = self.slots().saturating_sub(1);
        (others + 1 - self.ownership()).min(others)
    }
    /// T: if fewer drives than this accepted a version, it can never have been re-proposed. `needed`: how many shards it takes to read it.
    /// `blanks`: how many of the drives that refused may have been replaced since, and no longer testify against it.
    pub fn adoption(self, blanks: usize, needed: usize) -> usize {
        let proven = (2 * self.write()).saturating_sub(self.slots() + blanks);
        needed.max(proven).max(1)
    }
    /// This many drives may be blank at a time: floor(m / 2), at least one.
    pub fn blanks(self) -> usize {
        (self.parity() / 2).max(self.parity().min(1))
    }
}

#[cfg(test)]
mod tests {
    use super::Quorum;

    #[test]
    fn thresholds_are_those_of_the_protocol() {
        // k, m, N, W, R, M, T of data.
        let table = [
            (1, 1, 2, 2, 1, 1, 2),
            (1, 2, 3, 2, 2, 2, 1),
            (2, 1, 3, 2, 2, 2, 2),
            (2, 2, 4, 3, 2, 2, 2),
            (3, 1, 4, 3, 3, 2, 3),
            (4, 1, 5, 4, 4, 2, 4),
            (4, 2, 6, 5, 4, 2, 4),
            (6, 2, 8, 7, 6, 2, 6),
            (6, 3, 9, 7, 6, 3, 6),
            (4, 4, 8, 6, 4, 3, 4),
            (8, 3, 11, 9, 8, 3, 8),
            (8, 4, 12, 10, 8, 3, 8),
            (12, 4, 16, 14, 12, 3, 12),
        ];
        for (k, m, slots, write, read, meet, adoption) in table {
            let quorum = Quorum::new(k, m);
            let found = (
                quorum.slots(),
                quorum.write(),
                quorum.read_data(),
                quorum.read(),
                quorum.adoption(0, quorum.data()),
            );
            assert_eq!(found, (slots, write, read, meet, adoption), "{k}+{m}");
        }
    }

    #[test]
    fn a_blank_drive_lets_return_what_it_had_refused_only_where_others_hold_enough_of_it() {
        for k in 1..=16u8 {
            for m in 1..=16u8 {
                let quorum = Quorum::new(k, m);
                let blanks = quorum.blanks();
                for needed in [1, quorum.data()] {
                    // So few drives hold a ballot that its writer ruled it out. A reader with W answers must treat it as committed if blank
                    // and silent drives leave that possible and it is decodable.
                    let held = quorum.adoption(blanks, needed) - 1;
                    let not_excluded = held + blanks + (quorum.slots() - quorum.write());
                    assert!(held < needed || not_excluded < quorum.write(), "{k}+{m}, {needed}");
                    assert!(quorum.adoption(blanks, needed) <= quorum.adoption(0, needed), "{k}+{m}, {needed}");
                }
            }
        }
    }

    #[test]
    fn every_write_quorum_keeps_half_the_parity_to_spare_and_meets_every_other() {
        for k in 1..=16u8 {
            for m in 0..=16u8 {
                let quorum = Quorum::new(k, m);
                assert!(2 * quorum.write() > quorum.slots(), "{k}+{m}");
                assert!(quorum.write() >= quorum.data() + quorum.parity() / 2, "{k}+{m}");
                assert!(quorum.write() <= quorum.slots(), "{k}+{m}");
                assert!(quorum.write() + quorum.read() > quorum.slots(), "{k}+{m}");
            }
        }
    }

    #[test]
    fn ownership_quorums_intersect_each_other_and_every_read_of_ownership() {
        for k in 1..=16u8 {
            for m in 0..=16u8 {
                let quorum = Quorum::new(k, m);
                let (slots, ownership) = (quorum.slots(), quorum.ownership());
                assert!(
                    2 * ownership + 2 > slots,
                    "{k}+{m}: of the slots - 2 that neither takes over, both have one"
                );
                assert!(quorum.ownership_read() + ownership >= slots.min(2 * (slots - 1)), "{k}+{m}");
                assert!(slots == 1 || ownership >= quorum.read(), "{k}+{m}");
                assert!(
                    k < m || slots - ownership <= usize::from(m.max(1)),
                    "{k}+{m}: m may be replaced at once"
                );
            }
        }
    }
}
