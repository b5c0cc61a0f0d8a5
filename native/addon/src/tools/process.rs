//! Process-wide functions that need no engine.

use napi::{Error, Result};
use napi_derive::napi;

/// The S3 error codes that the data plane returns. The control plane's table must have each of them.
#[napi]
pub fn error_codes() -> Vec<String> {
    openlake_http::error_codes().iter().map(|code| (*code).to_owned()).collect()
}

/// Disables these instruction set extensions in all SIMD kernels. Names are separated by commas.
#[napi]
pub fn leave_out_instructions(names: String) -> Result<()> {
    openlake_checksum::leave_out(&names).map_err(Error::from_reason)
}
