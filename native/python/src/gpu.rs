//! The transfer engine of a GPU, for the parts of the package that use PyTorch, and GPU memory for `python -m openlake check`.

use crate::operation::{raise, run};
use openlake_client::{ArenaError, DeviceMemory, Error, Gpu, HostMemory};
use pyo3::prelude::*;

fn or_raise<T>(py: Python<'_>, result: Result<T, ArenaError>) -> PyResult<T> {
    result.map_err(|error| raise(py, &Error::from(error)))
}

pub(crate) fn open_gpu(py: Python<'_>, ordinal: u32) -> PyResult<&'static Gpu> {
    or_raise(py, Gpu::get(ordinal))
}

#[pyclass(frozen, module = "openlake._native")]
pub(crate) struct Fence(pub(crate) openlake_client::Fence);

#[pymethods]
impl Fence {
    /// After the work that `stream` has now. Without one, after what DLPack producers make its own stream wait for.
    #[new]
    pub(crate) fn new(py: Python<'_>, ordinal: u32, stream: Option<usize>) -> PyResult<Fence> {
        let gpu = open_gpu(py, ordinal)?;
        let fence = match stream {
            // SAFETY: the package passes only the handles that PyTorch reports for this GPU, and that of the default stream.
            Some(stream) => unsafe { openlake_client::Fence::after(gpu, stream) },
            None => openlake_client::Fence::for_producers(gpu),
        };
        or_raise(py, fence).map(Fence)
    }

    #[getter]
    fn stream(&self) -> Option<usize> {
        self.0.stream()
    }

    fn wait(&self, py: Python<'_>, watch: Py<PyAny>) -> PyResult<()> {
        run(py, &watch, 0, |call| self.0.wait(&|| call.check()))
    }
}

/// A context manager.
#[pyclass(unsendable, module = "openlake._native")]
pub(crate) struct RelaxedCapture(Option<openlake_client::RelaxedCapture>);

#[pymethods]
impl RelaxedCapture {
    #[new]
    fn new() -> RelaxedCapture {
        RelaxedCapture(None)
    }

    fn __enter__(&mut self, py: Python<'_>) -> PyResult<()> {
        self.0 = Some(or_raise(py, openlake_client::RelaxedCapture::new())?);
        Ok(())
    }

    fn __exit__(&mut self, _kind: Py<PyAny>, _value: Py<PyAny>, _traceback: Py<PyAny>) {
        self.0 = None;
    }
}

/// With a GPU, it is pinned if that is possible.
#[pyclass(frozen, module = "openlake._native")]
pub(crate) struct HostBuffer {
    memory: Option<HostMemory>,
    #[pyo3(get)]
    address: usize,
}

#[pymethods]
impl HostBuffer {
    #[new]
    fn new(py: Python<'_>, size: usize, ordinal: Option<u32>) -> PyResult<HostBuffer> {
        let gpu = ordinal.map(|ordinal| open_gpu(py, ordinal)).transpose()?;
        let memory = or_raise(py, py.detach(|| HostMemory::new(size, gpu)))?;
        Ok(HostBuffer {
            address: memory.address(),
            memory: Some(memory),
        })
    }
}

impl Drop for HostBuffer {
    fn drop(&mut self) {
        let memory = self.memory.take();
        // Unpinning can wait for the whole GPU, which must not stop the other threads.
        Python::try_attach(|py| py.detach(|| drop(memory)));
    }
}

#[pyclass(frozen, module = "openlake._native")]
pub(crate) struct GpuBuffer {
    memory: DeviceMemory,
}

#[pymethods]
impl GpuBuffer {
    #[new]
    fn new(py: Python<'_>, ordinal: u32, size: usize) -> PyResult<GpuBuffer> {
        let memory = or_raise(py, DeviceMemory::new(open_gpu(py, ordinal)?, size))?;
        Ok(GpuBuffer { memory })
    }

    #[staticmethod]
    fn device_count(py: Python<'_>) -> PyResult<u32> {
        or_raise(py, Gpu::count())
    }
}

impl GpuBuffer {
    /// Its address, length and device.
    pub(crate) fn locate(&self) -> (usize, usize, Option<u32>) {
        let memory = &self.memory;
        (memory.address() as usize, memory.size_bytes(), Some(memory.gpu().ordinal))
    }
}
