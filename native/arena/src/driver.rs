//! The CUDA driver API, loaded at run time. Names and numbers follow `cuda.h`, and handles are held as integers.

use crate::error::{ArenaError, Result, fail};
use std::ffi::{CStr, c_char, c_int, c_uint, c_void};
use std::sync::OnceLock;

const NOT_READY: c_int = 600;

/// `CUmemcpyAttributes`.
#[repr(C)]
pub(crate) struct CopyAttributes {
    pub(crate) source_access_order: c_int,
    /// Of the source and the target. They apply only to memory that CUDA does not know.
    pub(crate) location_hints: [[c_int; 2]; 2],
    pub(crate) flags: c_uint,
}

macro_rules! driver {
    ($($name:ident($($argument:ty),*);)*) => {
        /// An older driver lacks some functions.
        #[allow(non_snake_case)]
        pub(crate) struct Driver {
            $(pub(crate) $name: Option<unsafe extern "C" fn($($argument),*) -> c_int>,)*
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
    cuPointerGetAttributes(c_uint, *const c_int, *const *mut c_uint, u64);
    cuStreamCreate(*mut usize, c_uint);
    cuStreamIsCapturing(usize, *mut c_int);
    cuStreamQuery(usize);
    cuStreamSynchronize(usize);
    cuEventCreate(*mut usize, c_uint);
    cuEventRecord(usize, usize);
    cuEventQuery(usize);
    cuMemcpyAsync(u64, u64, usize, usize);
    cuMemcpyBatchAsync(*const u64, *const u64, *const usize, usize, *const CopyAttributes, *const usize, usize, *mut usize, usize);
    cuFlushGPUDirectRDMAWrites(c_int, c_int);
    cuThreadExchangeStreamCaptureMode(*mut c_int);
}

/// Calls a function, and returns whether the work that it asks about has ended.
macro_rules! query {
    ($driver:expr, $name:ident($($argument:expr),*)) => {
        match $driver.$name {
            Some(function) => $driver.check(stringify!($name), function($($argument),*)),
            None => $crate::error::fail(concat!("the CUDA driver has no ", stringify!($name))),
        }
    };
}

macro_rules! call {
    ($driver:expr, $name:ident($($argument:expr),*)) => {
        $crate::driver::query!($driver, $name($($argument),*)).map(drop)
    };
}

pub(crate) use {call, query};

impl Driver {
    pub(crate) fn get() -> Result<&'static Driver> {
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

    pub(crate) fn check(&self, function: &str, code: c_int) -> Result<bool> {
        if code == 0 || code == NOT_READY {
            return Ok(code == 0);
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
