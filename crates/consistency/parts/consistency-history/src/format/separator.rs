//! The separator between two events, for the fast path of the parser.

/// The required text between two events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Separator {
    LineBreak,
    Comma,
    /// JSON whitespace.
    Space,
    /// EDN whitespace, which includes commas.
    EdnSpace,
}

impl Separator {
    /// Matches the separator at `start`. Returns the offset of the next event and the number of
    /// line breaks skipped.
    #[inline]
    pub(super) fn end(self, bytes: &[u8], start: usize) -> Option<(usize, u64)> {
        let (mut end, mut line_breaks, mut commas) = (start, 0_u64, 0_u64);
        while let Some(byte @ (b'\n' | b'\r' | b' ' | b',')) = bytes.get(end) {
            line_breaks = line_breaks.wrapping_add(u64::from(*byte == b'\n'));
            commas = commas.wrapping_add(u64::from(*byte == b','));
            end = end.wrapping_add(1);
        }

        let is_present = match self {
            Self::LineBreak => line_breaks > 0 && commas == 0,
            Self::Comma => commas == 1,
            Self::Space => end > start && commas == 0,
            Self::EdnSpace => end > start,
        };
        is_present.then_some((end, line_breaks))
    }
}
