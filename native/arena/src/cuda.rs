//! The CUDA driver API, loaded at run time. Names and numbers follow `cuda.h`, and handles are held as integers.

use crate::error::{ArenaError, Result, fail};
use std::ffi::{CStr, c_char, c_int, c_uint, c_void};
use std::os::fd::{FromRawFd, OwnedFd};
use std::sync::OnceLock;

const MAX_GPUS: usize = 64;
const GPU_DIRECT_RDMA_SUPPORTED: c_int = 116;
const GPU_DIRECT_RDMA_FLUSH_WRITES_OPTIONS: c_int = 117;
const GPU_DIRECT_RDMA_WRITES_ORDERING: c_int = 118;
const DMA_BUF_SUPPORTED: c_int = 124;
const FLUSH_OPTION_HOST: c_int = 1;
const FLUSH_TARGET_CURRENT_CONTEXT: c_int = 0;
/// As an ordering and as the scope of a flush.
const OWNER: c_int = 100;
const POINTER_SYNC_MEMOPS: c_int = 6;
const HANDLE_DMA_BUF: c_int = 1;
const HOST_REGISTER_PORTABLE: c_uint = 1;
const STREAM_NON_BLOCKING: c_uint = 1;
const STREAM_LEGACY: usize = 1;
const CAPTURE_MODE_RELAXED: c_int = 2;

macro_rules! driver {
    ($($name:ident($($argument:ty),*);)*) => {
        /// An older driver lacks some functions.
        #[allow(non_snake_case)]
        struct Driver {
            $($name: Option<unsafe extern "C" fn($($argument),*) -> c_int>,)*
        }

        impl Driver {
            /// # Safety
            /// `library` is a handle of the CUDA driver that is never closed.
            unsafe fn bind(library: *mut c_void) -> Driver {
                // SAFETY: each function has its declared type, and a null pointer becomes `None`.
                unsafe {
                    Driver {
                        $($name: std::mem::transmute::<*mut c_void, Option<unsafe extern "C" fn($($argument),*) -> c_int>>(
                            libc::dlsym(library, concat!(stringify!($name), "\0").as_ptr().cast()),
                        ),)*
                    }
                }
            }
        }
    };
}

driver! {
    cuInit(c_uint);
    cuGetErrorName(c_int, *mut *const c_char);
    cuDeviceGetCount(*mut c_int);
    cuDeviceGet(*mut c_int, c_int);
    cuDeviceGetAttribute(*mut c_int, c_int, c_int);
    cuDeviceGetPCIBusId(*mut c_char, c_int, c_int);
    cuDevicePrimaryCtxRetain(*mut usize, c_int);
    cuCtxPushCurrent_v2(usize);
    cuCtxPopCurrent_v2(*mut usize);
    cuMemAlloc_v2(*mut u64, usize);
    cuMemFree_v2(u64);
    cuMemHostRegister_v2(*mut u8, usize, c_uint);
    cuMemHostUnregister(*mut u8);
    cuMemGetHandleForAddressRange(*mut c_int, u64, usize, c_int, u64);
    cuPointerSetAttribute(*const c_uint, c_int, u64);
    cuStreamCreate(*mut usize, c_uint);
    cuStreamDestroy_v2(usize);
    cuStreamSynchronize(usize);
    cuMemcpyAsync(u64, u64, usize, usize);
    cuFlushGPUDirectRDMAWrites(c_int, c_int);
    cuThreadExchangeStreamCaptureMode(*mut c_int);
}

macro_rules! call {
    ($driver:expr, $name:ident($($argument:expr),*)) => {
        match $driver.$name {
            Some(function) => $driver.check(stringify!($name), function($($argument),*)),
            None => fail(concat!("the CUDA driver has no ", stringify!($name))),
        }
    };
}

impl Driver {
    fn get() -> Result<&'static Driver> {
        static DRIVER: OnceLock<Result<Driver>> = OnceLock::new();
        DRIVER.get_or_init(Driver::load).as_ref().map_err(ArenaError::clone)
    }

    fn load() -> Result<Driver> {
        // SAFETY: this is the name of the CUDA driver, which stays loaded.
        unsafe {
            let library = libc::dlopen(c"libcuda.so.1".as_ptr(), libc::RTLD_NOW | libc::RTLD_LOCAL);
            if library.is_null() {
                return fail("libcuda.so.1 is not installed");
            }
            let driver = Driver::bind(library);
            call!(driver, cuInit(0))?;
            Ok(driver)
        }
    }

    fn check(&self, function: &str, code: c_int) -> Result<()> {
        if code == 0 {
            return Ok(());
        }
        let mut name: *const c_char = std::ptr::null();
        // SAFETY: on success, `name` points to a static string.
        let name = unsafe {
            match self.cuGetErrorName {
                Some(describe) if describe(code, &raw mut name) == 0 => CStr::from_ptr(name).to_string_lossy().into_owned(),
                _ => format!("error {code}"),
            }
        };
        fail(format!("{function} failed with {name}"))
    }
}

/// A CUDA device with its primary context, which PyTorch, CuPy and JAX also use.
pub struct Gpu {
    driver: &'static Driver,
    device: c_int,
    context: usize,
    pub ordinal: u32,
    /// As sysfs names it.
    pub(crate) pci_address: String,
}

impl Gpu {
    pub fn count() -> Result<u32> {
        let (driver, mut count) = (Driver::get()?, 0);
        // SAFETY: `count` is writable.
        unsafe { call!(driver, cuDeviceGetCount(&raw mut count)) }?;
        Ok(count as u32)
    }

    pub fn get(ordinal: u32) -> Result<&'static Gpu> {
        static GPUS: [OnceLock<Gpu>; MAX_GPUS] = [const { OnceLock::new() }; MAX_GPUS];
        let Some(known) = GPUS.get(ordinal as usize) else {
            return fail(format!("the CUDA device is {ordinal}, expected less than {MAX_GPUS}"));
        };
        if let Some(gpu) = known.get() {
            return Ok(gpu);
        }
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
        Ok(known.get_or_init(|| Gpu {
            driver,
            device,
            context,
            ordinal,
            pci_address,
        }))
    }

    /// Leaves the thread's current context and capture mode as they were.
    fn in_context(&self, work: impl FnOnce(&Driver) -> Result<()>) -> Result<()> {
        let (mut popped, mut mode) = (0, CAPTURE_MODE_RELAXED);
        // SAFETY: the context is never released.
        unsafe { call!(self.driver, cuCtxPushCurrent_v2(self.context)) }?;
        // In the default mode, an allocation or a wait would invalidate a CUDA graph that another thread is capturing.
        // SAFETY: `mode` is writable.
        let relaxed = unsafe { call!(self.driver, cuThreadExchangeStreamCaptureMode(&raw mut mode)) };
        let result = work(self.driver);
        if relaxed.is_ok() {
            // SAFETY: `mode` is writable.
            let _ = unsafe { call!(self.driver, cuThreadExchangeStreamCaptureMode(&raw mut mode)) };
        }
        // SAFETY: `popped` is writable.
        let restored = unsafe { call!(self.driver, cuCtxPopCurrent_v2(&raw mut popped)) };
        result.and(restored)
    }

    /// 0 if the driver does not know the attribute.
    fn attribute(&self, attribute: c_int) -> c_int {
        let mut value = 0;
        // SAFETY: `value` is writable.
        let result = unsafe { call!(self.driver, cuDeviceGetAttribute(&raw mut value, attribute, self.device)) };
        if result.is_ok() { value } else { 0 }
    }

    /// Waits for the legacy default stream, which a DLPack producer has ordered after its own work.
    pub fn wait_for_producers(&self) -> Result<()> {
        // SAFETY: this stream exists in every context.
        self.in_context(|driver| unsafe { call!(driver, cuStreamSynchronize(STREAM_LEGACY)) })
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

    /// # Safety
    /// The memory stays mapped until [`Gpu::unpin`].
    pub(crate) unsafe fn pin(&self, start: *mut u8, length: usize) -> Result<()> {
        // SAFETY: promised by the caller.
        self.in_context(|driver| unsafe { call!(driver, cuMemHostRegister_v2(start, length, HOST_REGISTER_PORTABLE)) })
    }

    /// # Safety
    /// The memory was pinned, and no copy of it is pending.
    pub(crate) unsafe fn unpin(&self, start: *mut u8) {
        // SAFETY: promised by the caller.
        let _ = self.in_context(|driver| unsafe { call!(driver, cuMemHostUnregister(start)) });
    }
}

/// A stream that neither waits for the application's kernels nor delays them.
pub(crate) struct Stream {
    gpu: &'static Gpu,
    handle: usize,
}

impl Stream {
    pub(crate) fn new(gpu: &'static Gpu) -> Result<Stream> {
        let mut handle = 0;
        // SAFETY: `handle` is writable.
        gpu.in_context(|driver| unsafe { call!(driver, cuStreamCreate(&raw mut handle, STREAM_NON_BLOCKING)) })?;
        Ok(Stream { gpu, handle })
    }

    /// Starts a copy between unified addresses.
    ///
    /// # Safety
    /// Both ranges stay valid, and nothing else writes them or reads the target, until [`Stream::synchronize`] returns.
    pub(crate) unsafe fn copy(&self, target: u64, source: u64, length: usize) -> Result<()> {
        self.gpu.in_context(|driver| {
            // SAFETY: promised by the caller.
            unsafe { call!(driver, cuMemcpyAsync(target, source, length, self.handle)) }
        })
    }

    pub(crate) fn synchronize(&self) -> Result<()> {
        self.gpu.in_context(|driver| {
            // SAFETY: the stream exists.
            unsafe { call!(driver, cuStreamSynchronize(self.handle)) }
        })
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        let _ = self.gpu.in_context(|driver| {
            // SAFETY: the stream is destroyed once.
            unsafe { call!(driver, cuStreamDestroy_v2(self.handle)) }
        });
    }
}
