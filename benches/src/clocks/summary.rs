//! The last screen of the merge benchmark: merges and messages at a few sizes, with ratios.

use std::fmt::Write as _;

use clocks::kernel::Kernel;

use super::curve::processor;
use super::merge::{CRDTS_BY_REFERENCE, HASH_MAP, OURS, PLAIN, VCLOCK};
use super::messages::{PACKED, PLAIN_FIXED, PLAIN_POSTCARD, PLAIN_RAW};
use super::row::{nanoseconds, times};
use super::{Curve, Messages, Timed, array};
use crate::CLOCK;

/// Messages are not measured at the last size.
const SIZES: [usize; 7] = [3, 5, 7, 16, 64, 256, 1024];

/// One of our contenders with its label, followed by its peers.
type Group = &'static [(&'static str, &'static str)];

const VECTOR: Group = &[
    (OURS, "VectorClock merge, ns"),
    (PLAIN, "a loop over Vec<u64>"),
    (CRDTS_BY_REFERENCE, "crdts 7.3.2, by dots"),
    (HASH_MAP, "a HashMap clock"),
    (VCLOCK, VCLOCK),
];
const ARRAY: Group = &[(array::OURS, "ArrayClock merge, ns"), (PLAIN, "a loop over Vec<u64>")];
const MESSAGE: Group = &[
    (PACKED, "Packed, sent and merged, ns"),
    (PLAIN_RAW, PLAIN_RAW),
    (PLAIN_FIXED, PLAIN_FIXED),
    (PLAIN_POSTCARD, PLAIN_POSTCARD),
];

/// Formats the summary, which fits a terminal of 80 by 24 characters.
#[must_use]
pub fn summary(curve: &Curve, messages: &Messages) -> String {
    let merges = SIZES.map(|slots| {
        curve.0.iter().find(|(size, _)| *size == slots).map_or(&[][..], |(_, timed)| timed)
    });
    let groups =
        [(VECTOR, merges), (ARRAY, merges), (MESSAGE, SIZES.map(|it| messages.of_slots(it)))];
    format!(
        "Our {CLOCK} time, and below it each peer's time / ours. Under 1x, the peer wins.\n\
         {}, {} kernel\n\n{:30}{}{}\n\n\
         By dots: each (actor, counter) is applied in turn, so no clock is cloned.",
        processor(),
        Kernel::selected(),
        "slots",
        SIZES.map(|slots| format!("{slots:>7}")).concat(),
        groups.map(|(group, sizes)| lines(group, &sizes)).join("\n"),
    )
}

fn lines(group: Group, sizes: &[&[Timed]]) -> String {
    let (ours, _) = group[0];
    let mut text = String::new();
    for &(name, label) in group {
        let _ =
            write!(text, "\n{:30}", if name == ours { label.into() } else { format!("  {label}") });
        for timed in sizes {
            let find = |name| timed.iter().find(|timed| timed.name == name);
            let cell = match (find(ours), find(name)) {
                (Some(own), _) if name == ours => Some(nanoseconds(own.median())),
                (Some(own), Some(peer)) => peer.ratio(own).map(|ratio| times(ratio.median)),
                _ => None,
            };
            let _ = write!(text, " {:>6}", cell.as_deref().unwrap_or("-"));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faster_peer_has_a_ratio_below_one() {
        let timed = |name: &str, ns| Timed { name: name.into(), ns: vec![ns], allocations: 0.0 };
        let text =
            lines(ARRAY, &[&[timed(PLAIN, 2.0), timed(array::OURS, 4.0)], &[timed(PLAIN, 9.0)]]);
        let words = Vec::from_iter(text.split_whitespace()).join(" ");
        assert_eq!(words, "ArrayClock merge, ns 4.00 - a loop over Vec<u64> 0.50x -");
    }
}
