//! What logs tell of a request: the node's own log if it was slow, the access log, and the log that its bucket asks for.

use crate::AccessLog;
use crate::control::error_code_in;
use crate::errors::Failure;
use crate::logs::access_line::AccessLine;
use crate::logs::known_logs::Place;
use crate::logs::record::{Described, Record};
use crate::message::head::Head;
use crate::message::reply::{Content, Reply};
use crate::metrics::counters::Sample;
use crate::metrics::kind::RequestKind;
use crate::metrics::slow::{SlowRequest, object_of};
use crate::objects::Objects;
use crate::server::access_log;
use crate::state::ServerState;
use crate::state::settings::Settings;
use crate::transport::input::Input;
use openlake_policy::unescaped;
use std::borrow::Cow;
use std::time::Duration;

/// What is gathered while a request is answered.
pub(crate) struct RequestLog<'r> {
    head: &'r Head<'r>,
    id: &'r str,
    bucket: Cow<'r, str>,
    described: Described,
    /// Of a request that names several.
    objects: String,
    /// Of a request of IAM or STS.
    about: String,
    /// S3's error code, if it failed, and the right that its client lacked.
    error: String,
    denied: &'static str,
}

impl<'r> RequestLog<'r> {
    pub(crate) fn begin<O: Objects>(
        state: &ServerState<O>,
        settings: &Settings,
        (head, id): (&'r Head<'r>, &'r str),
        input: &mut Input,
    ) -> RequestLog<'r> {
        let bucket = settings.bucket(head);
        let may_want = state.logs.may_want(&state.objects, &bucket, state.runtime.now());
        input.wants_sender = settings.tables.limits.access_log != AccessLog::Off || may_want;
        RequestLog {
            head,
            id,
            bucket,
            described: Described::default(),
            objects: String::new(),
            about: String::new(),
            error: String::new(),
            denied: "",
        }
    }
    pub(crate) fn note_failure(&mut self, failure: &Failure) {
        failure.code.clone_into(&mut self.error);
        self.denied = failure.denied;
    }
    /// Notes what only the reply tells, before it is sent. `passed`: since the request came.
    pub(crate) fn describe<R>(&mut self, reply: &Reply<R>, kind: RequestKind, input: &Input, passed: Duration) {
        if !input.wants_sender {
            return;
        }
        if self.error.is_empty()
            && reply.status >= 400
            && let Content::Bytes(body) = &reply.content
        {
            self.error = error_code_in(body).to_owned();
        }
        let turn_around = passed.saturating_sub(input.pace.waited);
        self.objects.clone_from(&reply.objects);
        self.about.clone_from(&reply.about);
        self.described = Described::new(reply, kind, input.body_bytes, turn_around);
    }
    /// Writes the lines of a request that is over.
    pub(crate) fn end<O: Objects>(mut self, state: &ServerState<O>, settings: &Settings, sample: &Sample, input: &Input) {
        let tables = &settings.tables;
        let is_logged = access_log::is_logged(settings, sample, self.head);
        // As it is after the request, which may have turned the log on.
        let is_of_bucket = sample.kind != RequestKind::Live
            && self.error != "NoSuchBucket"
            && state.logs.may_want(&state.objects, &self.bucket, state.runtime.now());
        if !sample.is_slow && !is_logged && !is_of_bucket {
            return;
        }
        let request = SlowRequest {
            operation: sample.name().to_owned(),
            object: settings.path(self.head).map(|path| object_of(&path)).unwrap_or_default(),
            status: sample.status,
            error: std::mem::take(&mut self.error),
            body_bytes: sample.request_bytes + sample.response_bytes,
            client: input.client().address,
            times: sample.times,
            request_id: self.id.to_owned(),
        };
        let to_write = Lines {
            state,
            settings,
            sample,
            input,
            is_logged,
            is_of_bucket,
        };
        let mut of_bucket = Vec::from_iter(to_write.add(&self, &request, false));
        for object in self.objects.lines() {
            let mut words = object.splitn(3, ' ');
            let (status, error, key) = (words.next(), words.next(), words.next());
            let of_object = SlowRequest {
                object: format!("{}/{}", self.bucket, key.map(unescaped).unwrap_or_default()),
                status: status.and_then(|status| status.parse().ok()).unwrap_or(sample.status),
                error: error.unwrap_or_default().to_owned(),
                ..request.clone()
            };
            of_bucket.extend(to_write.add(&self, &of_object, true));
        }
        if !of_bucket.is_empty() {
            let to = Place {
                collector: state.collector.clone(),
                tables: tables.clone(),
            };
            state.logs.add((&state.runtime, &state.objects), &self.bucket, of_bucket, &to);
        }
        if sample.is_slow {
            state.control.note_slow(request);
        }
    }
}

/// Where the lines of a request go.
struct Lines<'r, O> {
    state: &'r ServerState<O>,
    settings: &'r Settings,
    sample: &'r Sample,
    input: &'r Input,
    is_logged: bool,
    is_of_bucket: bool,
}

impl<O> Lines<'_, O> {
    /// Adds a line about the request itself to the access log, or about one object of several that it deletes (`is_of_batch`). Returns the one
    /// for the bucket's log.
    fn add(&self, known: &RequestLog<'_>, request: &SlowRequest, is_of_batch: bool) -> Option<(u64, String)> {
        let Lines { state, sample, input, .. } = self;
        let tables = &self.settings.tables;
        let wall_ms = state.runtime.wall_ms();
        let (received_bytes, sent_bytes) = if is_of_batch {
            (0, 0)
        } else {
            (sample.request_bytes, sample.response_bytes)
        };
        if self.is_logged {
            let line = AccessLine {
                request,
                who: &input.sender.who,
                session: &input.sender.session,
                access_key: &input.sender.access_key,
                method: known.head.method,
                denied: known.denied,
                about: &known.about,
                user_agent: known.head.header("user-agent").unwrap_or_default(),
                received_bytes,
                sent_bytes,
                wall_ms,
            };
            access_log::write(state, tables, &line);
        }
        if !self.is_of_bucket {
            return None;
        }
        let at_seconds = wall_ms.saturating_sub(sample.times.total.as_millis() as u64) / 1000;
        let record = Record {
            owner: &tables.owner,
            kind: sample.kind,
            head: known.head,
            request,
            sender: &input.sender,
            is_visit: self.settings.website(known.head).is_some(),
            is_of_batch,
            reply: &known.described,
            sent_bytes,
            at_seconds,
            cipher: input.cipher(),
        };
        Some((at_seconds, record.line()))
    }
}
