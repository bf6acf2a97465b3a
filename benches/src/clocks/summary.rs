//! The last screen of the merge benchmark: merges, receives and messages at a few sizes, with ratios.

use clocks::kernel::Kernel;

use super::curve::processor;
use super::merge::{CRDTS_BY_REFERENCE, HASH_MAP, OURS, PLAIN, VCLOCK};
use super::messages::{PACKED, PLAIN_FIXED, PLAIN_POSTCARD, PLAIN_RAW};
use super::{Curve, Messages, Receives, array, by_hand};
use crate::report::{format_table, line, number, times};
use crate::{CLOCK, Timed};

/// Messages are not measured at the last size.
pub(super) const SIZES: [usize; 7] = [3, 5, 7, 16, 64, 256, 1024];

/// One of our contenders with its label, followed by its peers.
type Group = &'static [(&'static str, &'static str)];

const VECTOR: Group = &[
    (OURS, "VectorClock merge, ns"),
    (PLAIN, "a loop over Vec<u64>"),
    (CRDTS_BY_REFERENCE, "crdts 7.3.2, by dots"),
    (HASH_MAP, "a HashMap clock"),
    (VCLOCK, VCLOCK),
];
const VECTOR_RECEIVE: Group = &[(OURS, "VectorClock receive, ns"), (PLAIN, "a loop over Vec<u64>")];
const ARRAY: Group =
    &[(array::OURS, "ArrayClock merge, ns"), (array::PLAIN, "a loop over an array")];
const ARRAY_RECEIVE: Group =
    &[(array::OURS, "ArrayClock receive, ns"), (array::PLAIN, "a loop over an array")];
const MESSAGE: Group = &[
    (PACKED, "Packed, sent and merged, ns"),
    (PLAIN_RAW, PLAIN_RAW),
    (PLAIN_FIXED, PLAIN_FIXED),
    (PLAIN_POSTCARD, PLAIN_POSTCARD),
];

/// Formats the summary, which fits a terminal of 80 by 24 characters.
#[must_use]
pub fn summary(curve: &Curve, receives: &Receives, messages: &Messages) -> String {
    let merges = SIZES.map(|slots| {
        curve.0.iter().find(|(size, _)| *size == slots).map_or(&[][..], |(_, timed)| timed)
    });
    let receives = SIZES.map(|slots| receives.of_slots(slots));
    let groups = [
        (VECTOR, merges),
        (VECTOR_RECEIVE, receives),
        (ARRAY, merges),
        (ARRAY_RECEIVE, receives),
        (MESSAGE, SIZES.map(|slots| messages.of_slots(slots))),
    ];
    // The padding keeps the columns in place from run to run.
    let heading = line(&format!("{:30}", "slots"), SIZES.map(|slots| format!("{slots:>5}")));
    let groups = groups.iter().flat_map(|(group, sizes)| lines(group, sizes));
    format!(
        "Our {CLOCK} time, and below it each peer's time / ours. Under 1x, the peer wins.\n\
         {}, {} kernel\n{}\n\n\
         A loop: the faster of max and if. By dots: each entry is applied, with no clone.",
        processor(),
        Kernel::selected(),
        format_table(1.., [heading].into_iter().chain(groups)),
    )
}

fn lines(group: Group, sizes: &[&[Timed]]) -> Vec<Vec<String>> {
    let (ours, _) = group[0];
    let cell = |name, timed| {
        let own = by_hand::faster(timed, ours)?;
        if name == ours {
            return Some(number(own.median()));
        }
        Some(times(by_hand::faster(timed, name)?.ratio(own)?.median))
    };

    let lines = group.iter().map(|&(name, label)| {
        let indent = if name == ours { "" } else { "  " };
        let cells = sizes.iter().map(|timed| cell(name, timed).unwrap_or_else(|| "-".to_owned()));
        line(&format!("{indent}{label}"), cells)
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Effort;

    #[test]
    fn faster_peer_has_a_ratio_below_one() {
        let timed = |name: &str, ns| Timed::new(name, &[ns]);
        let lines = lines(
            ARRAY,
            &[&[timed(array::PLAIN, 2.0), timed(array::OURS, 4.0)], &[timed(array::PLAIN, 9.0)]],
        );
        assert_eq!(
            lines,
            [["ArrayClock merge, ns", "4.00", "-"], ["  a loop over an array", "0.50x", "-"]]
        );
    }

    #[test]
    fn summary_fits_one_screen() {
        // `cargo bench` adds three lines, and the shell its prompt.
        const LINES_MAX: usize = 24 - 3 - 1;

        let effort = Effort { rounds: 1, round_ns: 1 };
        let receives = Receives::measure(effort).unwrap();
        let messages = Messages::for_summary(effort).unwrap();
        let text = summary(&Curve(Vec::new()), &receives, &messages);
        assert!(text.lines().count() <= LINES_MAX, "{text}");

        // The other lines depend on the processor's name, or on unoptimized times.
        let mut notes = text.lines().take(1).chain(text.lines().last());
        assert!(notes.all(|line| line.len() <= 80), "{text}");
    }
}
