//! Detection of a missing or shortened log.
//!
//! A sole voter has no peer to notice the loss. The lost records may include membership changes, so
//! no node with a membership can rule out that it is one, and none starts on such a log.
//!
//! The evidence is in the file `identity`, so it does not share the fate of the log:
//!
//! | evidence | proves |
//! |---|---|
//! | the file exists | there was a log, because the first segment is durable before it |
//! | the token after which the newest epoch began | the log was durable up to there. Each start begins an epoch, and each exit an empty one |
//!
//! The log adds evidence of its newest segment: see `log/end.rs`.
//!
//! # Invariants
//!
//! - **Only durable tokens are evidence.** So no crash or full disk causes a rejection. They can
//!   only leave older evidence, which does not cover the records since the last start.
//! - **A rejection changes no file**, so it repeats at each start, until the files are put back or
//!   a forced recovery accepts the loss.

use transport::{NodeId, Token};

use super::storage_ids::StorageIds;
use super::{File, Files};
use crate::Error;

/// Checks the log against the evidence, and returns the loss that prevents a start, if any.
/// `newest` is the last token of the log, or `None` if it has no segment.
///
/// # Errors
///
/// The file `identity` cannot be read.
pub fn find_log_loss(
    files: &mut dyn Files,
    node: NodeId,
    newest: Option<Token>,
) -> Result<Option<Error>, Error> {
    let Some(newest) = newest else {
        let had_log = File::Identity.read(files)?.is_some();
        return Ok(had_log.then(|| Error::Missing { file: "the write-ahead log".into() }));
    };

    let Some(ids) = StorageIds::read_existing(node, files)? else { return Ok(None) };
    let durable = ids.epochs.durable();
    Ok((newest < durable).then_some(Error::Truncated { newest, durable }))
}

/// Deletes the evidence of records after `newest`, in a forced recovery. `epoch` is random.
pub(crate) fn accept_log_end(
    files: &mut dyn Files,
    node: NodeId,
    newest: Token,
    epoch: u64,
) -> Result<(), Error> {
    let Some(mut ids) = StorageIds::read_existing(node, files)? else { return Ok(()) };
    if newest < ids.epochs.durable() {
        ids.end_epoch(epoch, newest);
        ids.store_changes(files)?;
    }
    Ok(())
}
