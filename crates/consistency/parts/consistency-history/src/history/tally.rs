//! Statistics of a history: the outcomes of each function.

use alloc::{collections::BTreeMap, string::String};

use super::{EventKind, Function, History, marks::has_result, values::Code};

/// The outcomes of the calls of one function. See [`History::outcomes`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Outcomes {
    /// The number of calls.
    pub calls: u64,
    /// The calls that returned `ok`, excluding rejected updates.
    pub succeeded: u64,
    /// The calls that certainly had no effect: a `fail`, or an update that returned `false`.
    pub failed: u64,
    /// The successful calls whose result was not recorded.
    pub unrecorded: u64,
    /// The line of the first completion without its result.
    pub first_unrecorded_line: Option<u64>,
}

impl Outcomes {
    /// Adds the outcomes in another part of the same history.
    pub fn add(&mut self, other: &Self) {
        self.calls = self.calls.saturating_add(other.calls);
        self.succeeded = self.succeeded.saturating_add(other.succeeded);
        self.failed = self.failed.saturating_add(other.failed);
        self.unrecorded = self.unrecorded.saturating_add(other.unrecorded);
        let lines = self.first_unrecorded_line.into_iter().chain(other.first_unrecorded_line);
        self.first_unrecorded_line = lines.min();
    }
}

impl History {
    /// The outcomes of each function, by its name. O(n log functions).
    ///
    /// ```
    /// use consistency::{Format, parse};
    ///
    /// let text = b"{:process 0, :type :invoke, :f :write, :value 1} {:process 0, :type :fail, :f :write}";
    /// let writes = parse(text, Format::JepsenEdn)?.outcomes()["write"];
    /// assert_eq!((writes.calls, writes.succeeded, writes.failed), (1, 0, 1));
    /// # Ok::<(), consistency::Error>(())
    /// ```
    #[must_use]
    pub fn outcomes(&self) -> BTreeMap<String, Outcomes> {
        let mut functions: BTreeMap<&Function, Outcomes> = BTreeMap::new();
        for [call, end] in self.pairs.iter().map(|pair| pair.map(|index| index as usize)) {
            if let Some(function) = self.table.function_of(call) {
                functions.entry(function).or_default().add(&self.outcome(function, end));
            }
        }

        let mut by_name = BTreeMap::new();
        by_name.extend(functions.into_iter().map(|(function, all)| (function.name().into(), all)));
        by_name
    }

    /// The outcome of the operation whose completion has this index.
    fn outcome(&self, function: &Function, end: usize) -> Outcomes {
        let call = Outcomes { calls: 1, ..Outcomes::default() };
        if self.is_unrecorded(end) {
            let first_unrecorded_line = self.lines.get(end);
            return Outcomes { succeeded: 1, unrecorded: 1, first_unrecorded_line, ..call };
        }

        // A register may hold `false`, and its write repeats the value.
        let is_rejected = matches!(self.table.key_and_value(end), Some([_, Code::FALSE]))
            && !has_result(function.name())
            && !matches!(function, Function::Write | Function::Put);
        match self.table.kind(end) {
            Some(EventKind::Ok) if !is_rejected => Outcomes { succeeded: 1, ..call },
            Some(EventKind::Ok | EventKind::Fail) => Outcomes { failed: 1, ..call },
            _ => call,
        }
    }
}
