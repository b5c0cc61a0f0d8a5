//! CRC-32 and CRC-32C, which older S3 clients send. OpenLake's own data does not use them.

use crate::polynomial::{CRC32, CRC32C, Polynomial};
use crate::simd::dispatch::Kernel;

/// A CRC-32 (ISO-HDLC, as in zlib and Ethernet) of bytes that arrive in pieces. For `123456789` it is `0xcbf43926`.
#[derive(Clone, Copy, Debug)]
pub struct Crc32(State);

/// A CRC-32C (Castagnoli, as in iSCSI) of bytes that arrive in pieces. For `123456789` it is `0xe3069283`.
#[derive(Clone, Copy, Debug)]
pub struct Crc32c(State);

#[derive(Clone, Copy, Debug)]
struct State {
    remainder: u64,
    kernel: Kernel,
}

impl State {
    fn new(polynomial: &Polynomial, kernel: Kernel) -> Self {
        Self {
            remainder: polynomial.all_ones(),
            kernel,
        }
    }

    fn update(&mut self, polynomial: &'static Polynomial, bytes: &[u8]) {
        self.remainder = self.kernel.update(polynomial, self.remainder, bytes);
    }

    fn finish(self, polynomial: &Polynomial) -> u32 {
        // The upper half is zero for a polynomial of 32 bits.
        (self.remainder ^ polynomial.all_ones()) as u32
    }
}

macro_rules! crc32_methods {
    ($name:ident, $polynomial:ident) => {
        impl $name {
            /// A checksum of no bytes yet.
            pub fn new() -> Self {
                Self::with_kernel(Kernel::detect())
            }

            /// Like `new`, with a given kernel instead of the fastest one, for tests and benchmarks.
            pub fn with_kernel(kernel: Kernel) -> Self {
                Self(State::new(&$polynomial, kernel))
            }

            /// Adds `bytes`.
            pub fn update(&mut self, bytes: &[u8]) {
                self.0.update(&$polynomial, bytes);
            }

            /// The checksum of all bytes so far.
            pub fn finish(&self) -> u32 {
                self.0.finish(&$polynomial)
            }
        }

        impl Default for $name {
            fn default() -> Self {
                Self::new()
            }
        }
    };
}

impl Crc32 {
    /// Continues after bytes whose checksum is known.
    pub fn after(checksum: u32) -> Self {
        let mut crc = Self::new();
        crc.0.remainder ^= u64::from(checksum);
        crc
    }
}

crc32_methods!(Crc32, CRC32);
crc32_methods!(Crc32c, CRC32C);
