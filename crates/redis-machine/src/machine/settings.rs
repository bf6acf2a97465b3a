//! Replicated settings: the part of `CONFIG SET` that applies to the whole cluster.

/// The settings in force. They are part of the state.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Settings {
    /// The budget of one script.
    pub(crate) script_steps: u64,
    /// The classes of `notify-keyspace-events`. `None`: never set, and all events are sent.
    pub(crate) event_classes: Option<u16>,
}

impl Default for Settings {
    fn default() -> Self {
        Self { script_steps: 50_000_000, event_classes: None }
    }
}
