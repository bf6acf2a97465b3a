//! Animation of progress bars.

use std::time::Duration;

use indicatif::ProgressBar;

/// The refresh interval.
const TICK: Duration = Duration::from_millis(100);

/// Redraws the bar from a background thread. A hidden bar gets no thread, to save address space.
pub(crate) fn animate(bar: &ProgressBar) {
    if !bar.is_hidden() {
        bar.enable_steady_tick(TICK);
    }
}
