//! `SORT` and `SORT_RO`.

use std::borrow::Cow;
use std::cmp::Ordering;

use super::hash::Hash;
use super::keyspace::Keyspace;
use super::list::List;
use super::meter::{Meter, SEARCH, VISIT};
use super::notifications::classes::LIST;
use super::set::Set;
use super::table::{CommandSpec, ONE, read, write};
use super::values::Kind;
use super::{Args, Done, Error, SYNTAX, V3, is_keyword, non_negative, number};
use crate::Replies;

pub(super) const COMMANDS: &[CommandSpec] = &[
    write("SORT", -2, ONE, sort).may_grow().since(V3).copies(),
    read("SORT_RO", -2, ONE, sort_ro).since(V3),
];

/// The memory of one value of a `GET` pattern, excluding its bytes.
const SLOT_BYTES: u64 = 24;

const NOT_NUMBERS: Error = "ERR One or more scores can't be converted into double";

type Text<'a> = Cow<'a, [u8]>;

/// The parsed options of `SORT`.
#[derive(Clone, Debug)]
struct SortOptions<'a> {
    by: Option<&'a [u8]>,
    /// The `GET` patterns.
    get_patterns: Vec<&'a [u8]>,
    limit: Option<(i64, i64)>,
    is_descending: bool,
    is_alpha: bool,
    target: Option<&'a [u8]>,
}

impl<'a> SortOptions<'a> {
    fn new(options: Args<'a>) -> Result<Self, Error> {
        let mut order = Self {
            by: None,
            get_patterns: Vec::new(),
            limit: None,
            is_descending: false,
            is_alpha: false,
            target: None,
        };
        let mut options = options.iter();
        while let Some(option) = options.next() {
            let mut next = || options.next().copied().ok_or(SYNTAX);
            match () {
                () if is_keyword(option, "ASC") => order.is_descending = false,
                () if is_keyword(option, "DESC") => order.is_descending = true,
                () if is_keyword(option, "ALPHA") => order.is_alpha = true,
                () if is_keyword(option, "LIMIT") => {
                    let (start, count) = (next()?, next()?);
                    order.limit = Some((number(start)?, number(count)?));
                }
                () if is_keyword(option, "STORE") => order.target = Some(next()?),
                () if is_keyword(option, "BY") => order.by = Some(next()?),
                () if is_keyword(option, "GET") => order.get_patterns.push(next()?),
                () => return Err(SYNTAX),
            }
        }
        Ok(order)
    }

    /// Whether sorting is skipped, which a `BY` pattern without `*` requests.
    fn keeps_order(&self) -> bool {
        self.by.is_some_and(|by| !by.contains(&b'*'))
    }

    /// Sorts the elements and applies `LIMIT`.
    fn apply<'b>(&self, keys: &'b Keyspace, elements: &mut Vec<Text<'b>>) -> Done {
        if self.keeps_order() {
            if self.is_descending {
                elements.reverse();
            }
        } else {
            let len = elements.len();
            let by = |element: &Text<'b>| -> Result<_, Error> {
                let weight = look_up(keys, self.by.unwrap_or(b"#"), element)?;
                let weight_len = weight.as_ref().map_or(0, |weight| weight.len());
                charge_sorting(len, element.len() + weight_len, &keys.meter)?;
                Ok(weight)
            };
            if self.is_alpha {
                let weighted = elements.drain(..).map(|item| Ok((by(&item)?, item)));
                let mut weighted: Vec<_> = weighted.collect::<Result<_, Error>>()?;
                let is_binary = self.target.is_some() || !keys.version().ends_sort_keys_at_nul();
                weighted.sort_by(|a, b| {
                    self.directed(sort_key(&a.0, is_binary).cmp(&sort_key(&b.0, is_binary)))
                });
                elements.extend(weighted.into_iter().map(|(_, element)| element));
            } else {
                let weigh =
                    |item: Text<'b>| Ok((by(&item)?.map_or(Ok(0.0), |by| score(&by))?, item));
                let weighted = elements.drain(..).map(weigh);
                let mut weighted: Vec<(f64, Text<'b>)> = weighted.collect::<Result<_, Error>>()?;
                weighted
                    .sort_by(|a, b| self.directed(a.0.total_cmp(&b.0).then_with(|| a.1.cmp(&b.1))));
                elements.extend(weighted.into_iter().map(|(_, element)| element));
            }
        }
        if let Some((start, count)) = self.limit {
            let start = non_negative(start).unwrap_or(0).min(elements.len());
            elements.drain(..start);
            elements.truncate(usize::try_from(count).unwrap_or(usize::MAX));
        }
        Ok(())
    }

    const fn directed(&self, order: Ordering) -> Ordering {
        if self.is_descending { order.reverse() } else { order }
    }
}

/// Charges for the comparisons of one element of size `bytes` in a sort of `len` elements.
pub(super) fn charge_sorting(len: usize, bytes: usize, meter: &Meter) -> Done {
    let comparisons = len.max(2).ilog2() as usize;
    meter.each(comparisons, VISIT)?;
    meter.copy(bytes.saturating_mul(comparisons))
}

/// The bytes to compare. Redis uses the whole string with `STORE`, and otherwise stops at a NUL.
fn sort_key<'a>(text: &'a Option<Text<'_>>, is_binary: bool) -> Option<&'a [u8]> {
    let text = text.as_deref()?;
    let zero = text.iter().position(|&byte| byte == 0).filter(|_| !is_binary);
    Some(&text[..zero.unwrap_or(text.len())])
}

/// Parses a numeric sort key. An empty string is zero, as in C.
fn score(text: &[u8]) -> Result<f64, Error> {
    let text = std::str::from_utf8(text).map_err(|_| NOT_NUMBERS)?.trim_start();
    let score: f64 = if text.is_empty() { 0.0 } else { text.parse().map_err(|_| NOT_NUMBERS)? };
    // Adding zero normalizes -0.0 to 0.0.
    if score.is_nan() { Err(NOT_NUMBERS) } else { Ok(score + 0.0) }
}

/// Substitutes `element` into `pattern`, and reads that key or hash field. `#` is the element
/// itself.
fn look_up<'a>(
    keys: &'a Keyspace,
    pattern: &[u8],
    element: &Text<'a>,
) -> Result<Option<Text<'a>>, Error> {
    if pattern == b"#" {
        return keys.meter.charge(2 * VISIT).map(|()| Some(element.clone()));
    }
    keys.meter.element(SEARCH, pattern)?;
    keys.meter.copy(element.len())?;
    let Some(star) = pattern.iter().position(|&byte| byte == b'*') else { return Ok(None) };
    let (before, after) = (&pattern[..star], &pattern[star + 1..]);
    let arrow = after.windows(2).position(|two| two == b"->").filter(|at| at + 2 < after.len());
    let end = arrow.unwrap_or(after.len());
    let key = [before, element, &after[..end]].concat();
    let value = match arrow {
        Some(arrow) => {
            let hash = keys.value::<Hash>(&key).ok().flatten();
            hash.and_then(|hash| hash.get(&after[arrow + 2..]))
        }
        None => keys.text(&key).ok().flatten(),
    };
    Ok(value.map(Cow::Borrowed))
}

/// Returns the sorted elements, or the values of the `GET` patterns for each of them.
fn sorted<'a>(
    keys: &'a Keyspace,
    key: &[u8],
    order: &SortOptions<'_>,
) -> Result<Vec<Option<Text<'a>>>, Error> {
    let mut elements = match keys.get(key) {
        Some(entry) => entry.sortable().ok_or(super::WRONG_TYPE)?,
        None => Vec::new(),
    };
    keys.meter.each(elements.len(), VISIT)?;

    // Sets are unordered, so stored results and scripts get a sorted order.
    let is_set = keys.value::<Set>(key).is_ok();
    if is_set && order.target.is_some() {
        let len = elements.len();
        elements.iter().try_for_each(|element| charge_sorting(len, element.len(), &keys.meter))?;
        elements.sort();
    }
    let is_in_script = keys.scripts.is_running && keys.version().sorts_sets_in_scripts();
    if is_set && is_in_script && order.keeps_order() {
        SortOptions { by: None, is_alpha: true, ..order.clone() }.apply(keys, &mut elements)?;
    } else {
        order.apply(keys, &mut elements)?;
    }

    if order.get_patterns.is_empty() {
        return Ok(elements.into_iter().map(Some).collect());
    }
    // Each further pattern multiplies the memory that the elements already take.
    let further = elements.len() as u64 * (order.get_patterns.len() as u64 - 1);
    keys.meter.allocate(further.saturating_mul(SLOT_BYTES));
    let mut values = Vec::new();
    for element in &elements {
        for pattern in &order.get_patterns {
            values.push(look_up(keys, pattern, element)?);
        }
    }
    Ok(values)
}

fn sort_ro(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let order = SortOptions::new(&args[2..])?;
    if order.target.is_some() {
        return Err(SYNTAX);
    }
    let values = sorted(keys, args[1], &order)?;
    out.array(values.len());
    values.iter().try_for_each(|value| keys.meter.optional(value.as_deref(), out))
}

fn sort(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let order = SortOptions::new(&args[2..])?;
    let Some(target) = order.target else {
        return sort_ro(keys, args, out);
    };
    let mut list = List::default();
    for value in sorted(keys, args[1], &order)? {
        let value = value.unwrap_or_default();
        keys.meter.insert(SEARCH, &value)?;
        list.load(&[&value]);
    }
    out.integer(list.len() as i64);
    keys.store(target, list, LIST, b"sortstore");
    Ok(())
}
