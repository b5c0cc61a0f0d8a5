//! Records a request in the node's log if it was slow or aborted, in the access log, and in its bucket's server access log.

use crate::AccessLog;
use crate::control::error_code_in;
use crate::errors::Failure;
use crate::logs::access_line::AccessLine;
use crate::logs::known_logs::Place;
use crate::logs::record::{Described, EntryRecord, Record, Subject};
use crate::message::head::Head;
use crate::message::reply::{Content, Reply};
use crate::message::uri::Query;
use crate::metrics::aborts::AbortedResponse;
use crate::metrics::counters::Sample;
use crate::metrics::kind::RequestKind;
use crate::metrics::slow::{SlowRequest, object_of};
use crate::objects::Objects;
use crate::server::abort::{cause_of, reason_of};
use crate::server::access_log;
use crate::state::ServerState;
use crate::state::settings::Settings;
use crate::transport::input::Input;
use crate::transport::output::SendError;
use crate::transport::sender::NamedObject;
use openlake_io::line_format::unescape;
use std::borrow::Cow;
use std::time::Duration;

/// The log fields that are collected during a request.
pub(crate) struct RequestLog<'r> {
    head: &'r Head<'r>,
    id: &'r str,
    bucket: Cow<'r, str>,
    target: Described,
    /// The source of a copy.
    source: Described,
    turn_around: Duration,
    /// The results of a request that names several objects.
    objects: String,
    /// The entries of GetObjects, which are known only after the response.
    pub entries: Vec<EntryRecord>,
    /// The subjects of an IAM or STS request.
    about: String,
    /// S3's error code if it failed.
    error: String,
    /// Why the body of the response ended early.
    pub abort: Option<SendError>,
}

impl<'r> RequestLog<'r> {
    pub(crate) fn begin<O: Objects>(
        state: &ServerState<O>,
        settings: &Settings,
        head: &'r Head<'r>,
        id: &'r str,
        input: &mut Input,
    ) -> RequestLog<'r> {
        let bucket = settings.bucket(head);
        let may_want = state.logs.may_want(&state.objects, &bucket, state.runtime.now());
        input.wants_sender = settings.tables.limits.access_log != AccessLog::Off || may_want;
        RequestLog {
            head,
            id,
            bucket,
            target: Described::default(),
            source: Described::default(),
            turn_around: Duration::ZERO,
            objects: String::new(),
            entries: Vec::new(),
            about: String::new(),
            error: String::new(),
            abort: None,
        }
    }
    pub(crate) fn note_failure(&mut self, failure: &Failure) {
        failure.code.clone_into(&mut self.error);
        self.target.denied = failure.denied;
    }
    /// Records the fields that come from the reply, before it is sent. `passed` is the time since the request arrived.
    pub(crate) fn describe<R>(&mut self, reply: &Reply<R>, input: &Input, passed: Duration) {
        if !input.wants_sender {
            return;
        }
        if self.error.is_empty()
            && reply.status >= 400
            && let Content::Bytes(body) = &reply.content
        {
            self.error = error_code_in(body).to_owned();
        }
        self.turn_around = passed.saturating_sub(input.pace.waited);
        self.objects.clone_from(&reply.objects);
        self.about.clone_from(&reply.about);
        // The reply to a request that failed names no version.
        let in_query = || Query::parse(self.head.target.split_once('?')?.1).ok()?.take("versionId");
        self.target = Described {
            object_bytes: reply.object_bytes,
            version: reply.value("x-amz-version-id").map(str::to_owned).or_else(in_query),
            denied: self.target.denied,
        };
        let in_header = || input.sender.copy_source.as_ref()?.version.clone();
        self.source = Described {
            object_bytes: reply.source_bytes,
            version: reply.value("x-amz-copy-source-version-id").map(str::to_owned).or_else(in_header),
            denied: "",
        };
    }
    /// Writes the lines of a request that is over.
    pub(crate) fn end<O: Objects>(self, state: &ServerState<O>, settings: &Settings, sample: &Sample, input: &Input) {
        let sender = &input.sender;
        let bucket = sender.object.as_ref().map_or(&*self.bucket, |object| &object.bucket);
        let is_logged = access_log::is_logged(settings, sample, self.head);
        // Use the setting after the request, which may have enabled logging.
        let wants = |bucket: &str| {
            sample.kind != RequestKind::Live
                && self.error != "NoSuchBucket"
                && state.logs.may_want(&state.objects, bucket, state.runtime.now())
        };
        let is_of_bucket = wants(bucket);
        let source = sender
            .copy_source
            .as_ref()
            .filter(|source| sample.kind != RequestKind::Control && wants(&source.bucket));
        if !sample.is_slow && self.abort.is_none() && !is_logged && !is_of_bucket && source.is_none() {
            return;
        }
        let in_path = || settings.path(self.head).map(|path| object_of(&path)).unwrap_or_default();
        let request = SlowRequest {
            operation: sample.name().to_owned(),
            object: sender.object.as_ref().map_or_else(in_path, name_of),
            status: sample.status,
            error: self.error.clone(),
            body_bytes: sample.request_bytes + sample.response_bytes,
            client: input.client().address,
            times: sample.times,
            request_id: self.id.to_owned(),
        };
        let writer = Writer {
            state,
            settings,
            sample,
            input,
            known: &self,
        };
        let mut lines = vec![(Subject::Target, request.clone(), self.target.clone())];
        lines.extend(self.objects.lines().map(|object| deleted(object, bucket, &request)));
        lines.extend(self.entries.iter().map(|entry| read(entry, bucket, &request)));
        if is_logged {
            lines.iter().for_each(|line| writer.to_access_log(line));
        }
        if is_of_bucket {
            writer.to_bucket_log(bucket, &lines);
        }
        if let Some(source) = source {
            let object = name_of(source);
            writer.to_bucket_log(
                &source.bucket,
                &[(Subject::CopySource, SlowRequest { object, ..request.clone() }, self.source.clone())],
            );
        }
        if let Some(error) = &self.abort {
            let (request, cause, reason) = (request.clone(), cause_of(error), reason_of(error));
            state.control.note_aborted(AbortedResponse { request, cause, reason });
        }
        if sample.is_slow {
            state.control.note_slow(request);
        }
    }
}

/// The log fields for one object of a request.
type Line = (Subject, SlowRequest, Described);

fn name_of(object: &NamedObject) -> String {
    format!("{}/{}", object.bucket, object.key)
}

/// The line for one key of DeleteObjects, from what the control plane reported (`node/s3/objects/outcomes.ts`).
fn deleted(outcome: &str, bucket: &str, request: &SlowRequest) -> Line {
    let mut words = outcome.splitn(4, ' ');
    let [status, error, version, key] = [(); 4].map(|()| words.next().unwrap_or_default());
    let of_object = SlowRequest {
        object: format!("{bucket}/{}", unescape(key)),
        status: status.parse().unwrap_or(request.status),
        error: error.to_owned(),
        ..request.clone()
    };
    let described = Described {
        object_bytes: None,
        version: Some(version.to_owned()),
        denied: "",
    };
    (Subject::Deleted, of_object, described)
}

/// The line for one entry of GetObjects.
fn read(entry: &EntryRecord, bucket: &str, request: &SlowRequest) -> Line {
    let of_object = SlowRequest {
        object: format!("{bucket}/{}", String::from_utf8_lossy(&entry.key)),
        status: entry.status,
        error: entry.error.to_owned(),
        ..request.clone()
    };
    (Subject::Read, of_object, entry.described.clone())
}

/// Writes the lines of one request.
struct Writer<'r, O> {
    state: &'r ServerState<O>,
    settings: &'r Settings,
    sample: &'r Sample,
    input: &'r Input,
    known: &'r RequestLog<'r>,
}

impl<O: Objects> Writer<'_, O> {
    /// Bytes received and sent. Only the request's own line counts them.
    fn bytes(&self, subject: Subject) -> (u64, u64) {
        match subject {
            Subject::Target => (self.sample.request_bytes, self.sample.response_bytes),
            Subject::CopySource | Subject::Deleted | Subject::Read => (0, 0),
        }
    }
    fn to_access_log(&self, (subject, request, described): &Line) {
        let (known, sender) = (self.known, &self.input.sender);
        let (received_bytes, sent_bytes) = self.bytes(*subject);
        let line = AccessLine {
            request,
            who: &sender.who,
            session: &sender.session,
            access_key: &sender.access_key,
            method: known.head.method,
            version: described.version.as_deref().unwrap_or_default(),
            copy_source: &sender.copy_source.as_ref().map(name_of).unwrap_or_default(),
            denied: described.denied,
            about: &known.about,
            user_agent: known.head.header("user-agent").unwrap_or_default(),
            received_bytes,
            sent_bytes,
            wall_ms: self.state.runtime.wall_ms(),
        };
        access_log::write(self.state, &self.settings.tables, &line);
    }
    fn to_bucket_log(&self, bucket: &str, lines: &[Line]) {
        let Writer {
            state,
            settings,
            sample,
            input,
            known,
        } = self;
        let at_seconds = state.runtime.wall_ms().saturating_sub(sample.times.total.as_millis() as u64) / 1000;
        let records = lines.iter().map(|(subject, request, described)| Record {
            owner: &settings.tables.owner,
            kind: sample.kind,
            head: known.head,
            request,
            sender: &input.sender,
            is_visit: settings.website(known.head).is_some(),
            subject: *subject,
            reply: described,
            turn_around: known.turn_around,
            sent_bytes: self.bytes(*subject).1,
            at_seconds,
            cipher: input.cipher(),
        });
        let to = Place {
            collector: state.collector.clone(),
            tables: settings.tables.clone(),
        };
        let lines = records.map(|record| (at_seconds, record.line())).collect();
        state.logs.add(&state.runtime, &state.objects, bucket, lines, &to);
    }
}
