//! Portable kernels. They have no branch per entry, so that the compiler can vectorize them.

/// The number of entries compared between early-exit checks. With 32, LLVM 22 unrolls the block and
/// then fails to vectorize it, which is four times slower with AVX2.
const BLOCK: usize = 64;

/// The number of entries checked up front. They suffice to detect most concurrent clocks.
const PEEK: usize = 4;

/// Sets `own` to the pointwise maximum with `other`, up to the shorter length. Returns whether any
/// entry changed.
///
/// Avoids `max`, which compiles to masked stores on some targets, and to SSE2 code that is about
/// 14% slower.
#[inline(always)]
pub(super) fn join(own: &mut [u64], other: &[u64]) -> bool {
    let mut difference = 0;
    for (own, &other) in own.iter_mut().zip(other) {
        // NEON has a saturating subtraction of 64-bit numbers, which x86-64 lacks.
        if cfg!(target_arch = "aarch64") {
            difference |= raise(own, other);
            continue;
        }

        let change = (*own ^ other) & mask(*own < other);
        difference |= change;
        *own ^= change;
    }
    difference != 0
}

/// [`join`] with little-endian counters.
#[inline(always)]
pub(super) fn join_packed<const SIZE: usize>(own: &mut [u64], other: &[[u8; SIZE]]) -> bool {
    let mut difference = 0;
    for index in 0..own.len().min(other.len()) {
        difference |= raise(&mut own[index], widen(other[index]));
    }
    difference != 0
}

/// [`join_packed`] for less than a line. The constant limit makes the compiler unroll the loop.
#[inline(always)]
pub(super) fn join_packed_scalar<const SIZE: usize>(own: &mut [u64], other: &[[u8; SIZE]]) -> bool {
    let mut increases = 0;
    for index in 0..super::LINE - 1 {
        let (Some(own), Some(&other)) = (own.get_mut(index), other.get(index)) else { break };
        increases |= raise(own, widen(other));
    }
    increases != 0
}

/// Reads a little-endian counter of at most eight bytes.
#[inline(always)]
pub(crate) fn widen<const SIZE: usize>(packed: [u8; SIZE]) -> u64 {
    let mut bytes = [0; 8];
    bytes[..SIZE].copy_from_slice(&packed);
    u64::from_le_bytes(bytes)
}

/// The inverse of [`widen`], for a counter that fits.
#[inline(always)]
pub(crate) fn narrow<const SIZE: usize>(counter: u64) -> [u8; SIZE] {
    let mut packed = [0; SIZE];
    packed.copy_from_slice(&counter.to_le_bytes()[..SIZE]);
    packed
}

/// Sets `own` to the pointwise minimum with `other`, up to the shorter length. Returns whether any
/// entry changed.
#[inline(always)]
pub(super) fn meet(own: &mut [u64], other: &[u64]) -> bool {
    let mut difference = 0;
    for (own, &other) in own.iter_mut().zip(other) {
        let change = (*own ^ other) & mask(other < *own);
        difference |= change;
        *own ^= change;
    }
    difference != 0
}

/// Writes the pointwise maximum, up to the shortest of the three lengths.
#[inline(always)]
pub(super) fn join_into(out: &mut [u64], left: &[u64], right: &[u64]) {
    for ((out, &left), &right) in out.iter_mut().zip(left).zip(right) {
        *out = left.max(right);
    }
}

/// Returns whether any entry of `left` is smaller, and whether any entry of `right` is, up to the
/// shorter length. Exits early once both are true.
#[inline(always)]
pub(super) fn less(left: &[u64], right: &[u64]) -> (bool, bool) {
    // Check the first entries with a single branch. One branch per entry would be unpredictable.
    if let (Some(left), Some(right)) = (left.first_chunk::<PEEK>(), right.first_chunk::<PEEK>())
        && less_scalar(left, right) == (true, true)
    {
        return (true, true);
    }

    let shared = left.len().min(right.len());
    let (left_blocks, left_rest) = left.get(..shared).unwrap_or_default().as_chunks::<BLOCK>();
    let (right_blocks, right_rest) = right.get(..shared).unwrap_or_default().as_chunks::<BLOCK>();

    let (mut left_less, mut right_less) = (false, false);
    for (left, right) in left_blocks.iter().zip(right_blocks) {
        let block = less_in_block(left, right);
        left_less |= block.0;
        right_less |= block.1;
        if left_less && right_less {
            return (true, true);
        }
    }

    let rest = less_in_block(left_rest, right_rest);
    (left_less | rest.0, right_less | rest.1)
}

#[inline(always)]
fn less_in_block(left: &[u64], right: &[u64]) -> (bool, bool) {
    let (mut left_less, mut right_less) = (0, 0);
    for (&left, &right) in left.iter().zip(right) {
        left_less |= mask(left < right);
        right_less |= mask(right < left);
    }
    (left_less != 0, right_less != 0)
}

/// Applies `step` to each entry of `own`, up to the shorter length, and returns whether any
/// changed.
///
/// Intended for slices too short to benefit from SIMD. It processes fixed-size chunks, which the
/// compiler unrolls into scalar code.
#[inline(always)]
pub(super) fn update_scalar(
    own: &mut [u64],
    other: &[u64],
    step: fn(&mut u64, u64) -> u64,
) -> bool {
    let (own, other) = shared(own, other);
    let (own, own_rest) = own.as_chunks_mut::<4>();
    let (other, other_rest) = other.as_chunks::<4>();
    let mut changes = 0;
    for (own, other) in own.iter_mut().zip(other) {
        changes |= update_array(own, other, step);
    }

    let (own, own_rest) = own_rest.as_chunks_mut::<2>();
    let (other, other_rest) = other_rest.as_chunks::<2>();
    if let ([own], [other]) = (own, other) {
        changes |= update_array(own, other, step);
    }
    if let ([own], [other]) = (own_rest, other_rest) {
        changes |= step(own, *other);
    }
    changes != 0
}

/// Applies `step` to each entry of `own`. Returns zero if none changed.
#[inline(always)]
pub(super) fn update_array<const N: usize>(
    own: &mut [u64; N],
    other: &[u64; N],
    step: fn(&mut u64, u64) -> u64,
) -> u64 {
    let mut changes = 0;
    for (own, &other) in own.iter_mut().zip(other) {
        changes |= step(own, other);
    }
    changes
}

/// Raises an entry to `other`, and returns the increase. `max` would be vectorized even on targets
/// without a 64-bit maximum instruction, and take twice as long.
#[inline(always)]
pub(super) fn raise(own: &mut u64, other: u64) -> u64 {
    let increase = other.saturating_sub(*own);
    *own = own.wrapping_add(increase);
    increase
}

/// Lowers an entry to `other`, and returns the decrease.
#[inline(always)]
pub(super) fn lower(own: &mut u64, other: u64) -> u64 {
    let decrease = own.saturating_sub(other);
    *own = own.wrapping_sub(decrease);
    decrease
}

/// The scalar version of [`less`], for short slices.
#[inline(always)]
pub(super) fn less_scalar(left: &[u64], right: &[u64]) -> (bool, bool) {
    let (mut left_less, mut right_less) = (false, false);
    for (left, right) in left.iter().zip(right) {
        left_less |= left < right;
        right_less |= right < left;
    }
    (left_less, right_less)
}

/// Truncates both slices to the shorter length.
#[inline(always)]
pub(super) fn shared<'a, 'b>(own: &'a mut [u64], other: &'b [u64]) -> (&'a mut [u64], &'b [u64]) {
    let shared = own.len().min(other.len());
    let own = own.get_mut(..shared).unwrap_or_default();
    (own, other.get(..shared).unwrap_or_default())
}

/// All ones if `condition` is true, otherwise zero.
#[inline(always)]
fn mask(condition: bool) -> u64 {
    u64::from(condition).wrapping_neg()
}
