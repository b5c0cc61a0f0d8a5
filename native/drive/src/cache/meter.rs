//! A sum of bytes whose terms subtract themselves when they are dropped, also by a canceled request.

use std::cell::Cell;
use std::rc::Rc;

#[derive(Default)]
pub(super) struct Meter(Rc<Cell<u64>>);

/// One term of a [`Meter`].
pub(super) struct Charge {
    total: Rc<Cell<u64>>,
    bytes: u64,
}

impl Meter {
    pub fn bytes(&self) -> u64 {
        self.0.get()
    }
    pub fn charge(&self, bytes: u64) -> Charge {
        let total = self.0.clone();
        let mut charge = Charge { total, bytes: 0 };
        charge.add(bytes);
        charge
    }
}

impl Charge {
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
    pub fn add(&mut self, bytes: u64) {
        self.bytes += bytes;
        self.total.set(self.total.get() + bytes);
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.total.set(self.total.get() - self.bytes);
    }
}
