//! Parsers for interval tree clocks, which are written as nested pairs.

use alloc::vec::Vec;
use core::str::FromStr;

use super::Part;
use crate::itc::{Builder, DEPTH_MAX, Events, Id, Stamp, Steps};
use crate::{ClockError, Defect};

/// Parses the `Display` format: nested pairs of leaf counts, such as `((2, 1), 2)`.
///
/// ```
/// use clocks::{ClockError, Defect, itc::Events};
///
/// assert_eq!("((2, 1), 2)".parse::<Events>()?.to_string(), "((2, 1), 2)");
/// // Equal sibling leaves must be written as a single leaf.
/// let error = ClockError::Malformed { offset: 4, defect: Defect::NotCanonical };
/// assert_eq!("(1, 1)".parse::<Events>(), Err(error));
/// # Ok::<(), ClockError>(())
/// ```
impl FromStr for Events {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        Part::whole(text).tree(Part::number).map(Self::from_steps)
    }
}

/// Parses the `Display` format: `(1, 0): (2, 1)`, the identity and the events.
///
/// The parsed stamp has the same identity as the printed one. Only one of them may record events.
///
/// ```
/// use clocks::itc::Stamp;
///
/// let mut stamp = Stamp::seed();
/// let other = stamp.fork()?;
/// stamp.event()?;
/// assert_eq!(stamp.to_string(), "(1, 0): (1, 0)");
/// assert_eq!(stamp.to_string().parse(), Ok(stamp));
/// assert!("0: 1".parse::<Stamp>().is_err(), "the identity is empty");
/// # Ok::<(), clocks::ClockError>(())
/// ```
impl FromStr for Stamp {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        let (id, events) = Part::whole(text).split_last(':')?;
        let owned = id.tree(|part| match part.number()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(part.error(Defect::NotAllowed)),
        })?;
        let owner = Id::from_steps(owned).ok_or(id.error(Defect::NotAllowed))?;
        let events = events.tree(Part::number).map(Events::from_steps)?;
        Ok(Self::from_parts(owner, events))
    }
}

impl Part<'_> {
    /// Parses a tree, which is either a number or a pair of trees.
    fn tree<V: Copy + Eq>(
        self,
        value_of: impl Fn(Self) -> Result<V, ClockError>,
    ) -> Result<Steps<V>, ClockError> {
        let mut builder = Builder::new();
        // For each pair that is open, whether its first half has been read.
        let mut open: Vec<bool> = Vec::new();
        let mut rest = self.substring(0, self.text.len());

        loop {
            while let Ok(inner) = rest.after('(') {
                if open.len() == usize::from(DEPTH_MAX) {
                    return Err(rest.error(Defect::TooDeep));
                }
                open.push(false);
                rest = inner;
            }

            let digits = rest.text.bytes().take_while(u8::is_ascii_digit).count();
            let number = rest.substring(0, digits);
            // The depth is at most `DEPTH_MAX`, so it fits.
            let depth = u16::try_from(open.len()).unwrap_or(u16::MAX);
            let pushed = builder.push(depth, value_of(number)?);
            pushed.map_err(|defect| number.error(defect))?;
            rest = rest.substring(digits, rest.text.len());

            // Close the completed pairs, then continue with the next right child.
            while open.pop_if(|is_half_read| *is_half_read).is_some() {
                rest = rest.after(')')?;
            }
            match open.last_mut() {
                Some(is_half_read) => *is_half_read = true,
                None if rest.text.is_empty() => break,
                None => return Err(rest.error(Defect::Surplus)),
            }
            rest = rest.after(',')?;
        }

        builder.finish().map_err(|defect| rest.error(defect))
    }

    /// Consumes `expected`, and returns the remaining text.
    fn after(self, expected: char) -> Result<Self, ClockError> {
        match self.text.strip_prefix(expected) {
            Some(_) => Ok(self.substring(expected.len_utf8(), self.text.len())),
            None if self.text.is_empty() => Err(self.error(Defect::Ended)),
            None => Err(self.error(Defect::NotPrinted)),
        }
    }
}
