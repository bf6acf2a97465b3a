//! Parsers for spans, sets of dots and dotted version vectors.

use alloc::vec::Vec;
use core::str::FromStr;

use super::{Form, Part};
use crate::delta::Span;
use crate::dots::{DotContext, DotSet, DottedVersionVector};
use crate::{ClockError, Defect};

/// Parses the `Display` format: `actor:first-last`.
///
/// ```
/// use clocks::delta::Span;
/// use clocks::{ClockError, Defect};
///
/// let span: Span<String> = "a:4-5".parse()?;
/// assert_eq!((span.after(), span.last()), (3, 5));
/// let error = ClockError::Malformed { offset: 4, defect: Defect::NotPrinted };
/// assert_eq!("a:5-4".parse::<Span<String>>(), Err(error));
/// # Ok::<(), ClockError>(())
/// ```
impl<A: FromStr> FromStr for Span<A> {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        Part::whole(text).span()
    }
}

impl Part<'_> {
    fn span<A: FromStr>(self) -> Result<Span<A>, ClockError> {
        let (actor, numbers) = self.split_last(':')?;
        let (first, last) = numbers.split_last('-')?;
        let after = first.number()?.checked_sub(1);
        let after = after.ok_or(first.error(Defect::ZeroCounter))?;
        let empty_error = last.error(Defect::NotPrinted);
        Span::new(actor.name(Form::Span)?, after, last.number()?).ok_or(empty_error)
    }

    fn spans<A: FromStr>(self) -> Result<Vec<Span<A>>, ClockError> {
        self.within('{', '}')?.items(Form::Span).map(Self::span).collect()
    }
}

/// Parses the `Display` format: `{a:1-3, a:5-5, b:1-1}`, in any order; spans may overlap.
///
/// # Errors
///
/// [`ClockError::Malformed`]; [`ClockError::TooManyRuns`].
///
/// ```
/// use clocks::dots::DotSet;
///
/// let set: DotSet<String> = "{b:1-1, a:3-4, a:1-3}".parse()?;
/// assert_eq!(set.to_string(), "{a:1-4, b:1-1}");
/// # Ok::<(), clocks::ClockError>(())
/// ```
impl<A: FromStr + Ord + Clone> FromStr for DotSet<A> {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        Self::from_spans(Part::whole(text).spans()?)
    }
}

/// Parses the `Display` format, like a [`DotSet`].
///
/// # Errors
///
/// [`ClockError::Malformed`]; [`ClockError::TooManyRuns`].
///
/// ```
/// use clocks::dots::DotContext;
///
/// let context: DotContext<String> = "{a:1-3, a:5-5}".parse()?;
/// assert_eq!(context.vector().to_string(), "{a:3}");
/// assert_eq!(context.beyond().to_string(), "{a:5-5}");
/// # Ok::<(), clocks::ClockError>(())
/// ```
impl<A: FromStr + Ord + Clone> FromStr for DotContext<A> {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        let mut context = Self::new();
        context.apply(&text.parse()?)?;
        Ok(context)
    }
}

/// Parses the `Display` format: `(a:4, {a:2, b:1})`, the dot and its past.
///
/// # Errors
///
/// [`ClockError::Malformed`], [`ClockError::DuplicateActor`], and [`ClockError::DotInPast`].
///
/// ```
/// use clocks::dots::DottedVersionVector;
/// use clocks::ClockError;
///
/// let write: DottedVersionVector<String> = "(a:4, {a:2, b:1})".parse()?;
/// assert_eq!(write.past().get("b"), 1);
/// let error = ClockError::DotInPast { counter: 4, known: 4 };
/// assert_eq!("(a:4, {a:4})".parse::<DottedVersionVector<String>>(), Err(error));
/// # Ok::<(), ClockError>(())
/// ```
impl<A: FromStr + Ord + Clone> FromStr for DottedVersionVector<A> {
    type Err = ClockError;

    fn from_str(text: &str) -> Result<Self, ClockError> {
        let inner = Part::whole(text).within('(', ')')?;
        let (dot, past) = inner.entry_and_rest().ok_or(inner.error(Defect::NotPrinted))?;
        Self::new(dot.dot()?, past.vector()?).map_err(|refused| refused.error)
    }
}
