//! Panics of a process: their text, and suppression of their repeated messages.

use std::any::Any;

pub(crate) fn text(payload: &(dyn Any + Send)) -> String {
    let text = payload.downcast_ref::<&str>().map(|text| (*text).to_owned());
    let text = text.or_else(|| payload.downcast_ref::<String>().cloned());
    text.unwrap_or_else(|| "without a message".to_owned())
}

/// Runs `work` without printing the panics that it catches. Other threads are not affected.
#[cfg(feature = "checker")]
pub(crate) fn silenced<T>(work: impl FnOnce() -> T) -> T {
    use std::cell::Cell;
    use std::panic::{self, AssertUnwindSafe};
    use std::sync::Once;

    thread_local! {
        #[cfg_attr(
            all(windows, target_env = "gnu"),
            allow(clippy::missing_const_for_thread_local, reason = "a false positive: it is `const`")
        )]
        static IS_SILENT: Cell<bool> = const { Cell::new(false) };
    }
    static WRAP_HOOK: Once = Once::new();
    WRAP_HOOK.call_once(|| {
        let hook = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !IS_SILENT.get() {
                hook(info);
            }
        }));
    });

    let was_silent = IS_SILENT.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(work));
    IS_SILENT.set(was_silent);
    // A panic that escapes has not been printed yet.
    result.unwrap_or_else(|payload| panic!("{}", text(&*payload)))
}
