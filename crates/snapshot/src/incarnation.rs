//! Incarnation numbers: each start of a node has one, which is durable before any peer sees it.

use alloc::vec::Vec;

use transport::Token;

/// The largest accepted incarnation, session, snapshot or event number: 2⁴⁸.
///
/// These numbers only increase, so a single corrupted huge value would make all later ones look
/// stale. Messages with a larger number are therefore rejected and counted. A correct node would
/// need nearly nine years at a million per second to reach the limit. This does not protect against
/// a malicious peer.
pub const NUMBER_MAX: u64 = 1 << 48;

/// The maximum overhead that a wrapper adds to a message or record: six integers.
pub(crate) const WRAP_BYTES_MAX: usize = 64;

/// Whether the number is in the range from 1 to the maximum.
pub(crate) const fn is_valid_number(number: u64) -> bool {
    number > 0 && number <= NUMBER_MAX
}

/// The number of random low bits in a randomized incarnation. The higher bits count restarts.
const RANDOM_BITS: u32 = 24;
/// The range of the random part.
pub(crate) const RANDOM_RANGE: u64 = 1 << RANDOM_BITS;

/// The incarnation that follows `previous`, which is 0 if there was none.
///
/// A node that lost its disk restarts the count, but gets a different random part, so peers do not
/// confuse it with an earlier incarnation.
pub(crate) const fn next_randomized(previous: u64, random: u64) -> u64 {
    let next =
        if previous == 0 { 1 } else { (previous >> RANDOM_BITS).saturating_add(1) << RANDOM_BITS };

    // The random part must not carry into the restart count.
    let last = next | (RANDOM_RANGE - 1);
    let number = next.saturating_add(random);
    let number = if number < last { number } else { last };
    if number < NUMBER_MAX { number } else { NUMBER_MAX }
}

/// The restart count of a randomized incarnation, starting at 1.
pub(crate) const fn restart_count(incarnation: u64) -> u64 {
    (incarnation >> RANDOM_BITS).saturating_add(1)
}

/// The incarnation of a node. A new one begins with each recovery.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Incarnation {
    pub(crate) number: u64,
    /// The token of the record that stores this incarnation; `None` if it is not yet persisted.
    pub(crate) token: Option<Token>,
    /// Everything up to this token is durable.
    pub(crate) durable: Token,
}

impl Incarnation {
    /// The first incarnation of a node without records.
    pub(crate) const fn first() -> Self {
        Self { number: 1, token: None, durable: Token::NONE }
    }

    /// The incarnation that follows those in the log. `numbers` has the token and incarnation of
    /// each record. Fails with the token of the first invalid record.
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
    pub(crate) const fn randomize(&mut self, random: u64) {
        self.number = next_randomized(self.number.saturating_sub(1), random);
    }

    pub(crate) fn on_durable(&mut self, token: Token) {
        self.durable = self.durable.max(token);
    }

    /// The record that must be durable before this incarnation number is sent to a peer.
    pub(crate) fn gate(&self) -> Token {
        self.token.unwrap_or(Token::NONE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recovery_orders_records_by_token() {
        let entry = |(token, number)| (Token(token), number);
        let after = |log: [(u64, u64); 2]| Incarnation::after(log.map(entry).into());
        let next = Incarnation { number: 3, token: None, durable: Token(9) };
        assert_eq!(after([(9, 2), (4, 1)]), Ok(next));
        assert_eq!(after([(4, 2), (9, 1)]), Err(Token(9)));
    }

    #[test]
    fn randomized_incarnations_increase_and_count_restarts() {
        for random in [0, 7, RANDOM_RANGE - 1, u64::MAX] {
            let mut previous = 0;
            for count in 1..100 {
                let next = next_randomized(previous, random);
                assert!(next > previous && is_valid_number(next));
                assert_eq!(restart_count(next), count);
                previous = next;
            }

            // Earlier versions numbered incarnations 1, 2, 3, without a random part.
            assert!(next_randomized(3, random) >= RANDOM_RANGE);
            assert!(next_randomized(NUMBER_MAX - 1, random) == NUMBER_MAX);
        }
    }
}
