//! Placement of keys in erasure sets, by weighted rendezvous hashing.
//!
//! Every set draws a number for the key; the highest wins. A new set therefore takes over just the keys it wins, and no key moves between
//! old sets. The same function exists in TypeScript; `test/fixtures/placement.json` keeps both equal. A set of weight 0 takes no part, so
//! it can join without moving any key; if no set has a weight, all count as equal.

use openlake_drive::place_among;
use openlake_peer::SetLayout;

/// Position in `sets` of the set that holds `key` of `bucket`; `None` without sets.
pub fn place(bucket: u64, key: &[u8], sets: &[SetLayout]) -> Option<usize> {
    if sets.len() == 1 {
        return Some(0);
    }
    place_among(bucket, key, sets.iter().map(|set| (set.id, set.weight)))
}

#[cfg(test)]
mod tests {
    use super::place;
    use openlake_peer::SetLayout;

    fn set(id: u32, weight: u32) -> SetLayout {
        SetLayout {
            id,
            data: 2,
            parity: 2,
            write_quorum: None,
            weight,
            slots: Vec::new(),
        }
    }

    /// Value of `"name":` up to the next of `,}]`, without quotes.
    fn field<'text>(text: &'text str, name: &str) -> &'text str {
        let from = text.find(&format!("\"{name}\":")).expect("field") + name.len() + 3;
        let rest = &text[from..];
        rest[..rest.find([',', '}', ']']).expect("end")].trim_matches('"')
    }

    #[test]
    fn agrees_with_the_golden_vectors_shared_with_typescript() {
        let text = include_str!("../../../../test/fixtures/placement.json");
        let mut vectors = 0;
        for line in text.lines().map(str::trim).filter(|line| line.starts_with('{')) {
            let key = openlake_checksum::vec_from_hex(field(line, "keyHex")).expect("hex");
            let list = &line[line.find('[').expect("sets")..line.find(']').expect("sets") + 1];
            let sets: Vec<SetLayout> = list
                .split('{')
                .skip(1)
                .map(|text| {
                    set(
                        field(text, "id").parse().expect("id"),
                        field(text, "weight").parse().expect("weight"),
                    )
                })
                .collect();
            let bucket: u64 = field(line, "bucketId").parse().expect("bucket");
            let expected: u32 = field(line, "expectedSetId").parse().expect("expected");
            let placed = place(bucket, &key, &sets).map(|position| sets[position].id);
            assert_eq!(placed, Some(expected), "{line}");
            vectors += 1;
        }
        assert!(vectors > 5, "only {vectors} vectors");
    }

    #[test]
    fn a_new_set_takes_its_share_and_moves_nothing_else() {
        let old: Vec<SetLayout> = (0..4).map(|id| set(id, 100)).collect();
        let new: Vec<SetLayout> = (0..5).map(|id| set(id, 100)).collect();
        let mut moved = 0;
        for n in 0..10_000u32 {
            let key = n.to_string();
            let (before, after) = (place(7, key.as_bytes(), &old), place(7, key.as_bytes(), &new));
            assert!(after == before || after == Some(4));
            moved += u32::from(after == Some(4));
        }
        assert!((1_700..2_300).contains(&moved), "{moved} of 10,000 moved to the fifth set");
    }

    #[test]
    fn sets_of_weight_0_move_no_key() {
        let old = [set(1, 100), set(2, 100)];
        let new = [set(0, 0), set(1, 100), set(2, 100), set(3, 0)];
        for key in (0..10_000u32).map(|n| n.to_string()) {
            let placed = |sets: &[SetLayout]| place(7, key.as_bytes(), sets).map(|position| sets[position].id);
            assert_eq!(placed(&old), placed(&new), "{key}");
        }
    }

    #[test]
    fn weights_are_shares() {
        let sets = [set(0, 100), set(1, 300)];
        let heavy = (0..10_000u32)
            .filter(|n| place(1, n.to_string().as_bytes(), &sets) == Some(1))
            .count();
        assert!(
            (7_200..7_800).contains(&heavy),
            "{heavy} of 10,000 in the set with three quarters of the weight"
        );
    }
}
