//! The separator between two events, for the fast path of the parser.

/// The text that has to stand between two events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Separator {
    LineBreak,
    Comma,
    /// White space. This is JSON.
    Space,
    /// White space as EDN has it, with commas.
    SpaceOfEdn,
}

impl Separator {
    /// The start of the next event, and the number of line breaks before it, if this separator stands at `start`.
    #[inline]
    pub(super) fn end(self, bytes: &[u8], start: usize) -> Option<(usize, u64)> {
        let (mut end, mut line_breaks, mut commas) = (start, 0_u64, 0_u64);
        while let Some(byte @ (b'\n' | b'\r' | b' ' | b',')) = bytes.get(end) {
            line_breaks = line_breaks.wrapping_add(u64::from(*byte == b'\n'));
            commas = commas.wrapping_add(u64::from(*byte == b','));
            end = end.wrapping_add(1);
        }
        let is_there = match self {
            Self::LineBreak => line_breaks > 0 && commas == 0,
            Self::Comma => commas == 1,
            Self::Space => end > start && commas == 0,
            Self::SpaceOfEdn => end > start,
        };
        is_there.then_some((end, line_breaks))
    }
}
