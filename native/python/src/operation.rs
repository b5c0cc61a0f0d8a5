//! Runs an operation without the GIL, handles signals meanwhile, and converts its error.

use openlake_client::{Call, Error, Kind, Throttling};
use pyo3::prelude::*;
use std::cell::{Cell, RefCell};
use std::sync::{Arc, OnceLock};

/// The exception object for an error.
pub(crate) fn exception<'py>(py: Python<'py>, error: &Error) -> PyResult<Bound<'py, PyAny>> {
    let constructor = match error.kind {
        Kind::NotFound => "not_found",
        Kind::Denied => "denied",
        Kind::Invalid => "invalid",
        _ => "failed",
    };
    let errors = py.import("openlake._errors")?;
    let exception = errors.call_method1(constructor, (error.message.as_str(), error.code.as_str()))?;
    if error.status != 0 {
        exception.setattr("http_status", error.status)?;
    }
    if let Some(set) = error.unavailable_set {
        exception.setattr("unavailable_set", set)?;
    }
    if let Some(upload_id) = error.open_upload.as_deref() {
        exception.setattr("open_upload", upload_id)?;
    }
    Ok(exception)
}

pub(crate) fn raise(py: Python<'_>, error: &Error) -> PyErr {
    exception(py, error).map_or_else(|failure| failure, PyErr::from_value)
}

/// Runs Python code within an operation. Its exception cancels the operation, and is left in `raised`.
pub(crate) fn call_back(raised: &mut Option<PyErr>, code: impl FnOnce(Python<'_>) -> PyResult<Py<PyAny>>) -> openlake_client::Result<()> {
    let result = Python::try_attach(|py| code(py).map(drop));
    result
        .and_then(|result| result.map_err(|error| *raised = Some(error)).ok())
        .ok_or_else(Error::cancelled)
}

/// Python logs each limit only once.
fn explain(py: Python<'_>, throttling: &OnceLock<Throttling>) -> PyResult<()> {
    if let Some(Throttling { limit, refusal }) = throttling.get() {
        py.import("openlake._rate_limits")?.call_method1("explain", (limit, refusal))?;
    }
    Ok(())
}

/// Calls `watch` on this thread about every 50 ms with the newly completed bytes. They add up to at most `total_bytes`, even if a read
/// restarts. An exception from `watch` or from a signal handler cancels the operation, and is raised after its threads have ended.
pub(crate) fn run<T: Send>(
    py: Python<'_>,
    watch: &Py<PyAny>,
    total_bytes: usize,
    operation: impl FnOnce(&Call<'_>) -> openlake_client::Result<T> + Send,
) -> PyResult<T> {
    let throttling = Arc::new(OnceLock::new());
    let (result, interruption, last_bytes) = py.detach(|| {
        let interruption = RefCell::new(None::<PyErr>);
        let left_bytes = Cell::new(total_bytes as u64);
        let limit = |bytes: u64| {
            let bytes = bytes.min(left_bytes.get());
            left_bytes.set(left_bytes.get() - bytes);
            bytes
        };
        let observer = |bytes: u64| {
            let watched = Python::try_attach(|py| {
                py.check_signals()?;
                explain(py, &throttling)?;
                watch.call1(py, (limit(bytes),)).map(drop)
            });
            match watched {
                Some(Ok(())) => true,
                Some(Err(error)) => {
                    interruption.replace(Some(error));
                    false
                }
                None => false,
            }
        };
        let call = Call::new(Some(&observer)).reporting_to(Arc::clone(&throttling));
        let result = operation(&call);
        let last_bytes = limit(call.take_progress());
        (result, interruption.take(), last_bytes)
    });
    if let Some(error) = interruption {
        return Err(error);
    }
    explain(py, &throttling)?;
    let value = result.map_err(|error| raise(py, &error))?;
    if last_bytes > 0 {
        watch.call1(py, (last_bytes,))?;
    }
    Ok(value)
}
