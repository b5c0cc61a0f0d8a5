//! The eviction order alone, and its hits against exact LRU on a generated workload of an inference service.

use super::*;

const NOW: Duration = Duration::from_secs(100);

fn filled(count: usize) -> (Queue<usize>, Vec<Rc<Queued<usize>>>) {
    let mut queue = Queue::default();
    let items = (0..count).map(|item| queue.push(item)).collect();
    (queue, items)
}

fn evict(queue: &mut Queue<usize>, now: Duration) -> Option<usize> {
    let victim = queue.victim(now)?;
    queue.remove(&victim);
    Some(victim.item)
}

#[test]
fn the_oldest_item_goes_first_and_a_read_one_gets_one_more_round() {
    let (mut queue, items) = filled(4);
    items[0].mark_read();
    items[2].mark_read();
    let order: Vec<usize> = std::iter::from_fn(|| evict(&mut queue, NOW)).collect();
    assert_eq!(order, [1, 3, 0, 2]);
}

#[test]
fn a_pinned_item_stays_until_its_longest_pin_ends() {
    let (mut queue, items) = filled(1);
    items[0].pin(NOW + Duration::from_secs(10));
    items[0].pin(NOW + Duration::from_secs(2));
    assert_eq!(evict(&mut queue, NOW), None);
    queue.push(7);
    assert_eq!(evict(&mut queue, NOW), Some(7));
    assert_eq!(evict(&mut queue, NOW + Duration::from_secs(9)), None);
    assert_eq!(evict(&mut queue, NOW + Duration::from_secs(10)), Some(0));
}

#[test]
fn an_eviction_passes_the_pins_of_a_whole_exists_request() {
    let (mut queue, items) = filled(16_385);
    items[..16_384].iter().for_each(|item| item.pin(Duration::MAX));
    assert_eq!(evict(&mut queue, NOW), Some(16_384));
}

#[test]
fn writes_into_a_pinned_queue_pass_each_pinned_item_once() {
    const PINNED: usize = 20_000;
    const WRITES: usize = 100;
    let (mut queue, items) = filled(PINNED);
    let end = NOW + Duration::from_secs(10);
    items.iter().for_each(|item| item.pin(end));
    for item in PINNED..PINNED + WRITES {
        queue.push(item);
        assert_eq!(evict(&mut queue, NOW), Some(item));
    }
    // Every push and every step of an eviction takes a position.
    assert_eq!(queue.last_position, (2 * PINNED + WRITES) as u64);
    assert_eq!(evict(&mut queue, end), Some(0));
}

#[test]
fn a_parked_item_is_still_walked_removed_renewed_and_pinned() {
    let (mut queue, items) = filled(4);
    let end = NOW + Duration::from_secs(10);
    items.iter().for_each(|item| item.pin(end));
    assert_eq!((evict(&mut queue, NOW), queue.len()), (None, 4));
    queue.renew(&items[0]);
    queue.remove(&items[1]);
    items[2].pin(Duration::MAX);
    let walk = std::iter::successors(queue.after(0), |(position, _)| queue.after(*position));
    assert_eq!(walk.map(|(_, queued)| queued.item).collect::<Vec<_>>(), [2, 3, 0]);
    let order: Vec<usize> = std::iter::from_fn(|| evict(&mut queue, end)).collect();
    assert_eq!(order, [3, 0]);
}

#[test]
fn an_eviction_grants_a_bounded_number_of_second_chances() {
    let (mut queue, items) = filled(MAX_CHANCES + 2);
    items[..=MAX_CHANCES].iter().for_each(|item| item.mark_read());
    assert_eq!(evict(&mut queue, NOW), Some(0));
    assert_eq!(evict(&mut queue, NOW), Some(MAX_CHANCES + 1));
}

/// SplitMix64.
struct Random(u64);

impl Random {
    /// Uniform in (0, 1].
    fn fraction(&mut self) -> f64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (((mixed ^ (mixed >> 31)) >> 11) + 1) as f64 / (1_u64 << 53) as f64
    }
    fn exponential(&mut self, mean: f64) -> f64 {
        -self.fraction().ln() * mean
    }
    /// Log-normal, by the Box-Muller transform.
    fn log_normal(&mut self, median: f64, sigma: f64) -> f64 {
        let normal = self.exponential(2.0).sqrt() * (std::f64::consts::TAU * self.fraction()).cos();
        median * (sigma * normal).exp()
    }
}

/// An hour of conversations, after Mooncake's public trace: block numbers in the order of their use, and how many blocks there are. Each
/// conversation starts with one of a few system prompts, and each turn repeats all blocks of the turns before it.
fn conversations(seed: u64) -> (Vec<usize>, usize) {
    const PROMPTS: usize = 16;
    let (mut random, mut blocks, mut requests) = (Random(seed), PROMPTS, Vec::new());
    for number in 0..8000 {
        let mut second = random.fraction() * 3600.0;
        let mut context = vec![(random.exponential(2.0) as usize).min(PROMPTS - 1)];
        let mut added = random.exponential(19.0);
        while second <= 3600.0 {
            let count = 1 + added as usize;
            context.extend(blocks..blocks + count);
            blocks += count;
            requests.push((second, context.clone()));
            // Most conversations have one turn. The others have a second, and then often more.
            let is_first_turn = context.len() == 1 + count;
            if number % 100 >= 21 || (!is_first_turn && random.fraction() > 0.63) {
                break;
            }
            second += random.log_normal(185.0, 0.9);
            added = random.exponential(4.0);
        }
    }
    requests.sort_by(|one, other| one.0.total_cmp(&other.0));
    (requests.into_iter().flat_map(|(_, context)| context).collect(), blocks)
}

/// Hits of a cache that evicts the least recently used block, or without `refreshes` the first one written.
fn reference_hits(uses: &[usize], blocks: usize, room: usize, refreshes: bool) -> usize {
    let (mut order, mut held, mut hits) = (BTreeMap::new(), vec![None; blocks], 0);
    for (step, &block) in uses.iter().enumerate() {
        if let Some(last) = held[block] {
            hits += 1;
            if !refreshes {
                continue;
            }
            order.remove(&last);
        } else if order.len() == room {
            let (_, oldest): (usize, usize) = order.pop_first().expect("a block");
            held[oldest] = None;
        }
        order.insert(step, block);
        held[block] = Some(step);
    }
    hits
}

fn queue_hits(uses: &[usize], blocks: usize, room: usize) -> usize {
    let (mut queue, mut hits) = (Queue::default(), 0);
    let mut held: Vec<Option<Rc<Queued<usize>>>> = vec![None; blocks];
    for &block in uses {
        if let Some(queued) = &held[block] {
            queued.mark_read();
            hits += 1;
            continue;
        }
        if queue.len() == room {
            held[evict(&mut queue, NOW).expect("nothing is pinned")] = None;
        }
        held[block] = Some(queue.push(block));
    }
    hits
}

#[test]
fn hits_on_conversations_are_within_5_percent_of_exact_lru() {
    let only = std::env::var("OPENLAKE_SEED").ok().and_then(|seed| seed.parse().ok());
    for seed in only.map_or(1..=5, |seed| seed..=seed) {
        let (uses, blocks) = conversations(seed);
        let mut counts = vec![0; blocks];
        uses.iter().for_each(|block| counts[*block] += 1);
        let once = counts.iter().filter(|count| **count == 1).count() as f64 / blocks as f64;
        let reused = 1.0 - blocks as f64 / uses.len() as f64;
        println!("seed {seed}: {blocks} blocks, {once:.3} of them used once, {reused:.3} of the uses can hit");
        assert!((0.74..0.78).contains(&once), "seed {seed}: the trace has 0.76");
        assert!((0.33..0.40).contains(&reused), "seed {seed}: the trace has 0.366");
        for percent in [10, 25] {
            let room = blocks * percent / 100;
            let [lru, fifo] = [true, false].map(|refreshes| reference_hits(&uses, blocks, room, refreshes));
            let hits = queue_hits(&uses, blocks, room);
            println!("  room for {percent} %: {hits} hits of {}, LRU {lru}, FIFO {fifo}", uses.len());
            assert!(hits * 100 >= lru * 95, "seed {seed}, {percent} %: {hits} hits, LRU has {lru}");
            assert!(
                fifo * 100 < lru * 95,
                "seed {seed}, {percent} %: the workload must tell FIFO from LRU"
            );
        }
    }
}
