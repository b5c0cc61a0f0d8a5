//! Memory that was exported on the caller's thread, and that any thread may then transfer.

use crate::dlpack;
use crate::gpu::{Fence, GpuBuffer};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyCapsule;

#[pyclass(frozen, module = "openlake._native")]
pub(crate) struct Region {
    _owner: Py<PyAny>,
    pub(crate) address: usize,
    #[pyo3(get)]
    pub(crate) nbytes: usize,
    /// Only GPU memory has one.
    pub(crate) fence: Option<Py<Fence>>,
    pub(crate) is_writable: bool,
}

#[pymethods]
impl Region {
    /// Writable bytes that `owner` keeps allocated.
    #[new]
    fn new(owner: Py<PyAny>, address: usize, nbytes: usize, fence: Option<Py<Fence>>) -> Region {
        Region {
            _owner: owner,
            address,
            nbytes,
            fence,
            is_writable: true,
        }
    }

    /// The bytes of a DLPack capsule or a `GpuBuffer`. Without a fence, those on a GPU follow its default stream.
    #[staticmethod]
    pub(crate) fn of(owner: Bound<'_, PyAny>, fence: Option<Py<Fence>>) -> PyResult<Region> {
        let ((address, nbytes, ordinal), is_writable) = match owner.cast::<GpuBuffer>() {
            Ok(buffer) => (buffer.get().locate(), true),
            Err(_) => dlpack::locate(owner.cast::<PyCapsule>()?)?,
        };
        let py = owner.py();
        let fence = match (ordinal.filter(|_| nbytes > 0), fence) {
            (None, _) => None,
            (Some(ordinal), None) => Some(Py::new(py, Fence::new(py, ordinal, Some(openlake_client::Fence::DEFAULT_STREAM))?)?),
            (Some(ordinal), Some(fence)) if fence.get().0.gpu().ordinal == ordinal => Some(fence),
            (Some(ordinal), Some(_)) => {
                let message = format!("buffer is on CUDA device {ordinal}, expected the device that __dlpack_device__ reports");
                return Err(PyValueError::new_err(message));
            }
        };
        Ok(Region {
            is_writable,
            ..Region::new(owner.unbind(), address, nbytes, fence)
        })
    }

    fn __len__(&self) -> usize {
        self.nbytes
    }
}
