//! Prints the GB/s of every CRC kernel and digest, over data that fits into the cache: `npm run bench:kernels`. MD5 is also
//! given as a multiple of OpenSSL's speed, if the `openssl` command is installed.

use bytes::Bytes;
use openlake_checksum::{Algorithm, ChunkDigests, Crc64, DigestLanes, Hasher, Kernel, LaneDigest, combine, crc64, leave_out, sha256};
use std::hint::black_box;
use std::process::Command;
use std::time::{Duration, Instant};

/// Long enough for the clock, and short enough that other processes leave some of them alone.
const SAMPLE_DURATION: Duration = Duration::from_millis(3);
/// The best of these counts.
const SAMPLES: usize = 60;

fn gigabytes_per_second(length_bytes: usize, mut work: impl FnMut()) -> f64 {
    // Reading the clock must not count for short inputs.
    let batch = if length_bytes < 64 << 10 { 16 } else { 1 };
    let mut best = 0.0_f64;
    for _ in 0..SAMPLES {
        let start = Instant::now();
        let mut rounds = 0_u64;
        while start.elapsed() < SAMPLE_DURATION {
            for _ in 0..batch {
                work();
            }
            rounds += batch;
        }
        best = best.max((rounds * length_bytes as u64) as f64 / start.elapsed().as_secs_f64() / 1e9);
    }
    best
}

/// The GB/s of OpenSSL's MD5 for one message: the best of three runs of a second, which is the shortest that it allows.
fn openssl_md5(length_bytes: usize) -> Option<f64> {
    let run = || {
        let arguments = ["speed", "-mr", "-seconds", "1", "-bytes", &length_bytes.to_string(), "-evp", "md5"];
        let output = Command::new("openssl").args(arguments).output().ok()?;
        // The result is a line +F:NUMBER:md5:BYTES_PER_SECOND.
        let text = String::from_utf8(output.stdout).ok()?;
        let result = text.lines().find(|line| line.starts_with("+F:"))?;
        Some(result.rsplit(':').next()?.parse::<f64>().ok()? / 1e9)
    };
    (0..3).filter_map(|_| run()).reduce(f64::max)
}

/// What a request needs in addition to the MD5.
#[derive(Clone, Copy, PartialEq)]
enum Extra {
    /// The CRC-64 that every object gets.
    Crc64,
    Sha256,
    /// A SHA-256 for each chunk of [`CHUNK_BYTES`].
    Chunks,
}

/// The chunk size of minio-go.
const CHUNK_BYTES: usize = 64 << 10;
const BODIES: [usize; 6] = [1, 2, 3, 4, 8, 16];

/// The GB/s of the digests of several bodies on one core.
fn digest_bodies(content: &Bytes, bodies: usize, extra: Option<Extra>) -> f64 {
    let lanes = DigestLanes::new();
    gigabytes_per_second(bodies * content.len(), || {
        let mut streams: Vec<LaneDigest> = (0..bodies).map(|_| lanes.stream(extra == Some(Extra::Sha256))).collect();
        let in_chunks = streams.iter().filter(|_| extra == Some(Extra::Chunks));
        let mut chunks: Vec<ChunkDigests> = in_chunks.map(|stream| ChunkDigests::new(Some(stream))).collect();
        for from in (0..content.len()).step_by(CHUNK_BYTES) {
            for (number, stream) in streams.iter_mut().enumerate() {
                let piece = black_box(content.slice(from..content.len().min(from + CHUNK_BYTES)));
                if extra == Some(Extra::Crc64) {
                    black_box(crc64(&piece));
                }
                stream.push(piece.clone());
                if let Some(chunks) = chunks.get_mut(number) {
                    chunks.update(&piece);
                    chunks.end_chunk();
                    black_box(chunks.take());
                }
            }
        }
        for stream in streams {
            black_box(stream.finish());
        }
    })
}

/// Prints a row for each kind of request, and a column for each number of bodies.
fn print_digests(content: &Bytes, openssl: Option<f64>) {
    let print = |name: &str, cells: [String; BODIES.len()]| println!("{name:<30}{}", cells.map(|cell| format!("{cell:>8}")).concat());
    print(
        &format!("bodies of {} KiB", content.len() >> 10),
        BODIES.map(|bodies| bodies.to_string()),
    );
    for (name, extra) in [
        ("MD5, GB/s", None),
        ("MD5 + CRC-64, GB/s", Some(Extra::Crc64)),
        ("MD5 + SHA-256, GB/s", Some(Extra::Sha256)),
        ("MD5 + SHA-256 of chunks, GB/s", Some(Extra::Chunks)),
    ] {
        let speeds = BODIES.map(|bodies| digest_bodies(content, bodies, extra));
        print(name, speeds.map(|speed| format!("{speed:.2}")));
        if let (None, Some(openssl)) = (extra, openssl) {
            print("MD5, times OpenSSL", speeds.map(|speed| format!("{:.2}", speed / openssl)));
        }
    }
}

fn main() {
    for length_bytes in [64, 256, 1024, 4096, 16 << 10, 128 << 10, 1 << 20] {
        let content = vec![0x5a; length_bytes];
        for kernel in Kernel::available() {
            let speed = gigabytes_per_second(length_bytes, || {
                let mut crc = Crc64::with_kernel(kernel);
                crc.update(black_box(&content));
                black_box(crc.finish());
            });
            println!("crc64 {:>18} {length_bytes:>8} B {speed:8.2} GB/s", kernel.name());
        }
    }
    let content = vec![0x5a; 128 << 10];
    for algorithm in Algorithm::ALL {
        let speed = gigabytes_per_second(content.len(), || {
            let mut hasher = Hasher::new(algorithm);
            hasher.update(black_box(&content));
            black_box(hasher.finish());
        });
        println!("{:<24} {:>8} B {speed:8.2} GB/s", algorithm.name(), content.len());
    }
    let content = Bytes::from(content);
    let [small, large] = [content.slice(..4096), content].map(|content| {
        let openssl = openssl_md5(content.len());
        match openssl {
            Some(speed) => println!("{:<24} {:>8} B {speed:8.2} GB/s", "MD5 of OpenSSL", content.len()),
            None => println!("MD5 of OpenSSL: `openssl speed -evp md5` gave no result"),
        }
        (content, openssl)
    });
    print_digests(&small.0, small.1);
    let (content, openssl) = large;
    // Enough chunks to fill the lanes of a kernel.
    let content = Bytes::from(content.repeat(8));
    for left_out in ["", "avx512", "sha", "sha,avx512", "sha,avx512,avx2"] {
        leave_out(left_out).expect("the names are known");
        println!("without '{left_out}'");
        let speed = gigabytes_per_second(content.len(), || {
            black_box(sha256::digest(black_box(&content)));
        });
        println!("{:<30}{speed:8.2}", "SHA-256 of one body, GB/s");
        print_digests(&content, openssl);
    }
    let calls = gigabytes_per_second(1, || {
        black_box(combine(black_box(1), black_box(2), black_box(128 << 10)));
    });
    println!("combine by 128 KiB: {:.1} ns", 1.0 / calls);
}
