//! Prints the effect of pacing on incast as a table.

use openlake_simulation::incast::{Incast, Load, Outcome, Pacing, percentile};
use std::time::Duration;

const SENDERS: [u32; 4] = [16, 32, 64, 128];
/// Enough for the slowest of a thousand.
const PIECES: usize = 10_000;
const PACINGS: [(&str, Pacing); 4] = [
    ("off", Pacing::Off),
    ("fixed, 8 MiB", Pacing::Fixed(8 << 20)),
    ("fixed, 1 MiB", Pacing::Fixed(1 << 20)),
    ("on", Pacing::On),
];

/// Runs all of it.
pub fn print(seed: u64) {
    println!("| 1 MiB each | Senders | Pacing | GB/s | p50 | p99 | p99.9 | p99 of small requests | Longest queue | Lost |");
    println!("|---|---|---|---|---|---|---|---|---|---|");
    for (what, load) in [("reads", Load::Reads), ("uploads", Load::Uploads)] {
        for senders in SENDERS {
            for (name, pacing) in PACINGS {
                let incast = Incast {
                    seed,
                    load,
                    senders,
                    pacing,
                    pieces: PIECES,
                };
                println!("| {what} | {senders} | {name} | {} |", row(&incast.run()));
            }
        }
    }
}

fn row(outcome: &Outcome) -> String {
    let milliseconds = |times: &[Duration], part| format!("{:.2} ms", percentile(times, part).as_secs_f64() * 1e3);
    let mut cells = vec![format!("{:.1}", outcome.bytes_per_second / 1e9)];
    cells.extend([0.5, 0.99, 0.999].map(|part| milliseconds(&outcome.pieces, part)));
    cells.push(milliseconds(&outcome.small, 0.99));
    cells.push(format!("{} KiB", outcome.port.longest_queue_bytes >> 10));
    cells.push(outcome.port.losses.to_string());
    cells.join(" | ")
}
