//! A GPU: its context, its capabilities and its memory.

use crate::driver::{Driver, call};
use crate::error::{Result, fail};
use std::ffi::{CStr, c_int, c_uint};
use std::os::fd::{FromRawFd, OwnedFd};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

const MAX_GPUS: usize = 64;
const GPU_DIRECT_RDMA_SUPPORTED: c_int = 116;
const GPU_DIRECT_RDMA_FLUSH_WRITES_OPTIONS: c_int = 117;
const GPU_DIRECT_RDMA_WRITES_ORDERING: c_int = 118;
const DMA_BUF_SUPPORTED: c_int = 124;
const FLUSH_OPTION_HOST: c_int = 1;
const FLUSH_TARGET_CURRENT_CONTEXT: c_int = 0;
/// As an ordering and as the scope of a flush.
const OWNER: c_int = 100;
const POINTER_MEMORY_TYPE: c_int = 2;
const MEMORY_TYPE_HOST: c_uint = 1;
const POINTER_SYNC_MEMOPS: c_int = 6;
const HANDLE_DMA_BUF: c_int = 1;
const HOST_REGISTER_PORTABLE: c_uint = 1;
const CAPTURE_MODE_RELAXED: c_int = 2;

static GPUS: PerGpu<Gpu> = PerGpu::new();

/// Locks a mutex whose data stays valid if a holder panics.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A value for each GPU, which is made once and stays until the process ends.
pub(crate) struct PerGpu<T>([(OnceLock<T>, Mutex<()>); MAX_GPUS]);

impl<T> PerGpu<T> {
    pub(crate) const fn new() -> PerGpu<T> {
        PerGpu([const { (OnceLock::new(), Mutex::new(())) }; MAX_GPUS])
    }

    /// After a failure, the next call tries again.
    pub(crate) fn get(&self, ordinal: u32, make: impl FnOnce() -> Result<T>) -> Result<&T> {
        let Some((value, making)) = self.0.get(ordinal as usize) else {
            return fail(format!("the CUDA device is {ordinal}, expected less than {MAX_GPUS}"));
        };
        let _making = value.get().is_none().then(|| lock(making));
        match value.get() {
            Some(value) => Ok(value),
            None => make().map(|made| value.get_or_init(|| made)),
        }
    }
}

/// While it lives, nothing that this thread does invalidates a CUDA graph that another thread captures. In the default mode, an
/// allocation or a wait would.
pub struct RelaxedCapture {
    driver: &'static Driver,
    previous_mode: c_int,
    _same_thread: std::marker::PhantomData<*const ()>,
}

impl RelaxedCapture {
    pub fn new() -> Result<RelaxedCapture> {
        let (driver, mut mode) = (Driver::get()?, CAPTURE_MODE_RELAXED);
        // SAFETY: `mode` is writable.
        unsafe { call!(driver, cuThreadExchangeStreamCaptureMode(&raw mut mode)) }?;
        Ok(RelaxedCapture {
            driver,
            previous_mode: mode,
            _same_thread: std::marker::PhantomData,
        })
    }
}

impl Drop for RelaxedCapture {
    fn drop(&mut self) {
        // SAFETY: the mode is writable.
        let _ = unsafe { call!(self.driver, cuThreadExchangeStreamCaptureMode(&raw mut self.previous_mode)) };
    }
}

/// The host memory that this process has pinned for one GPU.
#[derive(Clone, Default)]
pub struct Pinned {
    pub bytes: usize,
    /// Why some memory is pageable instead.
    pub last_error: Option<String>,
}

/// A CUDA device with its primary context, which PyTorch, CuPy and JAX also use.
pub struct Gpu {
    driver: &'static Driver,
    device: c_int,
    context: usize,
    pub ordinal: u32,
    /// As sysfs names it.
    pub(crate) pci_address: String,
    pinned: Mutex<Pinned>,
    process_id: u32,
}

impl Gpu {
    pub fn count() -> Result<u32> {
        let (driver, mut count) = (Driver::get()?, 0);
        // SAFETY: `count` is writable.
        unsafe { call!(driver, cuDeviceGetCount(&raw mut count)) }?;
        Ok(count as u32)
    }

    pub fn get(ordinal: u32) -> Result<&'static Gpu> {
        let gpu = GPUS.get(ordinal, || Gpu::open(ordinal))?;
        if gpu.is_inherited() {
            return fail("CUDA does not work in a forked child of a process that has used it; start the child with the method 'spawn'");
        }
        Ok(gpu)
    }

    pub(crate) fn is_inherited(&self) -> bool {
        self.process_id != std::process::id()
    }

    /// By ordinal, for the GPUs that this process has used.
    pub fn pinned_memory() -> Vec<(u32, Pinned)> {
        let used = GPUS.0.iter().filter_map(|(gpu, _)| gpu.get()).filter(|gpu| !gpu.is_inherited());
        used.map(|gpu| (gpu.ordinal, lock(&gpu.pinned).clone())).collect()
    }

    fn open(ordinal: u32) -> Result<Gpu> {
        let (driver, mut device, mut context, mut text) = (Driver::get()?, 0, 0, [0_u8; 32]);
        // SAFETY: all results are writable, and `text` has the stated size.
        unsafe {
            call!(driver, cuDeviceGet(&raw mut device, ordinal as c_int))?;
            call!(driver, cuDeviceGetPCIBusId(text.as_mut_ptr().cast(), 32, device))?;
            call!(driver, cuDevicePrimaryCtxRetain(&raw mut context, device))?;
        }
        let pci_address = CStr::from_bytes_until_nul(&text)
            .unwrap_or_default()
            .to_string_lossy()
            .to_lowercase();
        Ok(Gpu {
            driver,
            device,
            context,
            ordinal,
            pci_address,
            pinned: Mutex::default(),
            process_id: std::process::id(),
        })
    }

    /// Leaves the thread's current context and capture mode as they were.
    pub(crate) fn in_context<T>(&self, work: impl FnOnce(&Driver) -> Result<T>) -> Result<T> {
        let (_relaxed, mut popped) = (RelaxedCapture::new()?, 0);
        // SAFETY: the context is never released.
        unsafe { call!(self.driver, cuCtxPushCurrent_v2(self.context)) }?;
        let result = work(self.driver);
        // SAFETY: `popped` is writable.
        let restored = unsafe { call!(self.driver, cuCtxPopCurrent_v2(&raw mut popped)) };
        result.and_then(|value| restored.map(|()| value))
    }

    /// 0 if the driver does not know the attribute.
    fn attribute(&self, attribute: c_int) -> c_int {
        let mut value = 0;
        // SAFETY: `value` is writable.
        let result = unsafe { call!(self.driver, cuDeviceGetAttribute(&raw mut value, attribute, self.device)) };
        if result.is_ok() { value } else { 0 }
    }

    fn needs_flush(&self) -> bool {
        self.attribute(GPU_DIRECT_RDMA_WRITES_ORDERING) < OWNER
    }

    pub(crate) fn check_remote_writes(&self) -> Result<()> {
        if self.attribute(GPU_DIRECT_RDMA_SUPPORTED) == 0 {
            return fail("the GPU or its driver does not support GPUDirect RDMA");
        }
        if self.needs_flush() && self.attribute(GPU_DIRECT_RDMA_FLUSH_WRITES_OPTIONS) & FLUSH_OPTION_HOST == 0 {
            return fail("the GPU neither orders nor flushes GPUDirect RDMA writes");
        }
        Ok(())
    }

    /// Makes completed RDMA writes visible to this GPU.
    pub(crate) fn flush_remote_writes(&self) -> Result<()> {
        if !self.needs_flush() {
            return Ok(());
        }
        // SAFETY: the call takes no memory.
        self.in_context(|driver| unsafe { call!(driver, cuFlushGPUDirectRDMAWrites(FLUSH_TARGET_CURRENT_CONTEXT, OWNER)) })
    }

    pub(crate) fn allocate(&self, length: usize) -> Result<u64> {
        let mut address = 0;
        // SAFETY: `address` is writable.
        self.in_context(|driver| unsafe { call!(driver, cuMemAlloc_v2(&raw mut address, length)) })?;
        Ok(address)
    }

    /// # Safety
    /// `address` came from [`Gpu::allocate`], and is not used again.
    pub(crate) unsafe fn free(&self, address: u64) {
        // SAFETY: promised by the caller.
        let _ = self.in_context(|driver| unsafe { call!(driver, cuMemFree_v2(address)) });
    }

    /// GPUDirect RDMA requires this of an allocation before it is registered.
    pub(crate) fn synchronize_memory_operations(&self, address: u64) -> Result<()> {
        let enabled: c_uint = 1;
        // SAFETY: the value has the attribute's type, and the driver validates the address.
        self.in_context(|driver| unsafe { call!(driver, cuPointerSetAttribute(&raw const enabled, POINTER_SYNC_MEMOPS, address)) })
    }

    /// The range must be aligned to host pages.
    pub(crate) fn export_dma_buf(&self, address: u64, length: usize) -> Result<OwnedFd> {
        if self.attribute(DMA_BUF_SUPPORTED) == 0 {
            return fail("the driver does not support it; install NVIDIA's open kernel modules");
        }
        let mut file: c_int = -1;
        self.in_context(|driver| {
            // SAFETY: `file` is writable, and the driver validates the range.
            unsafe {
                call!(
                    driver,
                    cuMemGetHandleForAddressRange(&raw mut file, address, length, HANDLE_DMA_BUF, 0)
                )
            }
        })?;
        // SAFETY: the driver returned a new descriptor.
        Ok(unsafe { OwnedFd::from_raw_fd(file) })
    }

    /// Returns whether the memory is pinned. Copies also work if it is not, but more slowly.
    ///
    /// # Safety
    /// The memory stays mapped until [`Gpu::unpin`].
    pub(crate) unsafe fn pin(&self, start: *mut u8, length: usize) -> bool {
        // SAFETY: promised by the caller.
        let result = self.in_context(|driver| unsafe { call!(driver, cuMemHostRegister_v2(start, length, HOST_REGISTER_PORTABLE)) });
        let mut pinned = lock(&self.pinned);
        match &result {
            Ok(()) => pinned.bytes += length,
            Err(error) => pinned.last_error = Some(format!("{length} bytes are pageable, because {}", error.0)),
        }
        result.is_ok()
    }

    /// # Safety
    /// The memory was pinned, and no copy of it is pending.
    pub(crate) unsafe fn unpin(&self, start: *mut u8, length: usize) {
        // SAFETY: promised by the caller.
        let _ = self.in_context(|driver| unsafe { call!(driver, cuMemHostUnregister(start)) });
        lock(&self.pinned).bytes -= length;
    }

    /// Whether anyone in this process has pinned the first and the last byte.
    pub(crate) fn is_pinned(&self, bytes: &[u8]) -> bool {
        let is_pinned = |byte: Option<&u8>| {
            let (attribute, mut kind) = (POINTER_MEMORY_TYPE, 0);
            let (results, address) = ([&raw mut kind], byte.map_or(0, |byte| std::ptr::from_ref(byte).addr() as u64));
            // SAFETY: the result has the attribute's type, and the driver does not access the address.
            let asked = self
                .in_context(|driver| unsafe { call!(driver, cuPointerGetAttributes(1, &raw const attribute, results.as_ptr(), address)) });
            asked.is_ok() && kind == MEMORY_TYPE_HOST
        };
        is_pinned(bytes.first()) && is_pinned(bytes.last())
    }
}
