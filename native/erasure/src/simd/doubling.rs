//! The kernel for CPUs that can't multiply bytes. It only doubles and adds, so the compiler turns it into vector code for registers
//! of any length.
//!
//! A coefficient c is the sum of the powers x^b of its bits, so an output follows by Horner's rule:
//!
//! ```text
//!     (((sum of inputs with bit 7) * x + sum of inputs with bit 6) * x + ...) * x + sum of inputs with bit 0
//! ```
//!
//! Each output takes seven doublings for any number of inputs, and one addition for each bit of its coefficients. There are no tables. The
//! doubling of many bytes at once is by Anvin, "The mathematics of RAID-6", 2004.

use crate::galois::POLYNOMIAL;
use crate::matrix::Row;

/// Bits of a coefficient.
const BITS: usize = 8;

/// Which inputs are added between the doublings of one output.
struct Plan<'a> {
    /// Inputs with bit 7, then those with bit 6, down to bit 0.
    inputs: Vec<&'a [u8]>,
    /// Where the inputs of the n-th highest bit end in `inputs`.
    ends: [usize; BITS],
}

impl<'a> Plan<'a> {
    fn new(row: &Row, all: &[&'a [u8]]) -> Plan<'a> {
        let mut inputs = Vec::with_capacity(BITS * all.len());
        let ends = std::array::from_fn(|rank| {
            let with_bit = all
                .iter()
                .zip(row)
                .filter(|(_, coefficient)| *coefficient >> (BITS - 1 - rank) & 1 == 1);
            inputs.extend(with_bit.map(|(input, _)| *input));
            inputs.len()
        });
        Plan { inputs, ends }
    }

    /// One step of the output. `step_of` returns that of an input.
    #[inline(always)]
    fn sum<const STEP_BYTES: usize>(&self, step_of: impl Fn(&[u8]) -> [u8; STEP_BYTES]) -> [u8; STEP_BYTES] {
        let mut sum = [0; STEP_BYTES];
        let mut begin = 0;
        for end in self.ends {
            if begin > 0 {
                double(&mut sum);
            }
            for input in &self.inputs[begin..end] {
                sum.iter_mut().zip(&step_of(input)).for_each(|(sum, byte)| *sum ^= byte);
            }
            begin = end;
        }
        sum
    }
}

/// Multiplies each byte by x: shifts it left, and adds the polynomial if a bit falls out. A mask selects that without a branch.
#[inline(always)]
fn double<const STEP_BYTES: usize>(step: &mut [u8; STEP_BYTES]) {
    for byte in step {
        let mask = if byte.cast_signed() < 0 { 0xff } else { 0 };
        *byte = (*byte << 1) ^ (mask & POLYNOMIAL);
    }
}

/// See `simd`. With instructions that every CPU of this architecture has (SSE2, NEON).
pub(super) fn multiply(rows: &[Row], inputs: &[&[u8]], outputs: &mut [&mut [u8]]) {
    multiply_steps::<128>(rows, inputs, outputs);
}

/// The same, with registers of 32 bytes.
#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2")]
pub(super) fn multiply_avx2(rows: &[Row], inputs: &[&[u8]], outputs: &mut [&mut [u8]]) {
    multiply_steps::<256>(rows, inputs, outputs);
}

/// The sum of a step is in eight registers.
#[inline(always)]
fn multiply_steps<const STEP_BYTES: usize>(rows: &[Row], inputs: &[&[u8]], outputs: &mut [&mut [u8]]) {
    let plans: Vec<Plan<'_>> = rows.iter().map(|row| Plan::new(row, inputs)).collect();
    let length = outputs.first().map_or(0, |output| output.len());
    let whole = inputs.iter().fold(length, |least, input| least.min(input.len())) / STEP_BYTES * STEP_BYTES;
    for start in (0..whole).step_by(STEP_BYTES) {
        for (plan, output) in plans.iter().zip(outputs.iter_mut()) {
            let sum = plan.sum::<STEP_BYTES>(|input| *input[start..].first_chunk().expect("a whole step"));
            output[start..][..STEP_BYTES].copy_from_slice(&sum);
        }
    }
    for start in (whole..length).step_by(STEP_BYTES) {
        for (plan, output) in plans.iter().zip(outputs.iter_mut()) {
            let sum = plan.sum(|input| extended::<STEP_BYTES>(input.get(start..).unwrap_or_default()));
            let rest = output.get_mut(start..).unwrap_or_default();
            rest.iter_mut().zip(&sum).for_each(|(target, byte)| *target = *byte);
        }
    }
}

/// The first step of `bytes`, with zeros behind their end.
#[inline(always)]
fn extended<const STEP_BYTES: usize>(bytes: &[u8]) -> [u8; STEP_BYTES] {
    let (mut step, length) = ([0; STEP_BYTES], bytes.len().min(STEP_BYTES));
    step[..length].copy_from_slice(&bytes[..length]);
    step
}
