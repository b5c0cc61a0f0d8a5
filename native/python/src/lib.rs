//! The extension module `openlake._native`: bindings of `native/client`, without logic. `python/openlake/_native.pyi` declares them.

#![cfg(feature = "extension")]

mod client;
mod dlpack;
mod gpu;
mod memory;
mod new_bytes;
mod operation;

use pyo3::prelude::*;

#[pymodule]
fn _native(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_class::<client::Client>()?;
    module.add_class::<gpu::GpuBuffer>()?;
    module.add("__version__", env!("CARGO_PKG_VERSION"))
}
