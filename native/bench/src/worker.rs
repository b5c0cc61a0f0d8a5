//! The loop of one connection: chooses an operation and a key, sends the request, and checks the reply.

pub mod caller;
pub mod parts;
pub mod ranges;

use crate::client::Call;
use crate::content;
use crate::options::BenchOptions;
use crate::plan::KeyRecord;
use crate::worker::caller::{Caller, Shared};
use bytes::Bytes;
use openlake_codec::uri::encode_value;
use openlake_fabric::Offers;
use openlake_io::Runtime;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// One connection, and the keys that belong to it.
pub struct Worker {
    options: Arc<BenchOptions>,
    shared: Arc<Shared>,
    number: u64,
    keys: Vec<KeyRecord>,
    random_state: u64,
    pub caller: Caller,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Put,
    Get,
    Head,
    Delete,
    List,
}

impl Operation {
    fn name(self) -> &'static str {
        match self {
            Operation::Put => "put",
            Operation::Get => "get",
            Operation::Head => "head",
            Operation::Delete => "delete",
            Operation::List => "list",
        }
    }
}

impl Worker {
    /// Worker `number` of `options.concurrency`. `offers`: of its thread, if objects are transferred by RDMA.
    pub fn new(runtime: &Runtime, options: &Arc<BenchOptions>, shared: &Arc<Shared>, number: u64, offers: Option<Rc<Offers>>) -> Worker {
        let concurrency = u64::from(options.concurrency.max(1));
        let owned = options.objects.saturating_sub(number).div_ceil(concurrency).max(1);
        Worker {
            options: options.clone(),
            shared: shared.clone(),
            number,
            keys: vec![
                if options.prepared {
                    KeyRecord::first()
                } else {
                    KeyRecord::absent()
                };
                owned as usize
            ],
            random_state: content::mix(options.seed ^ content::mix(number)),
            caller: Caller::new(runtime, options, shared, number, offers),
        }
    }
    fn random(&mut self, below: u64) -> u64 {
        self.random_state = content::mix(self.random_state);
        self.random_state % below.max(1)
    }
    fn key_number(&self, index: usize) -> u64 {
        index as u64 * u64::from(self.options.concurrency.max(1)) + self.number
    }
    fn path(&self, index: usize) -> String {
        format!("/{}/{}", self.options.bucket, self.key(index))
    }
    fn key(&self, index: usize) -> String {
        let (prefix, number) = (&self.options.prefix, self.key_number(index));
        match self.options.keys_per_folder {
            0 => format!("{prefix}{number:010}"),
            keys => format!("{prefix}{:010}/{:06}", number / keys, number % keys),
        }
    }

    /// Writes version 1 of all its keys.
    pub async fn prepare(&mut self) {
        for index in 0..self.keys.len() {
            if !self.shared.stop.load(Ordering::Relaxed) {
                self.put(index, "prepare").await;
            }
        }
    }
    /// Runs operations until the count or the duration is reached.
    pub async fn measure(&mut self) {
        let count = self.options.count.unwrap_or(u64::MAX);
        while !self.shared.stop.load(Ordering::Relaxed) && self.shared.begun.fetch_add(1, Ordering::Relaxed) < count {
            let index = self.random(self.keys.len() as u64) as usize;
            match self.choose() {
                Operation::Put => self.put(index, "put").await,
                Operation::Delete => self.delete(index, "delete").await,
                Operation::List => self.list(index).await,
                operation => self.read(index, operation, operation.name()).await,
            }
        }
    }
    /// Reads and checks all its keys.
    pub async fn check_all(&mut self) {
        for index in 0..self.keys.len() {
            self.read(index, Operation::Get, "check").await;
        }
    }
    /// Deletes all its keys.
    pub async fn clean_up(&mut self) {
        for index in 0..self.keys.len() {
            self.delete(index, "clean-up").await;
        }
    }

    fn choose(&mut self) -> Operation {
        let mix = self.options.mix.clone();
        let weights = [
            (Operation::Put, mix.put),
            (Operation::Get, mix.get),
            (Operation::Head, mix.head),
            (Operation::Delete, mix.delete),
            (Operation::List, mix.list),
        ];
        let mut draw = self.random(weights.iter().map(|(_, weight)| u64::from(*weight)).sum());
        for (operation, weight) in weights {
            if draw < u64::from(weight) {
                return operation;
            }
            draw -= u64::from(weight);
        }
        Operation::Get
    }

    async fn put(&mut self, index: usize, name: &'static str) {
        let (seed, number, size) = (self.options.seed, self.key_number(index), self.options.size_bytes);
        self.keys[index].sent += 1;
        let version = self.keys[index].sent;
        let body = Bytes::from(content::body(seed, number, version, size));
        let path = self.path(index);
        let call = Call {
            body,
            payload: self.options.payload,
            object_bytes: size as usize,
            ..Call::new("PUT", &path, "")
        };
        let outcome = self.caller.call(name, call).await;
        if outcome.doubtful {
            self.keys[index].doubt(version);
        }
        match outcome.reply {
            Ok(reply) if reply.declined => self.keys[index].acknowledge(0),
            Ok(reply) if reply.status == 200 => self.keys[index].acknowledge(version),
            Ok(reply) if reply.status < 500 => self.caller.violation(format!("PUT {path}: status {}", reply.status)),
            _ => {}
        }
    }

    async fn delete(&mut self, index: usize, name: &'static str) {
        let path = self.path(index);
        let outcome = self.caller.call(name, Call::new("DELETE", &path, "")).await;
        if outcome.doubtful {
            self.keys[index].doubt(0);
        }
        match outcome.reply {
            Ok(reply) if reply.status == 204 => self.keys[index].acknowledge(0),
            Ok(reply) if reply.status < 500 => self.caller.violation(format!("DELETE {path}: status {}", reply.status)),
            _ => {}
        }
    }

    async fn read(&mut self, index: usize, operation: Operation, name: &'static str) {
        let path = self.path(index);
        let method = if operation == Operation::Head { "HEAD" } else { "GET" };
        let call = Call {
            object_bytes: if operation == Operation::Head {
                0
            } else {
                self.options.size_bytes as usize
            },
            ..Call::new(method, &path, "")
        };
        let Ok(reply) = self.caller.call(name, call).await.reply else {
            return;
        };
        match reply.status {
            200 if operation == Operation::Get && self.options.verify => self.verify(index, &reply.body),
            200 if self.options.verify && !(1..=self.keys[index].sent).any(|version| self.keys[index].allows(version)) => {
                self.caller
                    .violation(format!("{method} {path}: present, expected {}", self.keys[index].expectation()));
            }
            200 => {}
            404 if self.keys[index].allows(0) => {}
            404 => self
                .caller
                .violation(format!("{method} {path}: absent, expected {}", self.keys[index].expectation())),
            status if status >= 500 => {}
            status => self.caller.violation(format!("{method} {path}: status {status}")),
        }
    }

    fn verify(&mut self, index: usize, body: &[u8]) {
        let (seed, number, size) = (self.options.seed, self.key_number(index), self.options.size_bytes);
        let key = &self.keys[index];
        match content::verify(seed, number, body, size, 1..=key.sent) {
            Ok(version) if size < 16 || key.allows(version) => {}
            Ok(version) => {
                let text = format!("GET key {number}: received version {version}, expected {}", key.expectation());
                self.caller.violation(text);
            }
            Err(text) => self.caller.violation(format!("GET {text}")),
        }
    }

    async fn list(&mut self, index: usize) {
        let start = self.key(index);
        let delimiter = if self.options.keys_per_folder > 0 { "delimiter=%2F&" } else { "" };
        let query = format!(
            "{delimiter}list-type=2&max-keys=1000&prefix={}&start-after={}",
            encode_value(&self.options.prefix),
            encode_value(&start)
        );
        let path = format!("/{}", self.options.bucket);
        let outcome = self.caller.call("list", Call::new("GET", &path, &query)).await;
        if let Ok(reply) = outcome.reply
            && reply.status != 200
            && reply.status < 500
        {
            self.caller.violation(format!("list {path}?{query}: status {}", reply.status));
        }
        // A list after a key that certainly exists must contain it.
        if self.options.verify && self.keys[index].is_present() {
            let query = format!("list-type=2&max-keys=1&prefix={}", encode_value(&start));
            let outcome = self.caller.call("list", Call::new("GET", &path, &query)).await;
            if let Ok(reply) = outcome.reply
                && reply.status == 200
                && !String::from_utf8_lossy(&reply.body).contains(&start)
            {
                self.caller.violation(format!("list {path}?{query}: does not contain {start}"));
            }
        }
    }
}
