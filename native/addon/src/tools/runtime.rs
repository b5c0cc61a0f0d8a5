//! Runs the work of a tool on one of Node's worker threads.

use napi::bindgen_prelude::{AsyncTask, ToNapiValue, TypeName};
use napi::{Env, Error, Result, Task};
use openlake_drive::OpenError;
use openlake_io::Runtime;

/// Blocking work that settles a promise. napi-derive cannot infer the promise's type: functions state it in `ts_return_type`.
pub struct Blocking<T>(Option<Box<dyn FnOnce() -> Result<T> + Send>>);

impl<T: ToNapiValue + TypeName + Send + 'static> Task for Blocking<T> {
    type Output = T;
    type JsValue = T;

    fn compute(&mut self) -> Result<T> {
        self.0.take().ok_or_else(|| Error::from_reason("the task was started twice"))?()
    }
    fn resolve(&mut self, _env: Env, output: T) -> Result<T> {
        Ok(output)
    }
}

/// A promise of the result of `work`.
pub fn blocking<T: ToNapiValue + TypeName + Send + 'static>(work: impl FnOnce() -> Result<T> + Send + 'static) -> AsyncTask<Blocking<T>> {
    AsyncTask::new(Blocking(Some(Box::new(work))))
}

/// Like [`blocking`], for work on a drive, which needs an I/O runtime on its thread.
pub fn on_drive<T: ToNapiValue + TypeName + Send + 'static>(
    work: impl AsyncFnOnce(&Runtime) -> std::result::Result<T, OpenError> + Send + 'static,
) -> AsyncTask<Blocking<T>> {
    blocking(move || {
        let (engine, _reason) = Runtime::probe();
        let runtime = Runtime::new(engine).map_err(|error| Error::from_reason(format!("cannot start an I/O engine: {error}")))?;
        runtime.run(work(&runtime)).map_err(|error| Error::from_reason(error.text()))
    })
}
