//! The message table: the time and bytes to encode a clock, decode it and merge it.

mod codecs;

use std::fmt::{self, Write as _};

use self::codecs::{
    AS_PACKED, Codec, MAP_VARINT, PLAIN_VARINT, SERDE_FIXED, SERDE_POSTCARD, SERDE_VARINT, WIRE,
    WIRE_DECODED,
};
pub(super) use self::codecs::{PACKED, PLAIN_FIXED, PLAIN_POSTCARD, PLAIN_RAW};
use super::by_hand::merge_with_max;
use super::row::nanoseconds;
use super::{Bar, Chain, Effort, Random, Row, Timed, time_anew};
use crate::{CLOCK, Error};

/// The numbers of actors in each clock.
pub(super) const SIZES: [usize; 6] = [3, 5, 7, 16, 64, 256];

/// The size for which the table shows the bytes of a message.
const BYTES_SHOWN_AT: usize = 64;

/// The total number of counters in one batch of messages.
const BATCH_COUNTERS: usize = 2_048;

const SHAPES: [Shape; 5] = [
    Shape::Slots { bits: 20 },
    Shape::Slots { bits: 28 },
    Shape::MixedSlots,
    Shape::Names { bits: 20 },
    Shape::Names { bits: 28 },
];

/// The shapes in the printed table. The JSON rows have all.
const PRINTED: [Shape; 2] = [Shape::Slots { bits: 28 }, Shape::Names { bits: 28 }];

/// Each of our contenders with the peer that it is compared with, where a case has both.
const PAIRS: [(&str, &str); 10] = [
    (PACKED, PLAIN_FIXED),
    (PACKED, PLAIN_RAW),
    (WIRE, PLAIN_POSTCARD),
    (WIRE_DECODED, PLAIN_POSTCARD),
    (AS_PACKED, PLAIN_VARINT),
    (SERDE_FIXED, PLAIN_FIXED),
    (SERDE_VARINT, PLAIN_VARINT),
    (SERDE_POSTCARD, PLAIN_POSTCARD),
    (WIRE, MAP_VARINT),
    (WIRE_DECODED, MAP_VARINT),
];

/// The measurements of each shape and size.
#[derive(Clone, Debug)]
pub struct Messages(Vec<Case>);

#[derive(Clone, Debug)]
struct Case {
    shape: Shape,
    actors: usize,
    timed: Vec<Timed>,
    /// The length of a message, for each of `timed`.
    bytes: Vec<usize>,
}

/// The actors of a clock, and the range of its random counters.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Shape {
    Slots {
        bits: u64,
    },
    /// Each slot has its own range of 1 to 32 bits, as busy and idle nodes do.
    MixedSlots,
    Names {
        bits: u64,
    },
}

impl Messages {
    /// Measures every case.
    ///
    /// # Errors
    ///
    /// [`Error::Differs`] if a contender computes a different result; [`Error::NoSamples`].
    pub fn measure(effort: Effort) -> Result<Self, Error> {
        Self::of_shapes(&SHAPES, effort)
    }

    /// Measures only the cases of the [summary](super::summary).
    ///
    /// # Errors
    ///
    /// As [`measure`](Self::measure).
    pub fn for_summary(effort: Effort) -> Result<Self, Error> {
        Self::of_shapes(&PRINTED[..1], effort)
    }

    /// The measurements of dense clocks with so many slots.
    pub(super) fn of_slots(&self, slots: usize) -> &[Timed] {
        let case = self.0.iter().find(|case| (case.shape, case.actors) == (PRINTED[0], slots));
        case.map_or(&[], |case| &case.timed)
    }

    fn of_shapes(shapes: &[Shape], effort: Effort) -> Result<Self, Error> {
        let mut cases = Vec::new();
        for &shape in shapes {
            for actors in SIZES {
                let chain = shape.chain(actors);
                let make = || shape.codecs(&chain).into_iter().map(|it| it.contender).collect();
                let timed = time_anew(&format!("message, {shape}"), make, effort)?;
                let bytes = shape.codecs(&chain).iter().map(|codec| codec.bytes).collect();
                cases.push(Case { shape, actors, timed, bytes });
            }
        }
        Ok(Self(cases))
    }

    /// Formats an 80-column table with one row per contender and one column per size.
    #[must_use]
    pub fn table(&self) -> String {
        let mut table =
            format!("A clock in a message: {CLOCK} ns to encode, decode and merge it, by actors\n");
        let sizes = SIZES.map(|actors| format!("{actors:>7}")).concat();

        for cases in self.0.chunks(SIZES.len()).filter(|cases| PRINTED.contains(&cases[0].shape)) {
            let _ = write!(
                table,
                "\n{:26}{sizes} bytes at {BYTES_SHOWN_AT}",
                cases[0].shape.to_string()
            );
            for (index, timed) in cases[0].timed.iter().enumerate() {
                let _ = write!(table, "\n  {:24}", timed.name);
                for case in cases {
                    let ns = nanoseconds(case.timed[index].median());
                    let _ = write!(table, "{ns:>7}");
                }
                if let Some(case) = cases.iter().find(|case| case.actors == BYTES_SHOWN_AT) {
                    let _ = write!(table, "{:>12}", case.bytes[index]);
                }
            }
        }
        table + "\n\nVec<u64> and HashMap are the peers. bincode uses varints unless it says fixed."
    }

    /// One row for each case and each of our contenders; `with_targets` adds the project's targets.
    #[must_use]
    pub fn rows(&self, with_targets: bool) -> Vec<Row> {
        let mut rows = Vec::new();
        for (ours, peer) in PAIRS {
            rows.extend(self.0.iter().filter_map(|case| {
                let row = case.row(ours, peer)?;
                Some(match case.target(ours).filter(|_| with_targets && peer != PLAIN_RAW) {
                    Some(target) => row.with_bar(target),
                    None => row,
                })
            }));
        }
        rows
    }

    /// Formats the project's targets, one per line, with the measured value and verdict.
    #[must_use]
    pub fn targets(&self) -> String {
        let mut text = "Targets for messages".to_owned();
        let mut previous = None;
        for row in self.rows(true) {
            let Row { peer: Some(peer), bar: Some(target), figure: Some(figure), .. } = row else {
                continue;
            };
            if previous.as_ref() != Some(&row.case) {
                let _ = write!(text, "\n{}", row.case);
            }
            let verdict = if row.met == Some(true) { "met" } else { "NOT met" };
            let _ = write!(text, "\n{:>5}  {peer:<28}{target:>18}{figure:>10}  {verdict}", row.n);
            previous = Some(row.case);
        }
        text
    }
}

impl Case {
    fn row(&self, ours: &str, peer: &str) -> Option<Row> {
        let name = format!("message, {}: {ours}", self.shape);
        let index = |name| self.timed.iter().position(|timed| timed.name == name);
        let ours = index(ours)?;
        let peer = index(peer)?;
        let row = Row::new(&name, self.actors, &self.timed[ours], Some(&self.timed[peer]));
        Some(Row { bytes: Some(self.bytes[ours]), peer_bytes: Some(self.bytes[peer]), ..row })
    }

    /// The target of our contender against its peer in [`PAIRS`].
    fn target(&self, ours: &str) -> Option<Bar> {
        match (self.shape, ours, self.actors) {
            (Shape::Slots { .. }, PACKED, ..16) => Some(Bar::Times(2.0)),
            (Shape::Slots { .. }, PACKED, 16..64) => Some(Bar::Times(1.5)),
            (Shape::Slots { .. }, PACKED, 64..) => Some(Bar::Times(2.0)),
            (Shape::Slots { .. }, WIRE, 16..) => Some(Bar::Times(1.0)),
            (Shape::Slots { .. }, SERDE_FIXED | SERDE_VARINT | SERDE_POSTCARD, 16..) => {
                Some(Bar::WithinTimes(1.2))
            }
            (Shape::Names { .. }, WIRE, ..=64) => Some(Bar::Times(5.0)),
            _ => None,
        }
    }
}

impl Shape {
    fn codecs(self, chain: &Chain) -> Vec<Codec> {
        match self {
            Self::Slots { .. } | Self::MixedSlots => codecs::dense(chain),
            Self::Names { .. } => codecs::named(chain),
        }
    }

    /// Random clocks without zeros, so that the receiver knows every actor.
    fn chain(self, actors: usize) -> Chain {
        let mut random = Random::new(7);
        let bits = (0..actors).map(|_| match self {
            Self::Slots { bits } | Self::Names { bits } => bits,
            Self::MixedSlots => 1 + random.below(32),
        });
        let bits: Vec<u64> = bits.collect();

        let mut clock = || bits.iter().map(|bits| random.below(1 << bits).max(1)).collect();
        let start: Vec<u64> = clock();
        let merged: Vec<Vec<u64>> = (0..BATCH_COUNTERS / actors).map(|_| clock()).collect();

        let mut end = start.clone();
        for other in &merged {
            merge_with_max(&mut end, other);
        }
        Chain { start, merged, end }
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Slots { bits } => write!(f, "slots, {bits}-bit counters"),
            Self::MixedSlots => f.write_str("slots, mixed counters"),
            Self::Names { bits } => write!(f, "names, {bits}-bit counters"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_codec_delivers_every_clock() {
        for shape in SHAPES {
            for chain in SIZES.map(|actors| shape.chain(actors)) {
                for Codec { mut contender, .. } in shape.codecs(&chain) {
                    assert_eq!(contender.answer(), chain.end, "{shape}: {}", contender.name());
                }
            }
        }
    }

    #[test]
    fn output_pairs_contenders_and_fits_80_columns() {
        let timed = |name: &str, ns| Timed { name: name.into(), ns: vec![ns], allocations: 0.0 };
        let timed = vec![timed(PACKED, 100.0), timed(PLAIN_FIXED, 160.0)];
        let case =
            |actors| Case { shape: PRINTED[0], actors, timed: timed.clone(), bytes: vec![4, 8] };
        let messages = Messages(SIZES.map(case).into());

        let verdicts: Vec<bool> = messages.rows(true).iter().filter_map(|row| row.met).collect();
        assert_eq!(verdicts, [false, false, false, true, false, false]);
        assert!(messages.rows(false).iter().all(|row| row.met.is_none()));
        for text in [messages.table(), messages.targets()] {
            assert!(text.lines().all(|line| line.len() <= 80), "{text}");
        }
    }
}
