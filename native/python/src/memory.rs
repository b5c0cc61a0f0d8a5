//! Borrows the memory of a Python object, by the buffer protocol or as a region.

use crate::gpu::{Fence, GpuBuffer};
use crate::region::Region;
use openlake_client::{Buffer, BufferMut, DeviceSpan, is_accessible};
use pyo3::exceptions::PyValueError;
use pyo3::ffi::PyObject;
use pyo3::prelude::*;
use pyo3::types::PyCapsule;
use std::ffi::{c_int, c_void};
use std::ptr::null_mut;

/// `Py_buffer`. It joined the stable ABI in Python 3.11, so PyO3 omits it for 3.10, which has the same layout and functions.
#[repr(C)]
struct View {
    address: *mut c_void,
    _exporter: *mut PyObject,
    length: isize,
    _item_size: isize,
    is_read_only: c_int,
    _dimensions: c_int,
    /// Format, shape, strides, suboffsets, and the exporter's own data.
    _layout: [*mut c_void; 5],
}

/// `PyBUF_SIMPLE`: contiguous bytes, whatever their format.
const SIMPLE: c_int = 0;

unsafe extern "C" {
    fn PyObject_GetBuffer(exporter: *mut PyObject, view: *mut View, flags: c_int) -> c_int;
    fn PyBuffer_Release(view: *mut View);
}

/// Contiguous memory that cannot be freed or resized while this value lives.
pub(crate) struct Memory<'py> {
    address: usize,
    length: usize,
    fence: Option<Py<Fence>>,
    /// Boxed because an exporter may point into it.
    view: Option<Box<View>>,
    _owner: Bound<'py, PyAny>,
}

fn read_only() -> PyErr {
    PyValueError::new_err("buffer is read-only, expected writable memory")
}

impl<'py> Memory<'py> {
    pub(crate) fn borrow(object: Bound<'py, PyAny>, is_written: bool) -> PyResult<Memory<'py>> {
        let memory = Memory::exported(object, is_written)?;
        // An exporter may be wrong: PyTorch, for one, calls a tensor over a read-only file writable.
        if memory.fence.is_none() && !is_accessible(memory.address, memory.length, is_written) {
            let (length, access) = (memory.length, if is_written { "writable" } else { "readable" });
            return Err(PyValueError::new_err(format!(
                "buffer has {length} bytes that are not all mapped as {access}, expected {access} memory"
            )));
        }
        Ok(memory)
    }

    fn exported(object: Bound<'py, PyAny>, is_written: bool) -> PyResult<Memory<'py>> {
        if object.is_instance_of::<PyCapsule>() || object.is_instance_of::<GpuBuffer>() {
            return Memory::exported(Bound::new(object.py(), Region::of(object, None)?)?.into_any(), is_written);
        }
        if let Ok(region) = object.cast::<Region>().map(Bound::get) {
            if is_written && !region.is_writable {
                return Err(read_only());
            }
            return Ok(Memory {
                address: region.address,
                length: region.nbytes,
                fence: region.fence.as_ref().map(|fence| fence.clone_ref(object.py())),
                view: None,
                _owner: object,
            });
        }
        let mut view = Box::new(View {
            address: null_mut(),
            _exporter: null_mut(),
            length: 0,
            _item_size: 0,
            is_read_only: 0,
            _dimensions: 0,
            _layout: [null_mut(); 5],
        });
        // SAFETY: the thread is attached, `object` is alive, and `view` is a writable Py_buffer.
        if unsafe { PyObject_GetBuffer(object.as_ptr(), &raw mut *view, SIMPLE) } != 0 {
            let reason = PyErr::fetch(object.py());
            return Err(PyValueError::new_err(format!(
                "buffer is a {}, expected contiguous memory with the buffer protocol or DLPack ({reason})",
                object.get_type().name()?
            )));
        }
        let is_read_only = view.is_read_only != 0;
        let memory = Memory {
            address: view.address as usize,
            length: view.length as usize,
            fence: None,
            view: Some(view),
            _owner: object,
        };
        if is_written && is_read_only {
            return Err(read_only());
        }
        Ok(memory)
    }

    fn device_span(&self) -> Option<DeviceSpan<'_>> {
        // SAFETY: the export keeps the range allocated, and only `as_target` makes it writable.
        let span = |fence| unsafe { DeviceSpan::new(fence, self.address as u64, self.length) };
        self.fence.as_ref().map(|fence| span(&fence.get().0))
    }

    pub(crate) fn as_source(&self) -> Buffer<'_> {
        if let Some(span) = self.device_span() {
            return Buffer::Device(span);
        }
        if self.length == 0 {
            return Buffer::Host(&[]);
        }
        // SAFETY: the export keeps the bytes valid. As for a write to a file, the caller must not change them during the call.
        Buffer::Host(unsafe { std::slice::from_raw_parts(self.address as *const u8, self.length) })
    }

    /// # Safety
    ///
    /// The memory was borrowed for writing, and no other slice of the same bytes is in use.
    pub(crate) unsafe fn as_target(&mut self) -> BufferMut<'_> {
        if let Some(span) = self.device_span() {
            return BufferMut::Device(span);
        }
        if self.length == 0 {
            return BufferMut::Host(&mut []);
        }
        // SAFETY: the export keeps the bytes valid, and the caller guarantees the rest.
        BufferMut::Host(unsafe { std::slice::from_raw_parts_mut(self.address as *mut u8, self.length) })
    }
}

impl Drop for Memory<'_> {
    fn drop(&mut self) {
        if let Some(view) = &mut self.view {
            // SAFETY: PyObject_GetBuffer filled the view, and the lifetime of `_owner` proves that the thread is attached.
            unsafe { PyBuffer_Release(&raw mut **view) };
        }
    }
}

/// Groups targets so that those of a group share no memory. Only tied weights and the like make a second group.
pub(crate) fn disjoint_groups<Place>(mut targets: Vec<(Place, Memory<'_>)>) -> Vec<Vec<(Place, Memory<'_>)>> {
    targets.sort_by_key(|(_, memory)| memory.address);
    let mut groups: Vec<Vec<(Place, Memory<'_>)>> = Vec::new();
    for (place, memory) in targets.into_iter().filter(|(_, memory)| memory.length > 0) {
        let fitting = groups
            .iter()
            .position(|group| group.last().is_none_or(|(_, last)| last.address + last.length <= memory.address));
        match fitting {
            Some(index) => groups[index].push((place, memory)),
            None => groups.push(vec![(place, memory)]),
        }
    }
    groups
}
