//! The operations with which the package copies local files. It reads and writes the files itself.

use crate::memory::Memory;
use crate::operation::{call_back, exception, run};
use crate::tuples::{Pairs, Version, info_of, version_of};
use openlake_client::{BufferMut, Client, NewObject};
use pyo3::IntoPyObjectExt;
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyBytes;
use std::cell::RefCell;
use std::ops::Range;

/// The URL, the content and the headers.
pub(crate) type Object<'py> = (String, Bound<'py, PyBytes>, Pairs);

/// The version, its CRC and its headers.
pub(crate) type Head = (Version, Option<u64>, Pairs);

pub(crate) fn head(py: Python<'_>, client: &Client, watch: &Py<PyAny>, url: &str) -> PyResult<Option<Head>> {
    let found = run(py, watch, 0, |call| client.head(call, url))?;
    Ok(found.map(|(info, headers)| {
        let crc64 = info.crc64;
        (version_of(info), crc64, headers)
    }))
}

/// For each object `True`, its exception, or `None` if it was not sent.
pub(crate) fn put_many(client: &Client, watch: Bound<'_, PyAny>, objects: &[Object<'_>]) -> PyResult<Vec<Option<Py<PyAny>>>> {
    let py = watch.py();
    let objects: Vec<NewObject<'_>> = objects
        .iter()
        .map(|(url, content, headers)| NewObject {
            url,
            bytes: content.as_bytes(),
            headers,
        })
        .collect();
    let total_bytes = objects.iter().map(|object| object.bytes.len()).sum();
    let results = run(py, &watch.unbind(), total_bytes, |call| client.put_many(call, &objects))?;
    let convert = |result| match result {
        Ok(_) => true.into_py_any(py),
        Err(error) => exception(py, &error).map(Bound::unbind),
    };
    results.into_iter().map(|result| result.map(convert).transpose()).collect()
}

/// Calls `flush` with an offset in the object, and the number of bytes from there that `window` starts with. Returns the range's CRC.
pub(crate) fn read_through(
    client: &Client,
    watch: &Py<PyAny>,
    (url, version): (String, Version),
    range: Range<u64>,
    window: Bound<'_, PyAny>,
    flush: &Py<PyAny>,
) -> PyResult<u64> {
    let py = window.py();
    let version = info_of(version);
    let mut memory = Memory::borrow(window, true)?;
    // SAFETY: it was borrowed for writing, and this is its only slice. `flush` only reads it, while the operation waits on its thread.
    let BufferMut::Host(window) = (unsafe { memory.as_target() }) else {
        return Err(PyValueError::new_err("window is on a GPU, expected host memory"));
    };
    let mut raised = None;
    let result = run(py, watch, 0, |call| {
        let raised = RefCell::new(&mut raised);
        let sink = |offset, bytes: &[u8]| call_back(&mut raised.borrow_mut(), |py| flush.call1(py, (offset, bytes.len())));
        client.read_through(call, (&url, &version), range, window, &sink)
    });
    raised.map_or(result, Err)
}
