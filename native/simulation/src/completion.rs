//! Completions of uploads as one write each: however often any client repeats an unfinished CompleteMultipartUpload, the object is written
//! at most once, between the first call and the first reply that confirms it.
//!
//! The pool outlives the clients: when a client dies in the middle, others complete what it began, from other nodes, at the same time as
//! each other and as all other writes.

use crate::history::Ticket;
use crate::linearizability::{Value, When};
use crate::value::Upload;
use openlake_object::{BucketView, CompletePart};
use std::cell::{Cell, RefCell};
use std::rc::Rc;

/// A completion that has begun and has no conclusive reply yet.
pub struct Completion {
    pub bucket: BucketView,
    pub key: usize,
    pub when: When,
    pub upload: [u8; 16],
    pub part: CompletePart,
    /// What the part holds, and how it is sent.
    pub sent: (Value, Upload),
    /// Taken by the first conclusive reply.
    pub(crate) ticket: RefCell<Option<Ticket>>,
    pub(crate) done: Cell<bool>,
    pub(crate) calls: Cell<usize>,
    pub(crate) ended: Cell<usize>,
    /// A client called Abort.
    pub(crate) abort_begun: Cell<bool>,
    /// Abort was answered with success.
    pub(crate) aborted: Cell<bool>,
}

/// Completions that anyone may repeat.
#[derive(Default)]
pub struct Completions(RefCell<Vec<Rc<Completion>>>);

impl Completions {
    /// A completion that is about to be called for the first time.
    pub fn begin(&self, completion: Completion) -> Rc<Completion> {
        let completion = Rc::new(completion);
        self.0.borrow_mut().push(completion.clone());
        completion
    }
    /// One of them, chosen by a random number.
    pub fn any(&self, number: u64) -> Option<Rc<Completion>> {
        let all = self.0.borrow();
        all.get(number.checked_rem(all.len() as u64)? as usize).cloned()
    }
    pub(crate) fn remove(&self, completion: &Rc<Completion>) {
        self.0.borrow_mut().retain(|other| !Rc::ptr_eq(other, completion));
    }
}

impl Completion {
    /// Of `upload`, as the write that `ticket` represents.
    pub fn new(
        (bucket, key, when): (BucketView, usize, When),
        upload: [u8; 16],
        (part, sent): (CompletePart, (Value, Upload)),
        ticket: Ticket,
    ) -> Completion {
        Completion {
            bucket,
            key,
            when,
            upload,
            part,
            sent,
            ticket: RefCell::new(Some(ticket)),
            done: Cell::default(),
            calls: Cell::new(0),
            ended: Cell::new(0),
            abort_begun: Cell::default(),
            aborted: Cell::default(),
        }
    }
    /// Whether a reply confirmed that it took effect.
    pub fn is_done(&self) -> bool {
        self.done.get()
    }
    /// Whether it is still open what became of it.
    pub fn is_open(&self) -> bool {
        self.ticket.borrow().is_some()
    }
}
