//! Geohashes: positions as 52-bit scores that interleave the bits of latitude and longitude.
//!
//! A *cell* is the area of all positions with a common hash prefix. Trigonometry uses `libm`, so
//! the digits are the same on every platform.

use std::f64::consts::PI;

/// A position on the earth.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Place {
    /// Degrees east.
    pub longitude: f64,
    /// Degrees north.
    pub latitude: f64,
}

/// The earth's radius as Redis defines it, in metres.
const RADIUS: f64 = 6_372_797.560856;
/// Half the length of the equator in the Mercator projection, in metres.
const MERCATOR: f64 = 20_037_726.37;

/// Positions closer to a pole cannot be encoded.
const LATITUDE_MAX: f64 = 85.05112878;
const LONGITUDE_MAX: f64 = 180.0;

/// The maximum precision in bits per coordinate.
const STEPS_MAX: u32 = 26;

impl Place {
    /// Creates a position, or returns `None` if it is outside the range of geohashes.
    pub fn new(longitude: f64, latitude: f64) -> Option<Self> {
        let is_inside = longitude.abs() <= LONGITUDE_MAX && latitude.abs() <= LATITUDE_MAX;
        is_inside.then_some(Self { longitude, latitude })
    }

    /// Encodes the position as a score.
    pub fn score(self) -> f64 {
        Cell::of(self, STEPS_MAX, LATITUDE_MAX).bits() as f64
    }

    /// Decodes a score to the centre of its cell.
    pub fn from_score(score: f64) -> Self {
        let cell = Cell::from_bits(score as u64, STEPS_MAX);
        let (low, high) = cell.corners();
        let center = |low: f64, high: f64, max: f64| ((low + high) / 2.0).clamp(-max, max);
        Self {
            longitude: center(low.longitude, high.longitude, LONGITUDE_MAX),
            latitude: center(low.latitude, high.latitude, LATITUDE_MAX),
        }
    }

    /// Returns the standard base-32 geohash, whose latitudes range from pole to pole.
    pub fn text(self) -> [u8; 11] {
        const LETTERS: &[u8; 32] = b"0123456789bcdefghjkmnpqrstuvwxyz";
        let bits = Cell::of(self, STEPS_MAX, 90.0).bits();
        // 52 bits fill only ten characters, so the last one is always `0`.
        std::array::from_fn(|at| match at {
            10 => LETTERS[0],
            at => LETTERS[(bits >> (47 - 5 * at) & 31) as usize],
        })
    }

    /// Returns the great-circle distance in metres.
    pub fn distance(self, other: Self) -> f64 {
        let (start, target) = (radians(self.latitude), radians(other.latitude));
        let north = libm::sin((target - start) / 2.0);
        let east = libm::sin((radians(other.longitude) - radians(self.longitude)) / 2.0);
        let half = north * north + libm::cos(start) * libm::cos(target) * east * east;
        2.0 * RADIUS * libm::asin(libm::sqrt(half))
    }
}

fn radians(degrees: f64) -> f64 {
    degrees * (PI / 180.0)
}

fn degrees(radians: f64) -> f64 {
    radians / (PI / 180.0)
}

/// A grid cell at a precision of `steps` bits per coordinate.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Cell {
    north: u32,
    east: u32,
    steps: u32,
}

impl Cell {
    fn of(point: Place, steps: u32, latitude_max: f64) -> Self {
        let parts = f64::from(1_u32 << steps);
        let part = |degrees: f64, max: f64| ((degrees + max) / (2.0 * max) * parts) as u32;
        Self {
            north: part(point.latitude, latitude_max),
            east: part(point.longitude, LONGITUDE_MAX),
            steps,
        }
    }

    fn from_bits(bits: u64, steps: u32) -> Self {
        let every_second =
            |bits: u64| (0..32).fold(0, |part, at| part | (bits >> (2 * at) & 1) << at) as u32;
        Self { north: every_second(bits), east: every_second(bits >> 1), steps }
    }

    fn bits(self) -> u64 {
        let spread =
            |part: u32| (0..32).fold(0, |bits, at| bits | (u64::from(part) >> at & 1) << (2 * at));
        spread(self.north) | spread(self.east) << 1
    }

    /// The south-west and north-east corners.
    fn corners(self) -> (Place, Place) {
        let parts = f64::from(1_u32 << self.steps);
        let edge = |part: f64, max: f64| -max + part / parts * (2.0 * max);
        let corner = |offset: f64| Place {
            longitude: edge(f64::from(self.east) + offset, LONGITUDE_MAX),
            latitude: edge(f64::from(self.north) + offset, LATITUDE_MAX),
        };
        (corner(0.0), corner(1.0))
    }

    /// An adjacent cell, wrapping around at the edges of the map. As in Redis, longitude 180 falls
    /// in a separate cell beyond the edge.
    fn neighbor(self, east: i32, north: i32) -> Self {
        let steps = self.steps;
        let mask = (1 << steps) - 1;
        let moved = |part: u32, by: i32| match by {
            0 => part,
            by => part.wrapping_add_signed(by) & mask,
        };
        Self { north: moved(self.north, north), east: moved(self.east, east), steps }
    }

    /// The half-open range of the cell's scores.
    fn scores(self) -> (f64, f64) {
        let rest = 2 * (STEPS_MAX - self.steps);
        ((self.bits() << rest) as f64, ((self.bits() + 1) << rest) as f64)
    }
}

/// A search area around a position, in metres.
#[derive(Clone, Copy, Debug)]
pub enum Shape {
    /// A circle.
    Circle {
        /// The radius.
        radius: f64,
    },
    /// A rectangle.
    Box {
        /// The extent from west to east.
        width: f64,
        /// The extent from south to north.
        height: f64,
    },
}

impl Shape {
    /// Returns the distance of `point` from the centre, if it lies in the area.
    pub fn distance(self, center: Place, point: Place) -> Option<f64> {
        let is_inside = match self {
            Self::Circle { radius } => center.distance(point) <= radius,
            Self::Box { width, height } => {
                let north = RADIUS * (radians(point.latitude) - radians(center.latitude)).abs();
                let same_latitude = Place { latitude: point.latitude, ..center };
                north <= height / 2.0 && point.distance(same_latitude) <= width / 2.0
            }
        };
        is_inside.then(|| center.distance(point))
    }

    /// Returns the score ranges of the cells that cover the area, in the order in which Redis
    /// searches them.
    pub fn scores(self, center: Place) -> Vec<(f64, f64)> {
        let (low, high) = self.bounds(center);
        let cell = self.cell(center, low, high);
        let (cell_low, cell_high) = cell.corners();
        let is_needed = |east: i32, north: i32| {
            cell.steps < 2
                || !(north < 0 && cell_low.latitude < low.latitude
                    || north > 0 && cell_high.latitude > high.latitude
                    || east < 0 && cell_low.longitude < low.longitude
                    || east > 0 && cell_high.longitude > high.longitude)
        };

        const NEIGHBORS: [(i32, i32); 9] =
            [(0, 0), (0, 1), (0, -1), (1, 0), (-1, 0), (1, 1), (-1, 1), (1, -1), (-1, -1)];
        let mut cells: Vec<Cell> = Vec::new();
        for (east, north) in NEIGHBORS.into_iter().filter(|&(east, north)| is_needed(east, north)) {
            let neighbor = cell.neighbor(east, north);
            // With large cells, wrapping around can reach the same cell twice.
            if !cells.contains(&neighbor) {
                cells.push(neighbor);
            }
        }
        cells.into_iter().map(Cell::scores).collect()
    }

    /// The corners of the area's bounding box.
    fn bounds(self, center: Place) -> (Place, Place) {
        let (width, height) = match self {
            Self::Circle { radius } => (radius, radius),
            Self::Box { width, height } => (width / 2.0, height / 2.0),
        };
        let north = degrees(height / RADIUS);
        // The side closer to a pole spans more degrees of longitude.
        let side =
            if center.latitude < 0.0 { center.latitude - north } else { center.latitude + north };
        let east = degrees(width / RADIUS / libm::cos(radians(side)));
        let corner = |sign: f64| Place {
            longitude: center.longitude + sign * east,
            latitude: center.latitude + sign * north,
        };
        (corner(-1.0), corner(1.0))
    }

    /// The smallest cell at `center` that, with its eight neighbors, covers the area.
    fn cell(self, center: Place, low: Place, high: Place) -> Cell {
        let radius = match self {
            Self::Circle { radius } => radius,
            Self::Box { width, height } => {
                libm::sqrt(width / 2.0 * (width / 2.0) + height / 2.0 * (height / 2.0))
            }
        };
        let steps = steps(radius, center.latitude);
        let cell = Cell::of(center, steps, LATITUDE_MAX);
        let corners = |east, north| cell.neighbor(east, north).corners();
        let covers = corners(0, 1).1.latitude >= high.latitude
            && corners(0, -1).0.latitude <= low.latitude
            && corners(1, 0).1.longitude >= high.longitude
            && corners(-1, 0).0.longitude <= low.longitude;
        if covers || steps == 1 { cell } else { Cell::of(center, steps - 1, LATITUDE_MAX) }
    }
}

/// Estimates the precision in bits per coordinate for a search radius.
fn steps(mut radius: f64, latitude: f64) -> u32 {
    if radius == 0.0 {
        return STEPS_MAX;
    }
    let mut steps = 1;
    while radius < MERCATOR {
        radius *= 2.0;
        steps += 1;
    }

    // Cells are narrow near the poles.
    let near_pole = i32::from(latitude.abs() > 66.0) + i32::from(latitude.abs() > 80.0);
    (steps - 2 - near_pole).clamp(1, STEPS_MAX as i32) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    quickcheck::quickcheck! {
        fn search_cells_cover_points_in_radius(longitude: i16, latitude: i16, east: i16, north: i16, size: u32) -> bool {
            let point = |east: i16, north: i16| Place {
                longitude: f64::from(east) / 183.0,
                latitude: f64::from(north) / 390.0,
            };
            let (center, near) = (point(longitude, latitude), point(east, north));
            let near = Place::from_score(near.score());
            let distance = center.distance(near);
            // As in Redis, an area that crosses the edge of the map can miss points.
            let shape = Shape::Circle { radius: distance + f64::from(size % 1_000) };
            let score = near.score();
            let reaches_edge = { let (low, high) = shape.bounds(center); low.longitude < -180.0 || high.longitude > 180.0
                || low.latitude < -85.0 || high.latitude > 85.0 };
            reaches_edge || shape.scores(center).iter().any(|&(first, end)| (first..end).contains(&score))
        }
    }
}
