//! GPUs and memory on them, for `python -m openlake check`, which runs without PyTorch.

use crate::operation::raise;
use openlake_client::{DeviceMemory, Error, Gpu};
use pyo3::prelude::*;

pub(crate) fn open_gpu(py: Python<'_>, ordinal: u32) -> PyResult<&'static Gpu> {
    Gpu::get(ordinal).map_err(|error| raise(py, &Error::from(error)))
}

#[pyclass(frozen, module = "openlake._native")]
pub(crate) struct GpuBuffer {
    memory: DeviceMemory,
}

#[pymethods]
impl GpuBuffer {
    #[new]
    fn new(py: Python<'_>, ordinal: u32, size: usize) -> PyResult<GpuBuffer> {
        let memory = DeviceMemory::new(open_gpu(py, ordinal)?, size).map_err(|error| raise(py, &Error::from(error)))?;
        Ok(GpuBuffer { memory })
    }

    #[staticmethod]
    fn device_count(py: Python<'_>) -> PyResult<u32> {
        Gpu::count().map_err(|error| raise(py, &Error::from(error)))
    }
}

impl GpuBuffer {
    /// Its address, length and device.
    pub(crate) fn locate(&self) -> (usize, usize, Option<u32>) {
        let memory = &self.memory;
        (memory.address() as usize, memory.size_bytes(), Some(memory.gpu().ordinal))
    }
}
