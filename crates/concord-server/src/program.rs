//! The name of the running binary, for the commands that help texts and messages suggest.

use std::sync::OnceLock;

static NAME: OnceLock<&str> = OnceLock::new();

/// Sets the name. It is `concord` otherwise.
pub(crate) fn set_name(name: &'static str) {
    NAME.get_or_init(|| name);
}

pub(crate) fn name() -> &'static str {
    NAME.get().unwrap_or(&"concord")
}

/// Replaces each `{program}` in a template with the name.
pub(crate) fn fill(template: &str) -> String {
    template.replace("{program}", name())
}
