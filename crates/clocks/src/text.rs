//! Parsers for the `Display` format of each type.
//!
//! The text may come from people or logs, so entries may be in any order and surrounding spaces are
//! ignored. Errors report a byte offset.
//!
//! [`name`] defines the rules for actor names and for the commas between entries.

mod dots;
mod itc;
mod name;
pub(crate) use name::{Form, Name};

use alloc::vec::Vec;
use core::str::FromStr;

use crate::{
    Actor, ArrayClock, Causality, ClockError, Defect, Dot, HlcStamp, Lamport, LamportStamp,
    NamedClock, Roster, VectorClock, VersionVector,
};

/// A substring of the input, with its byte offset for error reports.
#[derive(Clone, Copy)]
struct Part<'a> {
    text: &'a str,
    offset: usize,
}

impl<'a> Part<'a> {
    const fn whole(text: &'a str) -> Self {
        Self { text, offset: 0 }
    }

    fn error(self, defect: Defect) -> ClockError {
        let offset = self.offset;
        ClockError::Malformed { offset, defect }
    }

    /// The substring `start..end`, with surrounding whitespace trimmed.
    fn substring(self, start: usize, end: usize) -> Self {
        let text = self.text.get(start..end).unwrap_or_default();
        let trimmed = text.trim_start();
        Self {
            text: trimmed.trim_end(),
            offset: self.offset + start + (text.len() - trimmed.len()),
        }
    }

    /// The text between two brackets.
    fn within(self, open: char, close: char) -> Result<Self, ClockError> {
        let part = self.substring(0, self.text.len());
        let inner = part.text.strip_prefix(open).ok_or(part.error(Defect::NotPrinted))?;
        let end = part.substring(part.text.len(), part.text.len());
        let inner = inner.strip_suffix(close).ok_or(end.error(Defect::Ended))?;
        Ok(part.substring(open.len_utf8(), open.len_utf8() + inner.len()))
    }

    /// The parts before and after the last `separator`.
    fn split_last(self, separator: char) -> Result<(Self, Self), ClockError> {
        let at = self.text.rfind(separator);
        let at = at.ok_or(self.error(Defect::NotPrinted))?;
        let after = at + separator.len_utf8();
        Ok((self.substring(0, at), self.substring(after, self.text.len())))
    }

    fn number(self) -> Result<u64, ClockError> {
        let is_number = !self.text.is_empty() && self.text.bytes().all(|it| it.is_ascii_digit());
        if !is_number {
            return Err(self.error(Defect::NotPrinted));
        }
        self.text.parse().map_err(|_| self.error(Defect::TooLarge))
    }

    fn counters(self) -> Result<Vec<u64>, ClockError> {
        let list = self.within('[', ']')?;
        if list.text.is_empty() {
            return Ok(Vec::new());
        }

        let mut start = 0;
        let counters = list.text.split(',').map(|piece| {
            let counter = list.substring(start, start + piece.len());
            start += piece.len() + 1;
            counter.number()
        });
        counters.collect()
    }

    /// Parses `epoch 3: [1, 0, 4]`, or `[1, 0, 4]` with `epoch_default` as the epoch.
    fn clock(self, epoch_default: u64) -> Result<VectorClock, ClockError> {
        let has_epoch = self.text.trim_start().starts_with("epoch ");
        let (epoch, list) = if has_epoch { self.epoch()? } else { (epoch_default, self) };
        VectorClock::from_vec(epoch, list.counters()?)
    }

    fn dot<A: FromStr>(self) -> Result<Dot<A>, ClockError> {
        let (actor, counter) = self.split_last(':')?;
        let zero = counter.error(Defect::ZeroCounter);
        Dot::new(actor.name(Form::Counter)?, counter.number()?).ok_or(zero)
    }

    fn vector<A: FromStr + Ord + Clone>(self) -> Result<VersionVector<A>, ClockError> {
        let entries = self.within('{', '}')?.items(Form::Counter);
        let pairs = entries.map(|entry| {
            let (actor, counter) = entry.split_last(':')?;
            Ok((actor.name(Form::Counter)?, counter.number()?))
        });
        VersionVector::from_pairs(pairs.collect::<Result<Vec<_>, ClockError>>()?)
    }

    /// The number after `epoch `, and everything after its colon.
    fn epoch(self) -> Result<(u64, Self), ClockError> {
        let is_epoch = self.text.trim_start().starts_with("epoch ");
        let colon = self.text.find(':').filter(|_| is_epoch);
        let colon = colon.ok_or(self.error(Defect::NotPrinted))?;
        let head = self.substring(0, colon);
        let epoch = head.substring("epoch ".len(), head.text.len()).number()?;
        let text = self.text.get(colon + 1..).unwrap_or_default();
        let offset = self.offset + colon + 1;
        Ok((epoch, Self { text, offset }))
    }
}

/// Parses the `Display` format: `milliseconds+count`, also in the fixed width of `{:#}`.
///
/// ```
/// use clocks::{ClockError, Defect, HlcStamp};
///
/// let stamp = HlcStamp::new(1_020, 1)?;
/// assert_eq!(stamp.to_string().parse(), Ok(stamp));
/// let error = ClockError::Malformed { offset: 5, defect: Defect::TooLarge };
/// assert_eq!("1020+65536".parse::<HlcStamp>(), Err(error));
/// # Ok::<(), ClockError>(())
/// ```
impl FromStr for HlcStamp {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        let (physical_ms, logical) = Part::whole(text).split_last('+')?;
        let count = u16::try_from(logical.number()?);
        let count = count.map_err(|_| logical.error(Defect::TooLarge))?;
        Self::new(physical_ms.number()?, count).map_err(|_| physical_ms.error(Defect::TooLarge))
    }
}

/// Parses the `Display` format: a number.
///
/// ```
/// assert_eq!("7".parse::<clocks::Lamport>()?.to_string(), "7");
/// # Ok::<(), clocks::ClockError>(())
/// ```
impl FromStr for Lamport {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        Part::whole(text).number().map(Self::from_time)
    }
}

/// Parses the `Display` format: `time@actor`.
///
/// ```
/// use clocks::LamportStamp;
///
/// assert_eq!("7@a".parse(), Ok(LamportStamp::new(7, "a".to_owned())));
/// ```
impl<A: FromStr> FromStr for LamportStamp<A> {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        let whole = Part::whole(text);
        let at = text.find('@').ok_or(whole.error(Defect::NotPrinted))?;
        let (time, actor) = (whole.substring(0, at), whole.substring(at + 1, text.len()));
        Ok(Self::new(time.number()?, actor.name(Form::Alone)?))
    }
}

/// Parses the `Display` format: `actor:counter`. The actor name may contain colons.
///
/// ```
/// use clocks::{ClockError, Defect, Dot};
///
/// let dot: Dot<String> = "10.0.0.1:2379:3".parse()?;
/// assert_eq!((dot.actor.as_str(), dot.number()), ("10.0.0.1:2379", 3));
/// let error = ClockError::Malformed { offset: 2, defect: Defect::ZeroCounter };
/// assert_eq!("a:0".parse::<Dot<String>>(), Err(error));
/// # Ok::<(), ClockError>(())
/// ```
impl<A: FromStr> FromStr for Dot<A> {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        Part::whole(text).dot()
    }
}

/// Parses the `Display` format: `id#incarnation`.
///
/// ```
/// use clocks::Actor;
///
/// let actor: Actor<String> = "server#2".parse()?;
/// assert_eq!((actor.id.as_str(), actor.incarnation), ("server", 2));
/// # Ok::<(), clocks::ClockError>(())
/// ```
impl<I: FromStr> FromStr for Actor<I> {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        let (id, incarnation) = Part::whole(text).split_last('#')?;
        let (id, incarnation) = (id.name(Form::Alone)?, incarnation.number()?);
        Ok(Self { id, incarnation })
    }
}

/// Parses the `Display` format: `{a:1, b:4}`, in any order. A counter of 0 means that there is no
/// event.
///
/// The space after a comma is optional. A name may be in double or single quotes, with JSON
/// escapes, so clocks from ShiViz and GoVector logs can be parsed too. A name needs quotes if it
/// contains `, `, or `:digits` before a comma, a semicolon or whitespace, or if it begins or ends
/// with whitespace. `Display` adds them.
///
/// # Errors
///
/// [`ClockError::Malformed`], and [`ClockError::DuplicateActor`] for a repeated actor.
///
/// ```
/// use clocks::{ClockError, Defect, VersionVector};
///
/// let vector: VersionVector<String> = "{bob:2, alice:1}".parse()?;
/// assert_eq!(vector.to_string(), "{alice:1, bob:2}");
/// assert_eq!(r#"{"alice":1,"bob":2}"#.parse(), Ok(vector));
/// let error = ClockError::Malformed { offset: 6, defect: Defect::MissingComma };
/// assert_eq!("{bob:2; alice:1}".parse::<VersionVector<String>>(), Err(error));
/// # Ok::<(), ClockError>(())
/// ```
impl<A: FromStr + Ord + Clone> FromStr for VersionVector<A> {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        Part::whole(text).vector()
    }
}

/// Parses the `Display` format: `epoch 3: {a:1, b:4}`.
///
/// ```
/// use clocks::{NamedClock, VersionVector};
///
/// let clock: NamedClock<String> = "epoch 3: {a:1}".parse()?;
/// assert_eq!((clock.epoch(), clock.vector().get("a")), (3, 1));
/// # Ok::<(), clocks::ClockError>(())
/// ```
impl<A: FromStr + Ord + Clone> FromStr for NamedClock<A> {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        let (epoch, vector) = Part::whole(text).epoch()?;
        Ok(Self::new(epoch, vector.vector()?))
    }
}

/// Parses the `Display` format: `epoch 4: a, b`, with the actors in any order.
///
/// The text does not record the last membership change, so the result has no predecessor, as with
/// [`Roster::new`].
///
/// **Separate bare names by a comma and a space.** A bare name may contain a comma, as
/// `thread[x,5,main]` does, so `epoch 4: a,b` has one member, and prints as `epoch 4: "a,b"`.
/// Quotes work as in a [`VersionVector`].
///
/// # Errors
///
/// [`ClockError::Malformed`], and those of [`Roster::new`].
///
/// ```
/// use clocks::Roster;
///
/// let roster: Roster<String> = "epoch 4: paris, lima".parse()?;
/// assert_eq!(roster.to_string(), "epoch 4: lima, paris");
/// # Ok::<(), clocks::ClockError>(())
/// ```
impl<A: FromStr + Ord + Clone> FromStr for Roster<A> {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        let (epoch, actors) = Part::whole(text).epoch()?;
        let actors = actors.items(Form::Member).enumerate().map(|(index, actor)| {
            // An empty name sorts first. Anywhere else, it indicates a stray comma.
            if index > 0 && actor.text.is_empty() {
                return Err(actor.error(Defect::NotPrinted));
            }
            actor.name(Form::Member)
        });
        Self::new(epoch, actors.collect::<Result<Vec<A>, _>>()?)
    }
}

impl<A> Roster<A> {
    /// Parses a clock of this roster. Text without an epoch gets the epoch of the roster.
    ///
    /// # Errors
    ///
    /// [`ClockError::Malformed`]; [`ClockError::TooManySlots`]; [`ClockError::EpochMismatch`] if
    /// the text names another epoch; [`ClockError::UnknownSlot`] if it has an event in a slot that
    /// the roster does not have.
    ///
    /// ```
    /// let roster = clocks::Roster::new(4, ["a", "b"])?;
    /// let mut clock = roster.clock();
    /// clock.tick(1)?;
    /// assert_eq!(roster.parse_clock(&clock.to_string())?, clock);
    /// assert!(roster.parse_clock("epoch 3: [0, 1]").is_err());
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn parse_clock(&self, text: &str) -> Result<VectorClock, ClockError> {
        let mut clock = self.clock();
        clock.merge(&Part::whole(text).clock(self.epoch())?)?;
        Ok(clock)
    }
}

/// Parses the `Display` format: `epoch 3: [1, 0, 4]` or `[1, 0, 4]`.
///
/// Text without an epoch is read in epoch 0. [`Roster::parse_clock`] reads it in the epoch of a
/// roster.
///
/// # Errors
///
/// [`ClockError::Malformed`]; [`ClockError::TooManySlots`].
///
/// ```
/// use clocks::VectorClock;
///
/// assert_eq!("[1, 0, 4]".parse(), VectorClock::from_counters(&[1, 0, 4]));
/// let clock = clocks::Roster::new(3, ["a", "b"])?.clock();
/// assert_eq!(clock.to_string().parse(), Ok(clock));
/// # Ok::<(), clocks::ClockError>(())
/// ```
impl FromStr for VectorClock {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        Part::whole(text).clock(0)
    }
}

/// Parses the `Display` format: `[1, 0, 4]`, with exactly `N` counters.
///
/// # Errors
///
/// [`ClockError::Malformed`]; [`ClockError::WidthMismatch`].
///
/// ```
/// use clocks::{ArrayClock, ClockError};
///
/// assert_eq!("[1, 4]".parse(), Ok(ArrayClock::from_counters([1, 4])));
/// let error = ClockError::WidthMismatch { own: 3, other: 2 };
/// assert_eq!("[1, 4]".parse::<ArrayClock<3>>(), Err(error));
/// ```
impl<const N: usize> FromStr for ArrayClock<N> {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        let counters = Part::whole(text).counters()?;
        let (own, other) = (N, counters.len());
        let counters = counters.try_into();
        let counters = counters.map_err(|_| ClockError::WidthMismatch { own, other })?;
        Ok(Self::from_counters(counters))
    }
}

/// Parses the `Display` format: `equal`, `before`, `after` or `concurrent`.
///
/// ```
/// assert_eq!("before".parse(), Ok(clocks::Causality::Before));
/// ```
impl FromStr for Causality {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        match text {
            "equal" => Ok(Self::Equal),
            "before" => Ok(Self::Before),
            "after" => Ok(Self::After),
            "concurrent" => Ok(Self::Concurrent),
            _ => Err(Part::whole(text).error(Defect::NotPrinted)),
        }
    }
}
