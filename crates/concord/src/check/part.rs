//! Key sharding: selects the operations of one shard while the file is read.
//!
//! A key is hashed by its JSON text, so every machine assigns it to the same shard.

use std::fmt::Write as _;
use std::path::Path;

use clap::ValueEnum;
use consistency::{
    Consistency, Error, Event, Format, Function, KeyPlace, Recorded, RecordedReader, Value,
};
use flate2::Crc;

use super::choices::Keys;
use super::models::ModelName;
use super::options::{Options, Property};
use crate::exit::BadInput;
use crate::share::Share;

/// A part of a file: the operations of some keys.
pub(super) struct Part {
    pub(super) share: Share,
    model: ModelName,
    keys: Keys,
    /// Whether the first element of a value is treated as the key. The first invocation decides.
    is_keyed: Option<bool>,
    place: KeyPlace,
    seen: Seen,
    /// The text of a key.
    text: String,
}

/// The facts about the whole file.
#[derive(Default)]
struct Seen {
    operations: usize,
    has_drains: bool,
    crc: Crc,
    bytes: u64,
    format: Option<Format>,
}

/// The part that `--shard` asks for, of this number of files.
///
/// # Errors
///
/// The keys cannot be checked one by one.
pub(super) fn of(options: &Options, files: usize) -> Result<Option<Part>, BadInput> {
    let Some(share) = options.shard else {
        return Ok(None);
    };
    let refuse = |why: &str| Err(BadInput::at("--shard", why));
    if files != 1 {
        return refuse("takes one file, since each has shards of its own");
    }
    match options.consistency {
        None | Some(Property::One(Consistency::Linearizable)) => {}
        Some(property) => {
            let name = property.name();
            return refuse(&format!(
                "{name} orders the operations of different keys, so it needs the whole history; only linearizable can be \
                 checked key by key"
            ));
        }
    }
    let Some(model) = options.model else {
        return refuse(&format!("needs --model, the object of each key; {TRANSACTIONS}"));
    };
    match model {
        ModelName::ListAppend => refuse(TRANSACTIONS),
        ModelName::Bank => refuse("a bank is one object, since a read shows all accounts"),
        ModelName::MultiRegister => {
            refuse("a multi-register is one object, since a txn takes several keys at one moment")
        }
        ModelName::SetFull => refuse("set-full measures the delays of all elements together"),
        _ if model.workload().is_some() => refuse("the rules of a workload need the whole history"),
        _ => Ok(Some(Part {
            share,
            model,
            keys: options.keys,
            is_keyed: None,
            place: KeyPlace::Unclear,
            seen: Seen::default(),
            text: String::new(),
        })),
    }
}

const TRANSACTIONS: &str = "transactions connect keys, so they need the whole history";

impl Part {
    /// The number of operations of the whole file.
    pub(super) const fn operations(&self) -> usize {
        self.seen.operations
    }

    /// Where the events of the whole file have their key.
    pub(super) const fn key_place(&self) -> KeyPlace {
        if self.seen.operations == 0 {
            return KeyPlace::Field;
        }
        self.place
    }

    /// The length of the whole file and its CRC-32, both without compression.
    pub(super) fn fingerprint(&self) -> (u64, u32) {
        (self.seen.bytes, self.seen.crc.sum())
    }

    /// The options that decide a verdict, as on a command line. Time, memory and threads may differ between shards.
    pub(super) fn options(&self, options: &Options) -> String {
        let mut text = format!("--model {}", self.model.name());
        let name = |value: Option<clap::builder::PossibleValue>| {
            value.map_or_else(String::new, |value| value.get_name().to_owned())
        };
        if let Some(format) = self.seen.format {
            let _ = write!(text, " --format {}", format.name());
        }
        if let Some(initial) = &options.initial {
            let _ = write!(text, " --initial {initial:?}");
        }
        let keys = name(options.keys.to_possible_value());
        let nil_reads = name(options.nil_reads.to_possible_value());
        let _ = write!(text, " --keys {keys} --nil-reads {nil_reads}");
        text
    }

    /// Adds the next bytes of the file to its fingerprint.
    pub(super) fn note(&mut self, bytes: &[u8]) {
        self.seen.crc.update(bytes);
        self.seen.bytes += bytes.len() as u64;
    }

    /// Feeds the next bytes of the file, and keeps the operations of this part.
    pub(super) fn feed(
        &mut self,
        reader: &mut RecordedReader,
        bytes: &[u8],
        format: Format,
    ) -> Result<(), BadInput> {
        if !format.has_times() {
            return Err(BadInput::at("--shard", TRANSACTIONS));
        }
        self.seen.format = Some(format);
        self.note(bytes);
        let fed = reader.feed_selected(bytes, &mut |call| self.takes(call));
        fed.map_err(refusal)?;
        self.refuse_drains()
    }

    /// Ends the file.
    pub(super) fn finish(&mut self, reader: RecordedReader) -> Result<Recorded, BadInput> {
        let recorded = reader.finish_selected(&mut |call| self.takes(call));
        self.refuse_drains()?;
        recorded.map_err(refusal)
    }

    /// Whether the file must be read again, because later invocations contradict the key position
    /// that the first one suggested.
    pub(super) fn begin_again(&mut self, path: &Path) -> Result<bool, BadInput> {
        let is_keyed = self.keys.are_in_values(self.model, || self.key_place());
        if self.is_keyed.is_none_or(|believed| believed == is_keyed) {
            return Ok(false);
        }
        if path.as_os_str() == "-" {
            let message = "say with --keys whether the values are pairs [key value]: only the end of the history \
                           shows it, and standard input cannot be read twice";
            return Err(BadInput::at("--shard", message));
        }
        self.is_keyed = Some(is_keyed);
        self.place = KeyPlace::Unclear;
        self.seen = Seen::default();
        Ok(true)
    }

    /// Counts this invocation, and returns whether it belongs to this shard.
    fn takes(&mut self, call: &Event) -> bool {
        self.seen.operations += 1;
        self.seen.has_drains |=
            matches!(&call.function, Function::Other(name) if name.as_ref() == "drain");
        if self.keys == Keys::Auto {
            self.place = self.place.after(call);
        }
        let believed = self.keys == Keys::Value || self.place != KeyPlace::Field;
        let is_keyed = *self.is_keyed.get_or_insert(believed && self.keys != Keys::Field);
        let key = match &call.value {
            Value::List(pair) if is_keyed && pair.len() == 2 => pair.first(),
            _ if is_keyed => None,
            _ => call.key.as_ref(),
        };
        self.text.clear();
        // Writing to a String cannot fail.
        let _ = write!(self.text, "{}", key.unwrap_or(&Value::Nil));
        let mut crc = Crc::new();
        crc.update(self.text.as_bytes());
        self.share.has(crc.sum())
    }

    /// A drain may have taken any value that no other operation took.
    fn refuse_drains(&self) -> Result<(), BadInput> {
        if self.seen.has_drains && self.model.take().is_some() {
            let message = "the history has a drain, which is read from all other operations";
            return Err(BadInput::at("--shard", message));
        }
        Ok(())
    }
}

fn refusal(error: Error) -> BadInput {
    match error {
        Error::Transaction { line } => {
            BadInput::at(format_args!("--shard: line {line}"), TRANSACTIONS)
        }
        error => BadInput::new(error),
    }
}
