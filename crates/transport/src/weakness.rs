//! Bug injection: lets a model checker disable one safety check, to show the failure that it
//! prevents.

#[cfg(feature = "weaken")]
use core::cell::Cell;

#[cfg(feature = "weaken")]
std::thread_local! {
    /// The bug injected on this thread, and whether a process has queried it.
    #[cfg_attr(
        all(windows, target_env = "gnu"),
        allow(clippy::missing_const_for_thread_local, reason = "a false positive: it is `const`")
    )]
    static INJECTED: Cell<(Option<&'static str>, bool)> = const { Cell::new((None, false)) };
}

/// Whether the bug `name` is injected. It is `false` except inside `with_weakness` on the same
/// thread.
///
/// A protocol calls this at a safety check, and skips the check if it returns `true`. The name
/// describes the resulting bug. Without the `weaken` feature the result is the constant `false`,
/// and the compiler removes the call.
///
/// ```
/// // Also needs the feature `weaken`.
/// use transport::weakness;
/// let has_voted = true;
/// let grants = !has_voted || weakness("votes-twice-in-a-term");
/// assert!(!grants);
/// ```
#[must_use]
#[inline]
pub fn weakness(name: &'static str) -> bool {
    #[cfg(feature = "weaken")]
    if let (Some(injected), _) = INJECTED.get()
        && injected == name
    {
        INJECTED.set((Some(injected), true));
        return true;
    }
    let _ = name;
    false
}

/// Calls `run` with the bug `name` injected into all processes on this thread.
///
/// It also returns whether any process queried that name. If none did, the name is misspelled or
/// the safety check was never reached.
///
/// It is intended for model checking, tests and teaching. Never use it in a process that serves
/// clients.
///
/// ```
/// // Also needs the feature `weaken`.
/// use transport::{weakness, with_weakness};
/// let (is_injected, was_queried) =
///     with_weakness("votes-twice-in-a-term", || weakness("votes-twice-in-a-term"));
/// assert!(is_injected && was_queried);
/// assert!(!weakness("votes-twice-in-a-term"));
/// ```
#[cfg(feature = "weaken")]
pub fn with_weakness<T>(name: &'static str, run: impl FnOnce() -> T) -> (T, bool) {
    /// Restores the previous state, also after a panic.
    struct RestoreGuard((Option<&'static str>, bool));
    impl Drop for RestoreGuard {
        fn drop(&mut self) {
            INJECTED.set(self.0);
        }
    }

    let _guard = RestoreGuard(INJECTED.replace((Some(name), false)));
    let result = run();
    (result, INJECTED.get().1)
}
