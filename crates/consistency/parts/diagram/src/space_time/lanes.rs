//! Separation of responses, which stay in the client lane, from notifications.

use super::{EventKind, SpaceTime};

impl SpaceTime {
    /// Moves the events that were [`emitted`](Self::emitted) without a request ID from the client
    /// lane to their node's lane. The [`outline`](Self::outline) then omits them.
    ///
    /// ```
    /// let mut run = diagram::space_time::SpaceTime::new("a write", ["n0"]);
    /// run.emitted(1_000, 0, None, "commits 3");
    /// run.emitted(2_000, 0, Some(7), "written");
    /// run.separate_notifications();
    /// assert!(run.outline().contains("written") && !run.outline().contains("commits 3"));
    /// assert!(run.find(None, &|event| event.responds_to() == Some(7)).is_some());
    /// ```
    pub fn separate_notifications(&mut self) {
        self.retain_in_client_lane(|request, _| request.is_some());
    }

    /// Moves the [`told`](Self::told) events that are not responses, such as `commits 3`, from the
    /// client lane to their node's lane. The [`outline`](Self::outline) then omits them.
    ///
    /// ```
    /// let mut run = diagram::space_time::SpaceTime::new("a write", ["n0"]);
    /// run.told(1_000, 0, "commits 3");
    /// run.told(2_000, 0, "answers 7");
    /// run.separate_responses(|text| text.starts_with("answers"));
    /// assert!(run.text().contains("commits 3") && !run.outline().contains("commits 3"));
    /// ```
    pub fn separate_responses(&mut self, is_response: impl Fn(&str) -> bool) {
        self.retain_in_client_lane(|_, text| is_response(text));
    }

    fn retain_in_client_lane(&mut self, stays: impl Fn(Option<u64>, &str) -> bool) {
        for moment in self.first.iter_mut().chain(&mut self.last) {
            if let EventKind::Response { node, request } = moment.kind
                && !stays(request, &moment.text)
            {
                moment.kind = EventKind::Status { node };
            }
        }
    }
}
