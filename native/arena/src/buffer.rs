//! Memory that a caller lends for one operation: a slice, or its equivalent on a GPU.

use crate::cuda::Gpu;
use crate::fence::Fence;

#[derive(Clone, Copy)]
pub struct DeviceSpan<'a> {
    fence: &'a Fence,
    pub(crate) address: u64,
    length: usize,
}

impl<'a> DeviceSpan<'a> {
    /// # Safety
    /// The range is memory of the fence's GPU that stays allocated for `'a`. Only a writable range may become a [`BufferMut`].
    pub unsafe fn new(fence: &'a Fence, address: u64, length: usize) -> DeviceSpan<'a> {
        DeviceSpan { fence, address, length }
    }

    fn split_at(self, length: usize) -> (DeviceSpan<'a>, DeviceSpan<'a>) {
        assert!(length <= self.length);
        let rest = DeviceSpan {
            address: self.address + length as u64,
            length: self.length - length,
            ..self
        };
        (DeviceSpan { length, ..self }, rest)
    }
}

/// The source of an upload.
#[derive(Clone, Copy)]
pub enum Buffer<'a> {
    Host(&'a [u8]),
    Device(DeviceSpan<'a>),
}

impl<'a> Buffer<'a> {
    pub fn len(&self) -> usize {
        match self {
            Buffer::Host(bytes) => bytes.len(),
            Buffer::Device(span) => span.length,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// What must have passed before the memory is accessed.
    pub fn fence(&self) -> Option<&'a Fence> {
        match self {
            Buffer::Host(_) => None,
            Buffer::Device(span) => Some(span.fence),
        }
    }

    pub fn gpu(&self) -> Option<&'static Gpu> {
        self.fence().map(Fence::gpu)
    }

    pub fn host(&self) -> Option<&'a [u8]> {
        match *self {
            Buffer::Host(bytes) => Some(bytes),
            Buffer::Device(_) => None,
        }
    }

    pub fn split_at(self, length: usize) -> (Buffer<'a>, Buffer<'a>) {
        match self {
            Buffer::Host(bytes) => (Buffer::Host(&bytes[..length]), Buffer::Host(&bytes[length..])),
            Buffer::Device(span) => {
                let (first, rest) = span.split_at(length);
                (Buffer::Device(first), Buffer::Device(rest))
            }
        }
    }
}

/// The target of a read.
pub enum BufferMut<'a> {
    Host(&'a mut [u8]),
    Device(DeviceSpan<'a>),
}

impl<'a> BufferMut<'a> {
    pub fn shared(&self) -> Buffer<'_> {
        match self {
            BufferMut::Host(bytes) => Buffer::Host(bytes),
            BufferMut::Device(span) => Buffer::Device(*span),
        }
    }

    pub fn len(&self) -> usize {
        self.shared().len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn gpu(&self) -> Option<&'static Gpu> {
        self.shared().gpu()
    }

    pub fn reborrow(&mut self) -> BufferMut<'_> {
        match self {
            BufferMut::Host(bytes) => BufferMut::Host(bytes),
            BufferMut::Device(span) => BufferMut::Device(*span),
        }
    }

    pub fn split_at(self, length: usize) -> (BufferMut<'a>, BufferMut<'a>) {
        match self {
            BufferMut::Host(bytes) => {
                let (first, rest) = bytes.split_at_mut(length);
                (BufferMut::Host(first), BufferMut::Host(rest))
            }
            BufferMut::Device(span) => {
                let (first, rest) = span.split_at(length);
                (BufferMut::Device(first), BufferMut::Device(rest))
            }
        }
    }
}
