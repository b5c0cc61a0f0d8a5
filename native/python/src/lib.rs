//! The extension module `openlake._native`: bindings of `native/client`, without logic. `python/openlake/_native.pyi` declares them.
//!
//! `client` is the class. It runs each call as an `operation`, on borrowed `memory` (a buffer, or the `region` of a tensor or of a
//! `dlpack` capsule) or into `new_bytes`. `files` has the operations that copies of local files use.

#![cfg(feature = "extension")]

mod client;
mod dlpack;
mod files;
mod gpu;
mod memory;
mod new_bytes;
mod operation;
mod ranges;
mod region;
mod stats;
mod tuples;

use memory::Memory;
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

/// The CRC-64/NVME of the bytes that `before` is the CRC of, followed by `buffer`.
#[pyfunction]
fn crc64(py: Python<'_>, buffer: Bound<'_, PyAny>, before: u64) -> PyResult<u64> {
    let memory = Memory::borrow(buffer, false)?;
    let source = memory.as_source();
    let bytes = source
        .host()
        .ok_or_else(|| PyValueError::new_err("buffer is on a GPU, expected host memory"))?;
    Ok(py.detach(|| openlake_client::combine_crc64(before, openlake_client::crc64(bytes), bytes.len() as u64)))
}

/// The CRC-64/NVME of two strings of bytes, one after the other.
#[pyfunction]
fn combine_crc64(first: u64, second: u64, second_bytes: u64) -> u64 {
    openlake_client::combine_crc64(first, second, second_bytes)
}

#[pyfunction]
fn md5_of_each<'py>(py: Python<'py>, messages: Vec<Bound<'py, PyBytes>>) -> Vec<Bound<'py, PyBytes>> {
    let messages: Vec<&[u8]> = messages.iter().map(|message| message.as_bytes()).collect();
    let digests = py.detach(|| openlake_client::md5_of_each(&messages));
    digests.iter().map(|digest| PyBytes::new(py, digest)).collect()
}

/// Copies between host memory and a GPU. Each pair is a target and a source of the same length, and the targets share no memory.
#[pyfunction]
fn copy(py: Python<'_>, watch: Py<PyAny>, ordinal: u32, pairs: Vec<(Bound<'_, PyAny>, Bound<'_, PyAny>)>) -> PyResult<()> {
    let gpu = gpu::open_gpu(py, ordinal)?;
    let borrow = |(target, source)| Ok((Memory::borrow(target, true)?, Memory::borrow(source, false)?));
    let mut borrowed = pairs.into_iter().map(borrow).collect::<PyResult<Vec<_>>>()?;
    // SAFETY: the targets were borrowed for writing, and the package passes none that overlap.
    let pairs = borrowed
        .iter_mut()
        .map(|(target, source)| (unsafe { target.as_target() }, source.as_source()));
    let pairs = pairs.collect();
    operation::run(py, &watch, 0, |call| openlake_client::copy(gpu, pairs, &|| call.check()))
}

#[pymodule]
fn _native(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_class::<client::Client>()?;
    module.add_class::<gpu::Fence>()?;
    module.add_class::<gpu::GpuBuffer>()?;
    module.add_class::<gpu::HostBuffer>()?;
    module.add_class::<gpu::RelaxedCapture>()?;
    module.add_class::<region::Region>()?;
    module.add_function(wrap_pyfunction!(combine_crc64, module)?)?;
    module.add_function(wrap_pyfunction!(md5_of_each, module)?)?;
    module.add_function(wrap_pyfunction!(copy, module)?)?;
    module.add_function(wrap_pyfunction!(crc64, module)?)?;
    module.add("__version__", env!("CARGO_PKG_VERSION"))
}
