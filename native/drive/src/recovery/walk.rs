//! Walks over all rows, while nothing changes them.

use crate::index::{MergeCursor, RunError, decode_key, decode_row};
use crate::parts::Parts;
use crate::protocol::Key;
use crate::versions::Row;
use std::rc::Rc;

/// Reads of the runs.
const READ_BYTES: usize = 256 << 10;
/// Rows in memory looked at in one step.
const STEP_ROWS: usize = 64;

/// Shows every row, whether in memory or not, in no particular order; an error explains what cannot be read. No row may change meanwhile.
pub(crate) async fn walk_rows(parts: &Rc<Parts>, mut visit: impl FnMut(&Key, &Row)) -> Result<(), String> {
    walk_resident_rows(parts, &mut visit).await?;
    let in_words = |error: RunError| error.to_string();
    let runs = parts.index.borrow().runs();
    let mut cursor = MergeCursor::seek(&runs, &parts.io, &[], READ_BYTES).await.map_err(in_words)?;
    while let Some(bytes) = cursor.key() {
        let value = cursor.value();
        if let Some(key) = decode_key(bytes).filter(|_| !value.is_empty())
            && !parts.index.borrow().holds(&key)
        {
            let row = decode_row(&key, &value, parts.volume.extents()).flatten();
            let row = row.ok_or_else(|| format!("the index row of '{}' is malformed", key.name.escape_ascii()))?;
            visit(&key, &row);
        }
        cursor.advance(&parts.io).await.map_err(in_words)?;
        parts.rebuild_step().await?;
    }
    Ok(())
}

/// The same of the rows in memory, in order.
pub(crate) async fn walk_resident_rows(parts: &Rc<Parts>, mut visit: impl FnMut(&Key, &Row)) -> Result<(), String> {
    let mut last: Option<Key> = None;
    loop {
        {
            let index = parts.index.borrow();
            let mut seen = None;
            for (key, row) in index.rows_behind(last.as_ref()).take(STEP_ROWS) {
                visit(key, row);
                seen = Some(key.clone());
            }
            last = seen;
        }
        if last.is_none() {
            return Ok(());
        }
        parts.rebuild_step().await?;
    }
}
