//! A timeout that the checks of all models share, so that one expensive search cannot starve the
//! others.

/// A timeout that can be divided among checks. The crate is sans-IO, so the caller measures the
/// time.
///
/// ```
/// use std::time::{Duration, Instant};
///
/// use consistency::Limits;
/// use consistency::classification::{Timeout, check_all_transactions_within};
/// use consistency::transactions::Builder;
/// use consistency::verdict::Consistency;
///
/// struct Deadlines {
///     all: Instant,
///     share: Instant,
/// }
///
/// impl Timeout for Deadlines {
///     fn share(&mut self, parts: usize) {
///         let now = Instant::now();
///         self.share = now + self.all.saturating_duration_since(now) / parts.max(1) as u32;
///     }
///
///     fn keep_going(&mut self) -> bool {
///         Instant::now() < self.share
///     }
/// }
///
/// let all = Instant::now() + Duration::from_secs(600);
/// let (history, more) = (Builder::new().finish(), Consistency::REAL_TIME_FORMS);
/// let map = check_all_transactions_within(&history, &more, &Limits::default(), &mut Deadlines { all, share: all });
/// assert!(map.row(Consistency::StrongSnapshotIsolation).is_some_and(|row| row.judgement.holds()));
/// ```
pub trait Timeout {
    /// Begins the next check, which may use one of `parts` equal parts of the remaining time. Zero
    /// parts count as one.
    fn share(&mut self, parts: usize);

    /// Whether the current check has time left.
    fn keep_going(&mut self) -> bool;
}

/// A [`Timeout`] that is not divided: each check may use all of the remaining time.
pub(super) struct Undivided<'a> {
    keep_going: &'a mut dyn FnMut() -> bool,
    is_expired: bool,
}

impl<'a> Undivided<'a> {
    pub(super) fn new(keep_going: &'a mut dyn FnMut() -> bool) -> Self {
        Self { keep_going, is_expired: false }
    }
}

impl Timeout for Undivided<'_> {
    fn share(&mut self, _: usize) {}

    fn keep_going(&mut self) -> bool {
        self.is_expired = self.is_expired || !(self.keep_going)();
        !self.is_expired
    }
}
