//! The message table: the time and bytes to encode a clock, decode it and merge it.

mod codecs;

use std::fmt;

use self::codecs::{
    AS_PACKED, Codec, MAP_VARINT, PLAIN_VARINT, SERDE_FIXED, SERDE_POSTCARD, SERDE_VARINT, WIRE,
    WIRE_DECODED,
};
pub(super) use self::codecs::{PACKED, PLAIN_FIXED, PLAIN_POSTCARD, PLAIN_RAW};
use super::by_hand::merge_with_max;
use super::{Chain, Random};
use crate::report::{format_table, line, number};
use crate::{CLOCK, Effort, Error, Row, Timed, time_anew};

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

/// Each of our contenders with the peers that it is compared with, where a case has them.
const COMPARISONS: [&[&str]; 7] = [
    &[PACKED, PLAIN_FIXED, PLAIN_RAW],
    &[WIRE, PLAIN_POSTCARD, MAP_VARINT],
    &[WIRE_DECODED, PLAIN_POSTCARD, MAP_VARINT],
    &[AS_PACKED, PLAIN_VARINT],
    &[SERDE_FIXED, PLAIN_FIXED],
    &[SERDE_VARINT, PLAIN_VARINT],
    &[SERDE_POSTCARD, PLAIN_POSTCARD],
];

/// The measurements of each shape and size.
#[derive(Clone, Debug)]
pub struct Messages(Vec<Case>);

#[derive(Clone, Debug)]
struct Case {
    shape: Shape,
    actors: usize,
    timed: Vec<Timed>,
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
                let mut timed = time_anew(&format!("message, {shape}"), make, effort)?;
                for (timed, codec) in timed.iter_mut().zip(shape.codecs(&chain)) {
                    timed.set_figure("bytes", codec.bytes as f64);
                }
                cases.push(Case { shape, actors, timed });
            }
        }
        Ok(Self(cases))
    }

    /// Formats an 80-column table with one row per contender and one column per size.
    #[must_use]
    pub fn table(&self) -> String {
        let mut lines = Vec::new();
        for cases in self.0.chunks(SIZES.len()).filter(|cases| PRINTED.contains(&cases[0].shape)) {
            let mut heading = line(&cases[0].shape.to_string(), SIZES);
            heading.push(format!("bytes at {BYTES_SHOWN_AT}"));
            lines.push(heading);

            let shown = cases.iter().find(|case| case.actors == BYTES_SHOWN_AT);
            for (index, timed) in cases[0].timed.iter().enumerate() {
                let ns = cases.iter().map(|case| number(case.timed[index].median()));
                let bytes = shown.and_then(|case| case.timed[index].figure("bytes"));
                let cells = ns.chain(bytes.map(|bytes| bytes.to_string()));
                lines.push(line(&format!("  {}", timed.name), cells));
            }
        }
        format!(
            "A clock in a message: {CLOCK} ns to encode, decode and merge it, by actors\n\n{}\n\n\
             Vec<u64> and HashMap are the peers. bincode uses varints unless it says fixed.",
            format_table(1.., lines),
        )
    }

    /// For each case, one row for each of our contenders, followed by those of its peers.
    #[must_use]
    pub fn rows(&self) -> Vec<Row> {
        let mut rows = Vec::new();
        for Case { shape, actors, timed } in &self.0 {
            let find = |name: &&str| timed.iter().find(|timed| timed.name == *name);
            for names in COMPARISONS.iter().filter(|names| find(&names[0]).is_some()) {
                let case = format!("message, {shape}: {}", names[0]);
                rows.extend(Row::compare(&case, Some(*actors), names.iter().filter_map(find)));
            }
        }
        rows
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
        let timed = |name: &str, ns| Timed::new(name, &[ns]);
        let mut timed = vec![timed(PACKED, 100.0), timed(PLAIN_FIXED, 160.0)];
        timed.iter_mut().for_each(|timed| timed.set_figure("bytes", 520.0));
        let case = |actors| Case { shape: PRINTED[0], actors, timed: timed.clone() };
        let messages = Messages(SIZES.map(case).into());

        let ratios = messages.rows().into_iter().map(|row| row.ratio.map(|ratio| ratio.median));
        assert_eq!(Vec::from_iter(ratios), [None, Some(1.6)].repeat(SIZES.len()));
        let table = messages.table();
        assert!(table.lines().all(|line| line.len() <= 80) && table.contains("520"), "{table}");
    }
}
