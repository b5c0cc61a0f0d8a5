//! What the runs with a few large objects share: single requests, and transfers in parts over all connections.

use crate::client::Call;
use crate::options::BenchOptions;
use crate::report::Report;
use crate::run::threads::{Progress, on_threads};
use crate::worker::caller::{Caller, Shared};
use crate::worker::parts::{Part, Parts, Transfer};
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_codec::uri::encode_value;
use openlake_io::{EngineKind, Runtime};
use std::sync::Arc;

pub struct Run<'run> {
    pub options: Arc<BenchOptions>,
    parts: Parts,
    pub engine: EngineKind,
    pub runtime: Runtime,
    /// Does not count single requests, so that its bytes are the progress.
    pub shared: Arc<Shared>,
    pub progress: &'run mut dyn FnMut(Progress),
    /// Of everything that has ended.
    pub report: Report,
}

/// The text of the first element with this name.
fn element<'xml>(xml: &'xml [u8], name: &str) -> Option<&'xml str> {
    let (_, rest) = std::str::from_utf8(xml).ok()?.split_once(&format!("<{name}>"))?;
    Some(rest.split_once('<')?.0)
}

impl<'run> Run<'run> {
    /// Checks the options, and creates the bucket.
    pub fn start(
        options: BenchOptions,
        parts: Parts,
        engine: EngineKind,
        progress: &'run mut dyn FnMut(Progress),
    ) -> Result<Run<'run>, String> {
        if options.endpoints.is_empty() {
            return Err("no endpoint: expected at least one".to_owned());
        }
        if options.size_bytes == 0 || parts.size_bytes == 0 {
            return Err("the size of an object or a part is 0: expected at least 1 byte".to_owned());
        }
        let run = Run {
            options: Arc::new(options),
            parts,
            engine,
            runtime: Runtime::new(engine).map_err(|error| format!("cannot start the I/O engine: {error}"))?,
            shared: Arc::default(),
            progress,
            report: Report::default(),
        };
        run.runtime.run(run.caller().create_bucket())?;
        Ok(run)
    }

    /// A new connection: a server may close one that was idle during a phase.
    fn caller(&self) -> Caller {
        Caller::new(&self.runtime, &self.options, &Arc::default(), 0, None)
    }

    /// Returns the response body, or `None` after it has recorded an error.
    pub fn require(&mut self, name: &'static str, call: Call<'_>) -> Option<Bytes> {
        let mut caller = self.caller();
        let reply = self.runtime.run(caller.require(name, call));
        self.report.merge(caller.report);
        reply.map(|reply| reply.body)
    }

    /// Like [`Run::require`], for a response that must contain an element: CompleteMultipartUpload can fail with status 200.
    fn require_element(&mut self, name: &'static str, call: Call<'_>, wanted: &str) -> Option<String> {
        let path = call.path;
        let body = self.require(name, call)?;
        let text = element(&body, wanted).map(str::to_owned);
        if text.is_none() {
            self.report.operation(name).errors += 1;
            self.report.failure(format!(
                "POST {path}: the response has no {wanted}: {}",
                String::from_utf8_lossy(&body)
            ));
        }
        text
    }

    /// Aborts an upload that does not complete, because its parts would otherwise keep their space.
    pub fn save(&mut self, number: u64, path: &str) -> Option<()> {
        let id = self.require_element("create-upload", Call::new("POST", path, "uploads="), "UploadId")?;
        let upload = format!("uploadId={}", encode_value(&id));
        let completed = self.transfer(number, path, Some(&upload)).and_then(|parts| {
            let mut xml = "<CompleteMultipartUpload>".to_owned();
            for Part { number, etag } in parts {
                xml.push_str(&format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"));
            }
            let call = Call {
                body: Bytes::from(xml + "</CompleteMultipartUpload>"),
                ..Call::new("POST", path, &upload)
            };
            self.require_element("complete-upload", call, "ETag")
        });
        if completed.is_none() {
            self.require("abort-upload", Call::new("DELETE", path, &upload));
        }
        completed.map(drop)
    }

    /// Transfers all parts over all connections. Returns them in order, or `None` if any is missing.
    pub fn transfer(&mut self, number: u64, path: &str, upload: Option<&str>) -> Option<Vec<Part>> {
        let transfer = Transfer::new(&self.options, self.parts, number, path, upload);
        let (expected, options, shared) = (transfer.part_count(), self.options.clone(), self.shared.clone());
        let work = move |runtime: &Runtime, connections: Vec<u64>| {
            let transfer = &transfer;
            let loops = connections.into_iter().map(|connection| {
                let mut caller = Caller::new(runtime, &options, &shared, connection, None);
                async move { (transfer.work(&mut caller).await, caller.report) }
            });
            Ok(runtime.run(join_all(loops)))
        };
        let mut parts = Vec::new();
        match on_threads(&self.options, self.engine, &self.shared, self.progress, work) {
            Ok(threads) => {
                for (own, report) in threads.into_iter().flatten() {
                    parts.extend(own);
                    self.report.merge(report);
                }
            }
            Err(text) => {
                self.report.operation(if upload.is_some() { "save" } else { "restore" }).errors += 1;
                self.report.failure(text);
            }
        }
        parts.sort_by_key(|part| part.number);
        (parts.len() as u64 == expected).then_some(parts)
    }
}
