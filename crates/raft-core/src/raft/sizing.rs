//! Encoded sizes of commands, for environments that can measure records.
//!
//! Raft bounds messages and records by [`Command::weight_bytes`](crate::Command::weight_bytes). An
//! underestimate would produce frames that are too large to store or send. So each command is
//! measured before it enters the log, each batch once on every node, and a slice of a batch before
//! it is sent. The first check also rejects a command that cannot be decoded.

use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

use transport::{Context, Limits};

use crate::config::OVERHEAD_BYTES;
use crate::{Batch, Command, Index, Raft, Record, Refusal};

/// Measures records. It belongs to the environment, so `Eq` and `Hash` ignore it.
pub(super) struct Sizer<T>(Option<Limits<Record<T>>>);

impl<T> Sizer<T> {
    pub(super) const NONE: Self = Self(None);

    pub(super) const fn new(limits: Limits<Record<T>>) -> Self {
        Self(Some(limits))
    }

    /// Whether the environment can measure records.
    pub(super) const fn is_known(&self) -> bool {
        self.0.is_some()
    }
}

impl<T: Command> Sizer<T> {
    /// Returns the command with its weight (size in bytes), or with the reason why it cannot be
    /// stored. Returns `None` if the environment kept a clone, which a correct environment never
    /// does.
    pub(super) fn weigh_command(
        self,
        command: T,
        cx: &Context<'_, Raft<T>>,
    ) -> Option<(T, Result<usize, Refusal>)> {
        Batch::inspect(command, |batch| {
            self.verify(&batch, cx)?;
            Ok(self.weigh(batch).weight_bytes())
        })
    }

    /// Returns the commands of a snapshot, with a rejection if one cannot be decoded or exceeds the
    /// frame size.
    pub(super) fn weigh_all(
        self,
        commands: Vec<T>,
        cx: &Context<'_, Raft<T>>,
    ) -> (Vec<T>, Option<Refusal>) {
        if !self.is_known() {
            return (commands, None);
        }

        // The loop continues after a failure, because a rejected request is returned whole.
        let mut largest = 0;
        let mut undecodable = None;
        let commands = commands.into_iter().filter_map(|command| {
            let (command, weight) = self.weigh_command(command, cx)?;
            match weight {
                Ok(bytes) => largest = largest.max(bytes),
                Err(refusal) => undecodable = Some(refusal),
            }
            Some(command)
        });
        let commands = commands.collect();

        (commands, undecodable.or(self.check_size(largest).err()))
    }

    /// Checks that a chunk from [`split`](Self::split) fits into a frame, and can be decoded.
    pub(super) fn check(self, chunk: &Batch<T>, cx: &Context<'_, Raft<T>>) -> Result<(), Refusal> {
        self.verify(chunk, cx)?;
        // A longer chunk was cut to the size of a message.
        if chunk.len() == 1 { self.check_size(chunk.weight_bytes()) } else { Ok(()) }
    }

    #[inline(always)]
    fn verify(self, batch: &Batch<T>, cx: &Context<'_, Raft<T>>) -> Result<(), Refusal> {
        if let Some(limits) = self.0.filter(|_| T::VERIFY_ENCODING) {
            cx.verify(&limits, Record::Append(batch.clone())).map_err(Refusal::Undecodable)?;
        }
        Ok(())
    }

    /// Checks that a command with this weight fits into a frame.
    fn check_size(self, bytes: usize) -> Result<(), Refusal> {
        let frame_bytes = self.0.map_or(usize::MAX, |limits| limits.bytes_max());
        let bytes_max = frame_bytes.saturating_sub(OVERHEAD_BYTES);
        if bytes > bytes_max { Err(Refusal::TooLarge { bytes, bytes_max }) } else { Ok(()) }
    }

    /// Corrects the weight of a batch whose commands underestimate it.
    #[inline(always)]
    pub(super) fn weigh(self, batch: Batch<T>) -> Batch<T> {
        if self.is_known() { self.measure(batch) } else { batch }
    }

    fn measure(self, batch: Batch<T>) -> Batch<T> {
        let Some(limits) = self.0.filter(|_| !batch.is_blank()) else {
            return batch;
        };
        match limits.measure(&Record::Append(batch.clone())) {
            Some(bytes) => batch.with_message_bytes(bytes),
            None => batch,
        }
    }

    /// Passes the batch to `take`, split as needed if its measured size exceeds `bytes_max`.
    pub(super) fn split(self, batch: Batch<T>, bytes_max: usize, take: &mut dyn FnMut(Batch<T>)) {
        if self.0.is_none() {
            return take(batch);
        }
        let batch = self.weigh(batch);
        if batch.len() == 1 || batch.message_bytes() <= bytes_max {
            return take(batch);
        }

        // Only the total is measured, not each command, so the batch is halved until it fits.
        let middle = batch.first().plus(batch.len() as u64 / 2);
        let halves = [batch.slice(Index(0), middle.previous()), batch.slice(middle, batch.last())];
        halves.into_iter().flatten().for_each(|half| self.split(half, bytes_max, take));
    }
}

impl<T> Clone for Sizer<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Sizer<T> {}

impl<T> fmt::Debug for Sizer<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Scale").field(&self.0).finish()
    }
}

impl<T> PartialEq for Sizer<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Sizer<T> {}

impl<T> Hash for Sizer<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
