//! Receipts of blocking pops, from cluster version 5 on. A receipt allows a node to put back
//! elements that never reached its client.
//!
//! | event | effect |
//! |---|---|
//! | a blocking pop takes elements | a receipt is issued, which records the key's deadline |
//! | a push, a pop or `ZADD` on the key | none |
//! | any other write on the key, even if it is absent; `FLUSHALL` | the receipt is void |
//! | [`VALID_MS`] elapses, or [`RECEIPTS_MAX`] further pops occur | the receipt is void |
//! | `RETURN node client LPUSH key element…`, or with `RPUSH` or `ZADD` | consumes the receipt and restores the elements, ignoring the memory limit |
//!
//! `RETURN` therefore never recreates a deleted or expired key, and never changes a score. Receipts
//! are replicated state: a snapshot has one `RECEIPT` call for each.

use std::collections::{BTreeMap, BTreeSet};

use super::keyspace::Keyspace;
use super::waits::{self, Client, unsigned};
use super::{Args, NOT_LOGGED, hash};
use crate::{Calls, CallsBuilder, CommandSpec, Replies, find_command};

/// How long a receipt is valid: long enough for a slow command to block first the leader and then a
/// follower.
pub const VALID_MS: u64 = 30_000;

/// The maximum number of receipts that the machine keeps.
pub const RECEIPTS_MAX: usize = 1_024;

/// The commands that get receipts. Other blocking commands leave their elements in a list, or
/// pending in a consumer group.
const POPS: &[&str] = &["BLMPOP", "BLPOP", "BRPOP", "BZMPOP", "BZPOPMAX", "BZPOPMIN"];

/// Other writes that keep receipts valid, because `RETURN` cannot undo their effect.
const COMPATIBLE: &[&str] = &[
    "BLMOVE",
    "BRPOPLPUSH",
    "LMOVE",
    "LMPOP",
    "LPOP",
    "LPUSH",
    "LPUSHX",
    "RPOP",
    "RPOPLPUSH",
    "RPUSH",
    "RPUSHX",
    "ZADD",
    "ZMPOP",
    "ZPOPMAX",
    "ZPOPMIN",
];

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Receipts {
    /// The receipts, keyed by the log index of the pop.
    all: BTreeMap<u64, Receipt>,
    /// An index of `(key hash, log index)`. A hash collision only voids an extra receipt.
    by_key: BTreeSet<(u64, u64)>,
    /// The hashes of the keys whose receipts the current top-level command voids, unless it is
    /// rolled back. `None` means all keys.
    pub(super) voided: Vec<Option<u64>>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Receipt {
    client: Client,
    key_hash: u64,
    time_ms: u64,
    deadline: Option<u64>,
}

impl Receipts {
    fn insert(&mut self, entry: u64, receipt: Receipt) {
        self.remove(entry);
        self.by_key.insert((receipt.key_hash, entry));
        self.all.insert(entry, receipt);
    }

    fn remove(&mut self, entry: u64) -> Option<Receipt> {
        let receipt = self.all.remove(&entry)?;
        self.by_key.remove(&(receipt.key_hash, entry));
        Some(receipt)
    }

    fn entries_of(&self, key_hash: u64) -> impl DoubleEndedIterator<Item = u64> {
        self.by_key.range((key_hash, 0)..=(key_hash, u64::MAX)).map(|&(_, entry)| entry)
    }

    /// The calls for a snapshot, if there are any receipts.
    pub(super) fn calls(&self) -> Option<Calls> {
        let mut builder = CallsBuilder::default();
        for (&entry, &Receipt { client, key_hash, time_ms, deadline }) in &self.all {
            let numbers =
                [entry, client.0, client.1, key_hash, time_ms].into_iter().chain(deadline);
            let args: Vec<String> = ["RECEIPT".to_owned()]
                .into_iter()
                .chain(numbers.map(|it| it.to_string()))
                .collect();
            builder.push(args.iter().map(String::as_bytes));
        }
        (!builder.is_empty()).then(|| builder.finish(2))
    }

    /// Loads the arguments of a `RECEIPT` call.
    pub(super) fn load(&mut self, args: Args<'_>) {
        let numbers: Vec<u64> = args.iter().map_while(|word| unsigned(word)).collect();
        if let [entry, node, client, key_hash, time_ms, ref deadline @ ..] = numbers[..] {
            let deadline = deadline.first().copied();
            self.insert(entry, Receipt { client: (node, client), key_hash, time_ms, deadline });
        }
    }
}

impl Keyspace {
    /// The receipt for a command that is about to pop from this key.
    pub(super) fn draft_receipt(&self, client: Client, name: &[u8], key: &[u8]) -> Option<Receipt> {
        let is_pop = find_command(name).is_some_and(|spec| POPS.contains(&spec.name));
        let deadline = self.deadline(key).filter(|_| is_pop && self.version().has_receipts())?;
        Some(Receipt { client, key_hash: hash(key), time_ms: self.now_ms(), deadline })
    }

    pub(super) fn keep_receipt(&mut self, receipt: Receipt) {
        self.receipts.insert(self.entry(), receipt);
    }

    /// Records the receipts that a write voids.
    pub(super) fn void_receipts(&mut self, spec: &CommandSpec, call: Args<'_>) {
        if self.receipts.all.is_empty()
            || POPS.contains(&spec.name)
            || COMPATIBLE.contains(&spec.name)
        {
            return;
        }
        if matches!(spec.name, "FLUSHALL" | "FLUSHDB") {
            return self.receipts.voided.push(None);
        }
        for index in spec.keys_of(call) {
            let key_hash = hash(call[index]);
            if self.receipts.entries_of(key_hash).next().is_some() {
                self.receipts.voided.push(Some(key_hash));
            }
        }
    }

    /// Drops the receipts that are void after a top-level command.
    pub(super) fn settle_receipts(&mut self) {
        let now_ms = self.now_ms();
        let receipts = &mut self.receipts;
        while let Some(voided) = receipts.voided.pop() {
            let entries: Vec<u64> = match voided {
                Some(key_hash) => receipts.entries_of(key_hash).collect(),
                None => receipts.all.keys().copied().collect(),
            };
            for entry in entries {
                receipts.remove(entry);
            }
        }
        while let Some((&entry, oldest)) = receipts.all.first_key_value()
            && (receipts.all.len() > RECEIPTS_MAX || oldest.time_ms + VALID_MS <= now_ms)
        {
            receipts.remove(entry);
        }
    }

    /// Executes `RETURN`. Replies with 1 if the receipt was valid, and 0 otherwise.
    pub(super) fn return_elements(&mut self, request: Args<'_>, out: &mut Replies<'_>) {
        let (Some(client), [_, _, _, name, key, elements @ ..]) = (waits::client(request), request)
        else {
            return out.error(NOT_LOGGED);
        };
        let is_own = |entry: &u64| self.receipts.all[entry].client == client;
        let entry = self.receipts.entries_of(hash(key)).rfind(is_own);
        let receipt = entry.and_then(|entry| self.receipts.remove(entry));
        let is_valid = |receipt: &Receipt| {
            let end_ms = receipt.deadline.map_or(u64::MAX, |deadline| self.expiry_ms(deadline));
            self.now_ms() < end_ms.min(receipt.time_ms + VALID_MS)
                && matches!(*name, b"LPUSH" | b"RPUSH" | b"ZADD")
        };
        let Some(receipt) = receipt.filter(is_valid) else {
            return out.integer(0);
        };

        let was_absent = self.get(key).is_none();
        let mut call = vec![*name, *key];
        call.extend((*name == b"ZADD").then_some(&b"NX"[..]));
        call.extend(elements);
        super::call(self, &mut call, &mut Replies::new(&mut Vec::new(), 2));
        if was_absent && receipt.deadline.is_some() {
            self.set_deadline(key, receipt.deadline);
        }
        out.integer(1);
    }
}
