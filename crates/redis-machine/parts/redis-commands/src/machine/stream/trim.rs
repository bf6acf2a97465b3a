//! The options `MAXLEN` and `MINID` of `XADD` and `XTRIM`.

use super::super::values::Kind;
use super::super::{Args, Error, is_keyword, non_negative, number};
use super::{Id, Stream};

/// The trimming options parsed so far.
#[derive(Clone, Copy, Default)]
pub(super) struct Trim {
    keep: Option<Keep>,
    /// `~`: only whole blocks are removed.
    is_approximate: bool,
    limit: Option<usize>,
}

/// The entries to retain.
#[derive(Clone, Copy)]
enum Keep {
    Last(usize),
    From(Id),
}

/// The default `LIMIT` of an approximate trim.
const DEFAULT_LIMIT: usize = 10_000;

impl Trim {
    /// Parses one trimming option, and returns the number of arguments consumed: 0 for other
    /// options.
    pub(super) fn option(&mut self, args: Args<'_>) -> Result<usize, Error> {
        let is_len = is_keyword(args[0], "MAXLEN");
        match args {
            [word, _, ..] if is_len || is_keyword(word, "MINID") => {
                if self.keep.is_some() {
                    return Err(
                        "ERR syntax error, MAXLEN and MINID options at the same time are not compatible",
                    );
                }
                let has_operator = args.len() > 2 && matches!(args[1], b"~" | b"=");
                self.is_approximate = has_operator && args[1] == b"~";
                let threshold = args[1 + usize::from(has_operator)];
                self.keep = Some(if is_len {
                    let len = non_negative(number(threshold)?);
                    Keep::Last(len.ok_or("ERR The MAXLEN argument must be >= 0.")?)
                } else {
                    Keep::From(Id::parse(threshold, 0)?)
                });
                Ok(2 + usize::from(has_operator))
            }
            [word, limit, ..] if is_keyword(word, "LIMIT") => {
                let limit = non_negative(number(limit)?);
                self.limit = Some(limit.ok_or("ERR The LIMIT argument must be >= 0.")?);
                Ok(2)
            }
            _ => Ok(0),
        }
    }

    /// Validates the options. Returns `None` if no trimming was requested.
    pub(super) fn finish(self) -> Result<Option<Self>, Error> {
        match (self.keep, self.limit) {
            (None, Some(1..)) => {
                Err("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
            }
            (Some(_), Some(_)) if !self.is_approximate => {
                Err("ERR syntax error, LIMIT cannot be used without the special ~ option")
            }
            (keep, _) => Ok(keep.map(|_| self)),
        }
    }

    /// Removes entries, and returns how many.
    pub(super) fn apply(self, stream: &mut Stream) -> usize {
        let len = stream.len();
        let excess = match self.keep {
            Some(Keep::Last(len_max)) => len.saturating_sub(len_max),
            Some(Keep::From(id)) => stream.entries.place(id),
            None => 0,
        };
        if !self.is_approximate {
            stream.entries.remove_first(excess);
            return excess;
        }

        // `LIMIT 0` means no limit.
        let limit =
            self.limit.map_or(DEFAULT_LIMIT, |limit| if limit == 0 { usize::MAX } else { limit });
        let removed_max = excess.min(limit);
        let mut removed = 0;
        while removed < removed_max {
            let block = stream.entries.first_block();
            if removed + block > removed_max {
                break;
            }
            stream.entries.remove_first(block);
            removed += block;
        }
        removed
    }
}
