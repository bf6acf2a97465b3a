//! The options `MAXLEN` and `MINID` of `XADD` and `XTRIM`.

use super::super::values::Kind;
use super::super::{Args, Error, is, natural, number};
use super::{Id, Stream};

/// The options as far as they were read.
#[derive(Clone, Copy, Default)]
pub(super) struct Trim {
    keep: Option<Keep>,
    /// Whether only whole blocks go.
    is_rough: bool,
    limit: Option<usize>,
}

/// The entries that stay.
#[derive(Clone, Copy)]
enum Keep {
    Last(usize),
    From(Id),
}

/// A rough cut removes so many entries at most, unless it says another number.
const ROUGH_MAX: usize = 10_000;

impl Trim {
    /// Reads an option, and returns how many arguments it has. None: it is another one.
    pub(super) fn option(&mut self, args: Args<'_>) -> Result<usize, Error> {
        let is_len = is(args[0], "MAXLEN");
        match args {
            [word, _, ..] if is_len || is(word, "MINID") => {
                if self.keep.is_some() {
                    return Err(
                        "ERR syntax error, MAXLEN and MINID options at the same time are not compatible",
                    );
                }
                let has_sign = args.len() > 2 && matches!(args[1], b"~" | b"=");
                self.is_rough = has_sign && args[1] == b"~";
                let threshold = args[1 + usize::from(has_sign)];
                self.keep = Some(if is_len {
                    let len = natural(number(threshold)?);
                    Keep::Last(len.ok_or("ERR The MAXLEN argument must be >= 0.")?)
                } else {
                    Keep::From(Id::parse(threshold, 0)?)
                });
                Ok(2 + usize::from(has_sign))
            }
            [word, limit, ..] if is(word, "LIMIT") => {
                let limit = natural(number(limit)?);
                self.limit = Some(limit.ok_or("ERR The LIMIT argument must be >= 0.")?);
                Ok(2)
            }
            _ => Ok(0),
        }
    }

    /// The whole option. `None`: nothing goes.
    pub(super) fn finish(self) -> Result<Option<Self>, Error> {
        match (self.keep, self.limit) {
            (None, Some(1..)) => {
                Err("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
            }
            (Some(_), Some(_)) if !self.is_rough => {
                Err("ERR syntax error, LIMIT cannot be used without the special ~ option")
            }
            (keep, _) => Ok(keep.map(|_| self)),
        }
    }

    /// Removes entries, and returns how many.
    pub(super) fn apply(self, stream: &mut Stream) -> usize {
        let len = stream.len();
        let excess = match self.keep {
            Some(Keep::Last(most)) => len.saturating_sub(most),
            Some(Keep::From(id)) => stream.entries.place(id),
            None => 0,
        };
        if !self.is_rough {
            stream.entries.remove_first(excess);
            return excess;
        }
        // Zero is no limit.
        let limit =
            self.limit.map_or(ROUGH_MAX, |limit| if limit == 0 { usize::MAX } else { limit });
        let most = excess.min(limit);
        let mut removed = 0;
        while removed < most {
            let block = stream.entries.first_block();
            if removed + block > most {
                break;
            }
            stream.entries.remove_first(block);
            removed += block;
        }
        removed
    }
}
