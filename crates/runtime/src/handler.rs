//! The receiver of a process's events.

/// Receives the events of a process, on the thread that steps it: it must not block.
///
/// Any `FnMut(Event) + Send + 'static` is a handler.
///
/// ```
/// use runtime::Handler;
/// let (sender, events) = std::sync::mpsc::channel();
/// let mut handler = move |event| drop(sender.send(event));
/// handler.event(7);
/// handler.flush();
/// assert_eq!(events.recv(), Ok(7));
/// ```
pub trait Handler<E>: Send + 'static {
    /// Receives an event.
    fn event(&mut self, event: E);

    /// Called at the end of every round of the event loop. Use it to wake another thread once for
    /// many events.
    fn flush(&mut self) {}
}

impl<E, F: FnMut(E) + Send + 'static> Handler<E> for F {
    fn event(&mut self, event: E) {
        self(event);
    }
}
