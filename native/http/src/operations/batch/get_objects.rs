//! GetObjects (`POST /BUCKET?batch`): many objects or ranges in one response, each with a status of its own.

use crate::access::admit::admit_batch;
use crate::errors::{Failure, code};
use crate::load::meter::Meter;
use crate::logs::record::{Described, EntryRecord};
use crate::message::data_path::DataPath;
use crate::message::reply::Reply;
use crate::metrics::kind::RequestKind;
use crate::objects::Objects;
use crate::operations::batch::entry::{Shared, next_piece};
use crate::operations::batch::response::{Pause, Response};
use crate::operations::batch::window::{Outcome, Window};
use crate::request::Request;
use crate::request::key_list::{Entry, ListFormat};
use crate::state::ServerState;
use crate::state::settings::Settings;
use crate::transport::input::Input;
use crate::transport::output::{Output, SendError};
use bytes::Bytes;
use openlake_object::Versioning;
use std::cell::Cell;
use std::rc::Rc;

const FORMAT: ListFormat = ListFormat {
    max_entries: 1000,
    max_bytes: 2 << 20,
    has_parameters: true,
};

/// A valid request whose entries have not been read yet.
pub(crate) struct Batch<'r> {
    request: Request<'r>,
    shared: Shared,
    entries: Vec<Entry>,
    is_chunked: bool,
    is_logged: bool,
}

/// What metrics and logs record of a response, also of one that was cut off.
#[derive(Default)]
pub(crate) struct BatchReport {
    pub body_bytes: u64,
    /// Every entry that the client may have received, if a log needs them.
    pub entries: Vec<EntryRecord>,
    has_server_error: bool,
}

/// Validates the request. The reply is only the head: [`Batch::send`] writes the body.
pub(crate) async fn get_objects<'r, O: Objects>(
    state: &ServerState<O>,
    request: Request<'r>,
    input: &mut Input,
    is_chunked: bool,
) -> Result<(Reply<O::Reader>, Box<Batch<'r>>), Failure> {
    let received = Shared::receive(state, &request, input, &FORMAT).await;
    let (mut shared, body) = received.map_err(|failure| request.describe(failure))?;
    let entries = FORMAT.entries(&body)?.collect::<Result<Vec<Entry>, Failure>>()?;
    let admitted = admit_batch(state, &request, entries.iter(), input).await;
    admitted.map_err(|failure| request.describe(failure))?;
    shared.purpose = request.read_purpose();
    let mut reply = Reply::new(200);
    reply.header("content-type", "application/vnd.openlake.batch");
    if is_chunked {
        reply.header("transfer-encoding", "chunked");
    }
    let batch = Batch {
        request,
        shared,
        entries,
        is_chunked,
        is_logged: input.wants_sender,
    };
    Ok((reply, Box::new(batch)))
}

impl Batch<'_> {
    /// Sends the response, which begins with `head`.
    pub(crate) async fn send<O: Objects>(
        &self,
        state: &ServerState<O>,
        settings: &Settings,
        output: &Output,
        head: Bytes,
    ) -> (Result<(), SendError>, BatchReport) {
        let is_paused = Cell::new(false);
        let pause = Pause {
            is_paused: &is_paused,
            list_lease: self
                .shared
                .list_memory
                .as_ref()
                .map(|memory| memory.lease.clone())
                .unwrap_or_default(),
        };
        let mut transfer = Transfer {
            state,
            settings,
            is_logged: self.is_logged,
            is_paused: &is_paused,
            window: Window::new(state, &self.request, &self.shared, &self.entries),
            response: Response::new(output, head, pause, self.is_chunked),
            meter: &output.meter,
            report: BatchReport::default(),
        };
        let sent = transfer.run(&self.entries).await;
        let mut report = std::mem::take(&mut transfer.report);
        report.body_bytes = transfer.response.body_bytes;
        let relayed = DataPath::Http.with_earlier_decline(|name| self.request.fields.get(name));
        state.counters.paths.borrow_mut().add(relayed, transfer.response.relayed_bytes);
        state
            .counters
            .paths
            .borrow_mut()
            .add(DataPath::Direct, transfer.response.mapped_bytes);
        // A response that a failed read cut off is counted by its status.
        if report.has_server_error && !sent.as_ref().is_err_and(SendError::is_of_content) {
            state.counters.count_error(RequestKind::GetObjects);
        }
        (sent, report)
    }
}

struct Transfer<'b, O: Objects> {
    state: &'b ServerState<O>,
    settings: &'b Settings,
    is_logged: bool,
    is_paused: &'b Cell<bool>,
    window: Window<'b, O>,
    response: Response<'b, O::Reader>,
    meter: &'b Rc<Meter>,
    report: BatchReport,
}

impl<O: Objects> Transfer<'_, O> {
    async fn run(&mut self, entries: &[Entry]) -> Result<(), SendError> {
        // The head names the limit, so the client knows why the body may stand still.
        if self.meter.pacing_limit(true).is_some() {
            self.flush(false).await?;
        }
        let mut was_authorized = None;
        for entry in entries {
            // Each key pays before the next, when its outcome is known. The request itself was charged for one.
            if let Some(pacing) = was_authorized.and_then(|was_authorized| self.meter.note_key(was_authorized)) {
                self.flush(false).await?;
                self.window.during(self.is_paused, pacing).await;
            }
            // The next entry may wait for memory, and only spare memory may be held meanwhile.
            if self.response.is_full() || (self.response.holds_memory() && !self.state.objects.has_spare_memory(0)) {
                self.flush(false).await?;
            }
            let mut outcome = self.window.next().await;
            let mut first = Bytes::new();
            if let Ok(opened) = &mut outcome
                && opened.buffered.is_none()
            {
                if self.response.holds_memory() {
                    self.flush(false).await?;
                }
                // Read before the status is sent, so that an error still fails only this entry.
                let read = self.window.during(self.is_paused, next_piece(&mut opened.reader)).await;
                match read {
                    Ok(piece) => first = piece,
                    Err(failure) => outcome = Err(failure.or_cache_miss(opened.bucket)),
                }
            }
            let status = self.record(entry, &outcome);
            was_authorized = Some(status != 403);
            match outcome {
                Ok(mut opened) => match opened.buffered.take() {
                    Some(pieces) => self.response.add_buffered(opened, pieces),
                    None => self.window.during(self.is_paused, self.response.stream(opened, first)).await?,
                },
                Err(failure) => {
                    self.response.add_failure(status, failure.code);
                    // Each of the others would wait for memory as long as this one did.
                    if failure.code == code::SlowDown {
                        self.window.fail_remaining(code::SlowDown);
                    }
                }
            }
        }
        self.flush(true).await
    }

    async fn flush(&mut self, is_last: bool) -> Result<(), SendError> {
        let (runtime, response) = (&self.state.runtime, &mut self.response);
        let send = async move {
            runtime.bulk_turn().await;
            response.flush(is_last).await
        };
        self.window.during(self.is_paused, send).await
    }

    /// Adds an entry to the report, and returns its status.
    fn record(&mut self, entry: &Entry, outcome: &Outcome<O::Reader>) -> u16 {
        let (status, error, denied) = match outcome {
            Ok(opened) => (opened.status, "", ""),
            Err(failure) => (self.settings.error_content(failure).status, failure.code, failure.denied),
        };
        self.report.has_server_error |= status >= 500;
        if self.is_logged {
            let opened = outcome.as_ref().ok();
            let version = opened
                .filter(|opened| opened.bucket.versioning != Versioning::Off)
                .map(|opened| opened.info.version_id.to_string());
            self.report.entries.push(EntryRecord {
                key: entry.key.clone(),
                status,
                error,
                described: Described {
                    object_bytes: opened.map(|opened| opened.info.size),
                    version: version.or_else(|| entry.version.clone()),
                    denied,
                },
            });
        }
        status
    }
}
