//! Incarnations: each start of a node has a number, which is durable before another node receives it.

use transport::{Stored, Token};

/// The greatest incarnation, session, snapshot and event number that is accepted: 2⁴⁸.
///
/// Numbers only grow, so a number that a fault has made enormous would make all later ones stale. No node counts that
/// far: at a million a second it takes nearly nine years. A message with a greater number is refused and counted. This
/// is no defence against a malicious peer.
///
/// ```
/// assert_eq!(snapshot::NUMBER_MAX, 1 << 48);
/// ```
pub const NUMBER_MAX: u64 = 1 << 48;

/// How many bytes a wrapper adds at most to a message or a record of the process inside: six numbers.
pub(crate) const WRAP_BYTES_MAX: usize = 64;

/// Whether the number is in the range from 1 to the maximum.
pub(crate) const fn is_number(number: u64) -> bool {
    number > 0 && number <= NUMBER_MAX
}

/// The bits of a drawn incarnation that are drawn. Those above count the earlier incarnations.
const DRAWN_BITS: u32 = 24;
/// The numbers from which a drawn incarnation chooses.
pub(crate) const DRAWN: u64 = 1 << DRAWN_BITS;

/// The incarnation that follows `former`, which is 0 if there was none.
///
/// A node that lost its disk counts from the beginning, but draws another number, so a peer does not take the new
/// incarnation for a former one. All numbers grow with the count.
pub(crate) const fn drawn_after(former: u64, drawn: u64) -> u64 {
    let next = if former == 0 { 1 } else { (former >> DRAWN_BITS).saturating_add(1) << DRAWN_BITS };
    let last = next | (DRAWN - 1);
    let number = next.saturating_add(drawn);
    let number = if number < last { number } else { last };
    if number < NUMBER_MAX { number } else { NUMBER_MAX }
}

/// The count of a drawn incarnation, from 1.
pub(crate) const fn count_of(incarnation: u64) -> u64 {
    (incarnation >> DRAWN_BITS).saturating_add(1)
}

/// The incarnation of a node. A new one begins with each recovery.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Life {
    pub(crate) incarnation: u64,
    /// The record of the incarnation; `None` if it is not yet persisted.
    pub(crate) token: Option<Token>,
    /// Everything up to this token is durable.
    pub(crate) durable: Token,
}

impl Life {
    /// The first incarnation of a node without records.
    pub(crate) const fn first() -> Self {
        Self { incarnation: 1, token: None, durable: Token::NONE }
    }

    /// The incarnation after those in the records.
    pub(crate) fn after<R>(
        records: &[Stored<R>],
        incarnation: impl Fn(&R) -> u64,
    ) -> Result<Self, Token> {
        let mut life = Self::first();
        let mut newest = 0;
        for Stored { token, record } in records {
            let told = incarnation(record);
            // Incarnations are counted from 1, and they never decrease from one record to the next.
            if told == 0 || told < newest || told >= NUMBER_MAX {
                return Err(*token);
            }
            newest = told;
            life.incarnation = told.saturating_add(1);
            life.durable = *token;
        }
        Ok(life)
    }

    /// Draws the incarnation, before its record is written.
    pub(crate) const fn draw(&mut self, drawn: u64) {
        self.incarnation = drawn_after(self.incarnation.saturating_sub(1), drawn);
    }

    pub(crate) fn hear_durable(&mut self, token: Token) {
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
