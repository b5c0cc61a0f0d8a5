//! Measures encoding and reconstruction on one core: `cargo bench -p openlake-erasure`, or `npm run bench:kernels`.
//!
//! The results are GB/s of **data**: k shards, without parity and rebuilt shards. Each is the best of many short measurements, so that
//! other processes disturb little. `baseline` reads k shards and writes m without computing anything, which is the limit of memory.
//!
//! The goal is for 8+2 with shards of 128 KiB in the cache, with AVX-512 and GFNI. ISA-L 2.32.1 reached 82 GB/s encoding and 84 decoding on
//! a Zen 5 core.

use openlake_erasure::{Code, Kernel};
use std::hint::black_box;
use std::time::{Duration, Instant};

/// Long enough for the clock, and short enough that other processes leave some of them alone.
const SAMPLE_DURATION: Duration = Duration::from_millis(3);
/// The best of these counts.
const SAMPLES: usize = 60;
/// The goal for 8+2 with AVX-512 and GFNI, in GB/s of data.
const BAR: f64 = 75.0;

/// GB/s of `work`, which handles `bytes` bytes.
fn best(bytes: usize, mut work: impl FnMut()) -> f64 {
    let mut best = 0.0_f64;
    for _ in 0..SAMPLES {
        let start = Instant::now();
        let mut rounds = 0_usize;
        while start.elapsed() < SAMPLE_DURATION {
            work();
            rounds += 1;
        }
        best = best.max((rounds * bytes) as f64 / start.elapsed().as_secs_f64() / 1e9);
    }
    best
}

/// The shards of one code, each in a buffer of its own.
struct Shards {
    data: Vec<Vec<u8>>,
    parity: Vec<Vec<u8>>,
}

impl Shards {
    fn new(data: u8, parity: u8, shard_bytes: usize) -> Shards {
        Shards {
            data: (0..data).map(|n| vec![n.wrapping_mul(31); shard_bytes]).collect(),
            parity: vec![vec![0; shard_bytes]; usize::from(parity)],
        }
    }
}

/// The limit of memory: reads k shards by comparing pairs, and writes m by filling them.
fn baseline(data: u8, parity: u8, shard_bytes: usize) -> f64 {
    let mut shards = Shards::new(data, parity, shard_bytes);
    // Equal, as a comparison stops at the first difference.
    shards.data.iter_mut().for_each(|shard| shard.fill(7));
    best(shard_bytes * usize::from(data), || {
        for pair in black_box(&shards.data).chunks(2) {
            black_box(pair.first() == pair.last());
        }
        black_box(&mut shards.parity).iter_mut().for_each(|shard| shard.fill(7));
    })
}

/// GB/s of data encoded, and reconstructed after the worst loss: as many data shards as there are parity shards.
fn measure(data: u8, parity: u8, shard_bytes: usize, kernel: Kernel) -> (f64, f64) {
    let bytes = shard_bytes * usize::from(data);
    let code = Code::with_kernel(data, parity, kernel).expect("a code of a few shards");
    let mut shards = Shards::new(data, parity, shard_bytes);
    let inputs: Vec<&[u8]> = shards.data.iter().map(Vec::as_slice).collect();
    let encode = best(bytes, || {
        let mut outputs: Vec<&mut [u8]> = shards.parity.iter_mut().map(Vec::as_mut_slice).collect();
        code.encode(black_box(&inputs), black_box(&mut outputs))
            .expect("shards of one length");
    });
    let lost: Vec<u8> = (0..parity).collect();
    let all: Vec<(u8, &[u8])> = (0..).zip(shards.data.iter().chain(&shards.parity).map(Vec::as_slice)).collect();
    let present = &all[usize::from(parity)..];
    let mut rebuilt = vec![vec![0; shard_bytes]; usize::from(parity)];
    let rebuild = best(bytes, || {
        let mut outputs: Vec<&mut [u8]> = rebuilt.iter_mut().map(Vec::as_mut_slice).collect();
        code.rebuild_several(black_box(present), &lost, black_box(&mut outputs))
            .expect("shards of one length");
    });
    (encode, rebuild)
}

fn main() {
    println!("GB/s of data   code   shard        kernel   encode  rebuild m baseline");
    let fastest = Kernel::detect();
    for (data, parity, shard_kib) in [
        (2, 2, 128),
        (4, 2, 128),
        (8, 2, 4),
        (8, 2, 32),
        (8, 2, 128),
        (8, 2, 1024),
        (8, 4, 128),
        (12, 4, 128),
    ] {
        let shard_bytes = shard_kib << 10;
        let baseline = baseline(data, parity, shard_bytes);
        for kernel in Kernel::available() {
            let (encode, rebuild) = measure(data, parity, shard_bytes, kernel);
            println!(
                "{:>17}+{parity} {shard_kib:>5} KiB {:>13} {encode:8.1} {rebuild:10.1} {baseline:8.1}",
                data,
                kernel.name()
            );
            if (data, parity, shard_kib) == (8, 2, 128) && kernel.name() == fastest.name() && fastest.name() == "avx512+gfni" {
                let outcome = if encode.min(rebuild) >= BAR { "reached" } else { "NOT reached" };
                println!("{outcome}: 8+2 at 128 KiB is to encode and rebuild at least {BAR} GB/s of data each");
            }
        }
    }
}
