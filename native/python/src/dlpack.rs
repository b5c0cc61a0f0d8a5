//! Finds the bytes of a tensor in a DLPack capsule. The structures follow `dlpack.h`.
//!
//! The capsule is borrowed, not consumed: its destructor releases the tensor.

use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyCapsule;
use std::ffi::c_void;

/// kDLCPU, kDLCUDAHost and kDLROCMHost.
const HOST_DEVICES: [i32; 3] = [1, 3, 11];
const CUDA_DEVICE: i32 = 2;
const READ_ONLY: u64 = 1;
const IS_COPIED: u64 = 2;

/// `DLTensor`, which is also the first field of the unversioned `DLManagedTensor`.
#[repr(C)]
struct Tensor {
    data: *mut c_void,
    device_type: i32,
    device_id: i32,
    dimensions: i32,
    _type_code: u8,
    bits: u8,
    lanes: u16,
    shape: *const i64,
    /// In elements. Null: row-major.
    strides: *const i64,
    byte_offset: u64,
}

/// `DLManagedTensorVersioned`.
#[repr(C)]
struct Versioned {
    major: u32,
    _minor: u32,
    _context: *mut c_void,
    _deleter: *mut c_void,
    flags: u64,
    tensor: Tensor,
}

fn refuse<T>(message: impl Into<String>) -> PyResult<T> {
    Err(PyValueError::new_err(message.into()))
}

/// The address, length and CUDA device of some bytes.
type Location = (usize, usize, Option<u32>);

/// Where a contiguous tensor is as long as the capsule lives, and whether it may be written.
pub(crate) fn locate(capsule: &Bound<'_, PyCapsule>) -> PyResult<(Location, bool)> {
    let (tensor, is_writable) = if capsule.is_valid_checked(Some(c"dltensor_versioned")) {
        let pointer = capsule.pointer_checked(Some(c"dltensor_versioned"))?;
        // SAFETY: a capsule of this name holds a DLManagedTensorVersioned, whose version comes first in every revision.
        let versioned = unsafe { pointer.cast::<Versioned>().as_ref() };
        if versioned.major != 1 {
            return refuse(format!("buffer has DLPack version {}, expected 1", versioned.major));
        }
        (&versioned.tensor, versioned.flags & (READ_ONLY | IS_COPIED) == 0)
    } else {
        let pointer = capsule.pointer_checked(Some(c"dltensor"))?;
        // SAFETY: a capsule of this name holds a DLManagedTensor, which starts with its DLTensor.
        (unsafe { pointer.cast::<Tensor>().as_ref() }, true)
    };
    let cuda_device = (tensor.device_type == CUDA_DEVICE).then_some(tensor.device_id as u32);
    if cuda_device.is_none() && !HOST_DEVICES.contains(&tensor.device_type) {
        return refuse(format!(
            "buffer is on DLPack device type {}, expected host memory or a CUDA device",
            tensor.device_type
        ));
    }
    let element_bits = usize::from(tensor.bits) * usize::from(tensor.lanes);
    if !element_bits.is_multiple_of(8) {
        return refuse(format!("buffer has elements of {element_bits} bits, expected whole bytes"));
    }
    if tensor.dimensions < 0 || (tensor.dimensions > 0 && tensor.shape.is_null()) {
        return refuse(format!("buffer has {} dimensions and no valid shape", tensor.dimensions));
    }
    let (mut elements, mut is_contiguous) = (1_i64, true);
    for dimension in (0..tensor.dimensions as usize).rev() {
        // SAFETY: `shape` has an entry for each dimension.
        let extent = unsafe { *tensor.shape.add(dimension) };
        if extent < 0 {
            return refuse(format!("buffer has a dimension of {extent} elements, expected 0 or more"));
        }
        if extent != 1 && !tensor.strides.is_null() {
            // SAFETY: `strides` is not null, so it has an entry for each dimension.
            let stride = unsafe { *tensor.strides.add(dimension) };
            is_contiguous &= stride == elements;
        }
        elements = elements.saturating_mul(extent);
    }
    if elements != 0 && !is_contiguous {
        return refuse("buffer is strided, expected contiguous memory in row-major order");
    }
    let length = (elements as usize).saturating_mul(element_bits / 8);
    let address = (tensor.data as usize).saturating_add(tensor.byte_offset as usize);
    if length > 0 && (tensor.data.is_null() || address.saturating_add(length) > isize::MAX as usize) {
        return refuse(format!(
            "buffer has {elements} elements and no memory for them, expected plain memory"
        ));
    }
    Ok(((address, length, cuda_device), is_writable))
}
