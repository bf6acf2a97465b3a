//! Incarnation numbers: each start of a node has one, which is durable before any peer sees it.

use alloc::vec::Vec;

use transport::Token;

/// The largest accepted incarnation, session, snapshot or event number: 2⁴⁸.
///
/// These numbers only increase, so a single corrupted huge value would make all later ones look
/// stale. Messages with a larger number are therefore rejected and counted. A correct node would
/// need nearly nine years at a million per second to reach the limit. This is no defence against a
/// malicious peer.
///
/// ```
/// assert_eq!(snapshot::NUMBER_MAX, 1 << 48);
/// ```
pub const NUMBER_MAX: u64 = 1 << 48;

/// The maximum overhead that a wrapper adds to a message or record: six integers.
pub(crate) const WRAP_BYTES_MAX: usize = 64;

/// Whether the number is in the range from 1 to the maximum.
pub(crate) const fn is_number(number: u64) -> bool {
    number > 0 && number <= NUMBER_MAX
}

/// The number of random low bits in a randomized incarnation. The higher bits count restarts.
const DRAWN_BITS: u32 = 24;
/// The range of the random part.
pub(crate) const DRAWN: u64 = 1 << DRAWN_BITS;

/// The incarnation that follows `former`, which is 0 if there was none.
///
/// A node that lost its disk restarts the count, but gets a different random part, so peers do not
/// confuse it with an earlier incarnation.
pub(crate) const fn drawn_after(former: u64, drawn: u64) -> u64 {
    let next = if former == 0 { 1 } else { (former >> DRAWN_BITS).saturating_add(1) << DRAWN_BITS };

    // The random part must not carry into the restart count.
    let last = next | (DRAWN - 1);
    let number = next.saturating_add(drawn);
    let number = if number < last { number } else { last };
    if number < NUMBER_MAX { number } else { NUMBER_MAX }
}

/// The restart count of a randomized incarnation, starting at 1.
pub(crate) const fn count_of(incarnation: u64) -> u64 {
    (incarnation >> DRAWN_BITS).saturating_add(1)
}

/// The incarnation of a node. A new one begins with each recovery.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Incarnation {
    pub(crate) number: u64,
    /// The record of the incarnation; `None` if it is not yet persisted.
    pub(crate) token: Option<Token>,
    /// Everything up to this token is durable.
    pub(crate) durable: Token,
}

impl Incarnation {
    /// The first incarnation of a node without records.
    pub(crate) const fn first() -> Self {
        Self { number: 1, token: None, durable: Token::NONE }
    }

    /// The incarnation after those in the records, of which `numbers` has one entry each.
    pub(crate) fn after(mut numbers: Vec<(Token, u64)>) -> Result<Self, Token> {
        // A checkpoint may precede the older records that it keeps.
        numbers.sort_by_key(|&(token, _)| token);

        let mut incarnation = Self::first();
        let mut newest = 0;
        for (token, number) in numbers {
            // Incarnations are counted from 1, and they never decrease from one record to the next.
            if number == 0 || number < newest || number >= NUMBER_MAX {
                return Err(token);
            }
            newest = number;
            incarnation.number = number.saturating_add(1);
            incarnation.durable = token;
        }
        Ok(incarnation)
    }

    /// Adds the random part, before the incarnation is persisted.
    pub(crate) const fn draw(&mut self, drawn: u64) {
        self.number = drawn_after(self.number.saturating_sub(1), drawn);
    }

    pub(crate) fn on_durable(&mut self, token: Token) {
        self.durable = self.durable.max(token);
    }

    /// The token for which every mention of this incarnation must wait.
    pub(crate) fn gate(&self) -> Token {
        self.token.unwrap_or(Token::NONE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_may_precede_the_records_of_an_earlier_incarnation() {
        let entry = |(token, number)| (Token(token), number);
        let after = |log: [(u64, u64); 2]| Incarnation::after(log.map(entry).into());
        let next = Incarnation { number: 3, token: None, durable: Token(9) };
        assert_eq!(after([(9, 2), (4, 1)]), Ok(next));
        assert_eq!(after([(4, 2), (9, 1)]), Err(Token(9)));
    }

    #[test]
    fn drawn_incarnations_grow_and_are_counted() {
        for drawn in [0, 7, DRAWN - 1, u64::MAX] {
            let mut former = 0;
            for count in 1..100 {
                let next = drawn_after(former, drawn);
                assert!(next > former && is_number(next));
                assert_eq!(count_of(next), count);
                former = next;
            }
            // A version that did not draw counted 1, 2, 3.
            assert!(drawn_after(3, drawn) >= DRAWN);
            assert!(drawn_after(NUMBER_MAX - 1, drawn) == NUMBER_MAX);
        }
    }
}
