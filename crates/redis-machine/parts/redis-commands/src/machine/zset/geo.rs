//! Geospatial commands, on sorted sets whose scores are geohashes.

use redis_types::geohash::{Place, Shape};

use super::super::keyspace::Keyspace;
use super::super::meter::{Meter, SEARCH};
use super::super::notifications::classes::ZSET;
use super::super::sort::charge_sorting;
use super::super::{Args, Done, Error, SYNTAX, is_keyword, non_negative, number};
use super::{AddOptions, NOT_A_FLOAT, SortedSet, put, score};
use crate::Replies;

const NO_MEMBER: Error = "ERR could not decode requested zset member";

/// The cost of computing a distance.
const DISTANCE_STEPS: u64 = 8;
/// The cost of printing a distance or a coordinate.
const NUMBER_STEPS: u64 = 20;

fn parse_point(longitude: &[u8], latitude: &[u8]) -> Result<Place, String> {
    let degrees = score::parse(longitude).zip(score::parse(latitude)).ok_or(NOT_A_FLOAT)?;
    let error = || format!("ERR invalid longitude,latitude pair {:.6},{:.6}", degrees.0, degrees.1);
    Place::new(degrees.0, degrees.1).ok_or_else(error)
}

/// Parses a unit, and returns its length in metres.
fn unit(word: &[u8]) -> Result<f64, Error> {
    const UNITS: [(&str, f64); 4] = [("m", 1.0), ("km", 1_000.0), ("ft", 0.3048), ("mi", 1_609.34)];
    let known = UNITS.iter().find(|(name, _)| is_keyword(word, name));
    known.map(|unit| unit.1).ok_or("ERR unsupported unit provided. please use M, KM, FT, MI")
}

/// `GEOADD key [NX | XX] [CH] longitude latitude member ...`.
pub(super) fn geoadd(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    const OPTIONS: [&str; 3] = ["NX", "XX", "CH"];
    let (mut has, mut first) = ([false; OPTIONS.len()], 2);
    while let Some(word) =
        args.get(first).and_then(|it| OPTIONS.iter().position(|word| is_keyword(it, word)))
    {
        (has[word], first) = (true, first + 1);
    }
    let [nx, xx, ch] = has;
    let (points, remainder) = args[first..].as_chunks();
    if points.is_empty() || !remainder.is_empty() || nx && xx {
        return Err(SYNTAX);
    }
    let pairs = points.iter().map(|&[longitude, latitude, member]| {
        Ok((parse_point(longitude, latitude)?.score(), member))
    });
    let pairs = match pairs.collect::<Result<Vec<_>, String>>() {
        Ok(pairs) => pairs,
        Err(text) => {
            out.error(&text);
            return Ok(());
        }
    };
    let must_exist = (nx || xx).then_some(xx);
    let add_options =
        AddOptions { must_exist, only_greater: false, only_less: false, is_increment: false };
    put(keys, args[1], &pairs, add_options, ch, out)
}

/// The position of a member.
fn find(set: Option<&SortedSet>, member: &[u8]) -> Option<Place> {
    set?.score(member).map(Place::from_score)
}

fn write_distance(metres: f64, out: &mut Replies<'_>) {
    out.bulk(format!("{metres:.4}").as_bytes());
}

fn write_point(point: Place, out: &mut Replies<'_>) {
    out.array(2);
    for degrees in [point.longitude, point.latitude] {
        let digits = format!("{degrees:.17}");
        let digits = digits.trim_end_matches('0').trim_end_matches('.');
        out.double(if digits == "-0" { b"0" } else { digits.as_bytes() });
    }
}

pub(super) fn geodist(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let unit = match args[4..] {
        [] => 1.0,
        [word] => unit(word)?,
        _ => return Err(SYNTAX),
    };
    let set = keys.value::<SortedSet>(args[1])?;
    match find(set, args[2]).zip(find(set, args[3])) {
        Some((first, second)) => write_distance(first.distance(second) / unit, out),
        None => out.null(),
    }
    Ok(())
}

pub(super) fn geohash(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let set = keys.value::<SortedSet>(args[1])?;
    out.array(args.len() - 2);
    for member in &args[2..] {
        out.optional(find(set, member).map(Place::text).as_ref().map(|text| &text[..]));
    }
    Ok(())
}

pub(super) fn geopos(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let set = keys.value::<SortedSet>(args[1])?;
    out.array(args.len() - 2);
    for member in &args[2..] {
        match find(set, member) {
            Some(point) => write_point(point, out),
            None => out.null_array(),
        }
    }
    Ok(())
}

#[derive(Clone, Copy, PartialEq)]
enum Order {
    Any,
    Nearest,
    Farthest,
}

/// A parsed `GEOSEARCH` or `GEORADIUS` query.
struct Search<'a> {
    /// `None` if the center is a member of a key that does not exist.
    center: Option<Place>,
    shape: Option<(Shape, f64)>,
    order: Order,
    count: Option<usize>,
    takes_any: bool,
    /// The flags `WITHDIST`, `WITHHASH` and `WITHCOORD`.
    with: [bool; 3],
    /// The key in which to store the result.
    target: Option<&'a [u8]>,
    stores_distances: bool,
}

/// A search result: a member, its distance in metres, and its score.
struct SearchHit<'a> {
    member: &'a [u8],
    metres: f64,
    score: f64,
}

impl<'a> Search<'a> {
    fn read(args: Args<'a>, set: Option<&SortedSet>) -> Result<Self, String> {
        let name = args[0];
        let searches = name.starts_with(b"GEOSEARCH");
        let mut search = Self {
            center: None,
            shape: None,
            order: Order::Any,
            count: None,
            takes_any: false,
            with: [false; 3],
            target: (name == b"GEOSEARCHSTORE").then(|| args[1]),
            stores_distances: false,
        };
        let mut rest = match name {
            b"GEOSEARCH" => &args[2..],
            b"GEOSEARCHSTORE" => &args[3..],
            b"GEORADIUS" | b"GEORADIUS_RO" => {
                search.center = Some(parse_point(args[2], args[3])?);
                search.shape = Some(circle(args[4], args[5])?);
                &args[6..]
            }
            _ => {
                if set.is_some() {
                    search.center = Some(find(set, args[2]).ok_or(NO_MEMBER)?);
                    search.shape = Some(circle(args[3], args[4])?);
                }
                &args[5..]
            }
        };

        let (mut has_center, mut has_shape) = (!searches, !searches);
        while !rest.is_empty() {
            rest = match search.option(name, rest)? {
                Some(rest) => rest,
                None if searches => search.area(rest, set, &mut has_center, &mut has_shape)?,
                None => return Err(SYNTAX.into()),
            };
        }
        search.check(name, has_center, has_shape)?;
        Ok(search)
    }

    /// Parses a common option, and returns the remaining arguments, or `None` for other options.
    fn option(&mut self, name: &[u8], args: Args<'a>) -> Result<Option<Args<'a>>, Error> {
        const WITH: [&str; 3] = ["WITHDIST", "WITHHASH", "WITHCOORD"];
        let (word, rest) = (args[0], &args[1..]);
        if let Some(at) = WITH.iter().position(|with| is_keyword(word, with)) {
            self.with[at] = true;
            return Ok(Some(rest));
        }
        match () {
            () if is_keyword(word, "ANY") => self.takes_any = true,
            () if is_keyword(word, "ASC") => self.order = Order::Nearest,
            () if is_keyword(word, "DESC") => self.order = Order::Farthest,
            () if name == b"GEOSEARCHSTORE" && is_keyword(word, "STOREDIST") => {
                self.stores_distances = true
            }
            () => {
                let [value, rest @ ..] = rest else { return Ok(None) };
                let can_store = matches!(name, b"GEORADIUS" | b"GEORADIUSBYMEMBER");
                match () {
                    () if is_keyword(word, "COUNT") => {
                        let count = non_negative(number(value)?).filter(|&count| count > 0);
                        self.count = Some(count.ok_or("ERR COUNT must be > 0")?);
                    }
                    () if can_store
                        && (is_keyword(word, "STORE") || is_keyword(word, "STOREDIST")) =>
                    {
                        self.target = Some(value);
                        self.stores_distances = is_keyword(word, "STOREDIST");
                    }
                    () => return Ok(None),
                }
                return Ok(Some(rest));
            }
        }
        Ok(Some(rest))
    }

    /// Parses the center or the shape of `GEOSEARCH`.
    fn area(
        &mut self,
        args: Args<'a>,
        set: Option<&SortedSet>,
        has_center: &mut bool,
        has_shape: &mut bool,
    ) -> Result<Args<'a>, String> {
        let is_circle = matches!(self.shape, Some((Shape::Circle { .. }, _)));
        match args {
            [word, member, rest @ ..] if is_keyword(word, "FROMMEMBER") && !*has_center => {
                if set.is_some() {
                    self.center = Some(find(set, member).ok_or(NO_MEMBER)?);
                }
                *has_center = true;
                Ok(rest)
            }
            [word, longitude, latitude, rest @ ..]
                if is_keyword(word, "FROMLONLAT") && !*has_center =>
            {
                (self.center, *has_center) = (Some(parse_point(longitude, latitude)?), true);
                Ok(rest)
            }
            [word, radius, unit, rest @ ..]
                if is_keyword(word, "BYRADIUS") && (!*has_shape || is_circle) =>
            {
                (self.shape, *has_shape) = (Some(circle(radius, unit)?), true);
                Ok(rest)
            }
            [word, width, height, unit_name, rest @ ..]
                if is_keyword(word, "BYBOX") && (!*has_shape || !is_circle) =>
            {
                let width = score::parse(width).ok_or("ERR need numeric width")?;
                let height = score::parse(height).ok_or("ERR need numeric height")?;
                if width < 0.0 || height < 0.0 {
                    return Err("ERR height or width cannot be negative".into());
                }
                let unit = unit(unit_name)?;
                let shape = Shape::Box { width: width * unit, height: height * unit };
                (self.shape, *has_shape) = (Some((shape, unit)), true);
                Ok(rest)
            }
            _ => Err(SYNTAX.into()),
        }
    }

    fn check(&self, name: &[u8], has_center: bool, has_shape: bool) -> Result<(), String> {
        let text = String::from_utf8_lossy(name);
        if self.target.is_some() && self.with.contains(&true) {
            let text = if name == b"GEOSEARCHSTORE" {
                "GEOSEARCHSTORE"
            } else {
                "STORE option in GEORADIUS"
            };
            return Err(format!(
                "ERR {text} is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
            ));
        }
        match () {
            () if !has_center => Err(format!(
                "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for {text}"
            )),
            () if !has_shape => {
                Err(format!("ERR exactly one of BYRADIUS and BYBOX can be specified for {text}"))
            }
            () if self.takes_any && self.count.is_none() => {
                Err("ERR the ANY argument requires COUNT argument".into())
            }
            () => Ok(()),
        }
    }

    fn run<'b>(
        &self,
        set: Option<&'b SortedSet>,
        meter: &Meter,
    ) -> Result<Vec<SearchHit<'b>>, Error> {
        let mut found = Vec::new();
        let (Some(set), Some(center), Some((shape, _))) = (set, self.center, self.shape) else {
            return Ok(found);
        };
        let limit = self.count.unwrap_or(usize::MAX);
        let scan_limit = if self.takes_any { limit } else { usize::MAX };
        for (first, end) in shape.scores(center) {
            meter.charge(2 * SEARCH)?;
            for (member, score) in set.range(set.below(first, false)..set.below(end, false), false)
            {
                if found.len() == scan_limit {
                    break;
                }
                meter.charge(DISTANCE_STEPS)?;
                let metres = shape.distance(center, Place::from_score(score));
                found.extend(metres.map(|metres| SearchHit { member, metres, score }));
            }
        }

        let sorts = self.order != Order::Any || self.count.is_some() && !self.takes_any;
        if sorts {
            found.iter().try_for_each(|_| charge_sorting(found.len(), 0, meter))?;
            found.sort_by(|a, b| match self.order {
                Order::Farthest => b.metres.total_cmp(&a.metres),
                _ => a.metres.total_cmp(&b.metres),
            });
        }
        found.truncate(limit);
        Ok(found)
    }
}

fn circle(radius: &[u8], word: &[u8]) -> Result<(Shape, f64), Error> {
    let radius = score::parse(radius).ok_or("ERR need numeric radius")?;
    if radius < 0.0 {
        return Err("ERR radius cannot be negative");
    }
    let unit = unit(word)?;
    Ok((Shape::Circle { radius: radius * unit }, unit))
}

/// `GEOSEARCH`, `GEORADIUS_RO` and `GEORADIUSBYMEMBER_RO`.
pub(super) fn search(keys: &Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let set = keys.value::<SortedSet>(args[1])?;
    match Search::read(args, set) {
        Ok(search) => reply(&search, set, &keys.meter, out)?,
        Err(text) => out.error(&text),
    }
    Ok(())
}

/// `GEORADIUS`, `GEORADIUSBYMEMBER` and `GEOSEARCHSTORE`.
pub(super) fn store(keys: &mut Keyspace, args: Args<'_>, out: &mut Replies<'_>) -> Done {
    let source = if args[0] == b"GEOSEARCHSTORE" { args[2] } else { args[1] };
    let set = keys.value::<SortedSet>(source)?;
    let search = match Search::read(args, set) {
        Ok(search) => search,
        Err(text) => {
            out.error(&text);
            return Ok(());
        }
    };
    let Some(target) = search.target else {
        return reply(&search, set, &keys.meter, out);
    };

    let unit = search.shape.map_or(1.0, |shape| shape.1);
    let mut copy = SortedSet::default();
    for found in search.run(set, &keys.meter)? {
        let score = if search.stores_distances { found.metres / unit } else { found.score };
        copy.add(found.member, score, &keys.meter)?;
    }
    out.integer(super::Kind::len(&copy) as i64);
    let event = if args[0] == b"GEOSEARCHSTORE" { args[0] } else { b"georadiusstore" };
    keys.store(target, copy, ZSET, event);
    Ok(())
}

fn reply(
    search: &Search<'_>,
    set: Option<&SortedSet>,
    meter: &Meter,
    out: &mut Replies<'_>,
) -> Done {
    let (found, unit) = (search.run(set, meter)?, search.shape.map_or(1.0, |shape| shape.1));
    let [with_distance, with_hash, with_coordinates] = search.with;
    let parts = search.with.iter().filter(|&&with| with).count();
    meter.each(found.len() * (parts + usize::from(with_coordinates)), NUMBER_STEPS)?;
    out.array(found.len());
    for SearchHit { member, metres, score } in found {
        if parts > 0 {
            out.array(parts + 1);
        }
        meter.bulk(member, out)?;
        if with_distance {
            write_distance(metres / unit, out);
        }
        if with_hash {
            out.integer(score as i64);
        }
        if with_coordinates {
            write_point(Place::from_score(score), out);
        }
    }
    Ok(())
}
