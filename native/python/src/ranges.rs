//! Borrows the buffers of ranges from many objects, which the client reads in batches.

use crate::memory::{Memory, disjoint_groups};
use crate::operation::run;
use crate::tuples::{Version, info_of};
use openlake_client::{Client, ObjectRanges};
use pyo3::prelude::*;

/// A URL, the required version, and offsets with their buffers.
pub(crate) type Object<'py> = (String, Option<Version>, Vec<(u64, Bound<'py, PyAny>)>);

/// For each object, whether its ranges were filled.
pub(crate) fn gather(client: &Client, watch: Bound<'_, PyAny>, objects: Vec<Object<'_>>) -> PyResult<Vec<bool>> {
    let (mut sources, mut targets) = (Vec::with_capacity(objects.len()), Vec::new());
    for (index, (url, version, ranges)) in objects.into_iter().enumerate() {
        sources.push((url, version));
        for (offset, buffer) in ranges {
            targets.push(((index, offset), Memory::borrow(buffer, true)?));
        }
    }
    let mut groups = disjoint_groups(targets);
    let [group] = groups.as_mut_slice() else {
        return Ok(vec![false; sources.len()]);
    };
    let objects = sources.iter_mut().map(|(url, version)| ObjectRanges {
        url,
        version: version.take().map(info_of),
        ranges: Vec::new(),
    });
    let mut objects: Vec<ObjectRanges<'_>> = objects.collect();
    for ((index, offset), memory) in group {
        // SAFETY: it was borrowed for writing, and the members of the only group do not overlap.
        objects[*index].ranges.push((*offset, unsafe { memory.as_target() }));
    }
    run(watch.py(), watch.as_unbound(), 0, |call| client.gather(call, &mut objects))
}
