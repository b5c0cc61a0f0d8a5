//! How a test reports that it cannot run on this machine.

use std::io::Write;

/// Prints the line `SKIPPED: reason`, which the test runner counts. libtest would hide the output of `eprintln!` when the test passes.
pub fn skip_test(reason: &str) {
    // A single write, so that the output of parallel tests cannot split the line. libtest may have left its own line open.
    let _ = std::io::stderr().write_all(format!("\nSKIPPED: {reason}\n").as_bytes());
}
