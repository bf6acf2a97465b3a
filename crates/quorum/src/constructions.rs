//! Classic quorum constructions: grids, trees, walls, wheels and projective planes.
//!
//! The load of a strategy is the fraction of operations that reach its busiest node. The load of a
//! system is the minimum over all strategies (Naor and Wool, *The load, capacity, and availability
//! of quorum systems*, 1998). `fr` and `fw` are the read and write fractions.

use alloc::vec::Vec;
use core::fmt::Debug;

use crate::{Expression, ExpressionError, MEMBERS_MAX, QuorumError, QuorumSystem};

impl<N: Clone + Debug + Ord> QuorumSystem<N> {
    /// Creates a grid: a read quorum is a full row, and a write quorum is one node from each row
    /// (Cheung, Ammar and Ahamad, *The grid protocol*, 1990).
    ///
    /// With `r` rows of `c` nodes, read quorums have `c` nodes and write quorums have `r`. The load
    /// is `fr/r + fw/c`, for read fraction `fr` and write fraction `fw`. Rows may differ in length.
    ///
    /// # Errors
    ///
    /// There are no rows, a row is empty, a node is repeated, or there are too many nodes.
    ///
    /// ```
    /// use quorum::{QuorumSystem, Side};
    /// let grid = QuorumSystem::grid([["a", "b", "c"], ["d", "e", "f"]])?;
    /// assert_eq!(grid.expression(Side::Read)?.to_string(), "a*b*c + d*e*f");
    /// assert_eq!((grid.size_min(Side::Read), grid.size_min(Side::Write)), (3, 2));
    /// # Ok::<(), quorum::QuorumError<&str>>(())
    /// ```
    pub fn grid(
        rows: impl IntoIterator<Item = impl IntoIterator<Item = N>>,
    ) -> Result<Self, QuorumError<N>> {
        let rows = checked_rows(rows)?;
        let rows: Result<Vec<_>, _> = rows.iter().map(|row| all_of(row)).collect();
        Self::from_reads(Expression::any(rows?)?)
    }

    /// Creates a square grid in which a quorum is a full row plus a full column (after Maekawa, *A
    /// √n algorithm for mutual exclusion in decentralized systems*, 1985).
    ///
    /// With `k` rows of `k` nodes, a quorum has `2k - 1` nodes and the load is `(2k - 1)/k²`.
    /// `nodes` is in row-major order.
    ///
    /// # Errors
    ///
    /// The number of nodes is not a square or is too large, or a node is repeated. A large square
    /// returns [`Entangled`](ExpressionError::Entangled).
    ///
    /// ```
    /// use quorum::{QuorumSystem, Side};
    /// let square = QuorumSystem::maekawa(1..=9)?;
    /// assert_eq!(square.size_min(Side::Write), 5);
    /// assert!(square.is_write_quorum(|node| [4, 5, 6, 2, 8].contains(node)));
    /// # Ok::<(), quorum::QuorumError<u32>>(())
    /// ```
    pub fn maekawa(nodes: impl IntoIterator<Item = N>) -> Result<Self, QuorumError<N>> {
        let nodes = checked_nodes(nodes)?;
        let side = nodes.len().isqrt();
        if side * side != nodes.len() {
            return Err(size_error("a square", nodes.len(), "it needs 1, 4, 9, 16, … nodes"));
        }

        let columns = (0..side).map(|column| {
            let column = nodes.iter().skip(column).step_by(side);
            all_of(&column.cloned().collect::<Vec<_>>())
        });
        let columns = Expression::any(columns.collect::<Result<Vec<_>, _>>()?)?;
        let rows = nodes.chunks(side).map(all_of);
        let rows = Expression::any(rows.collect::<Result<Vec<_>, _>>()?)?;

        Self::symmetric(Expression::all([rows, columns])?)
    }

    /// Creates a tree quorum system (Agrawal and El Abbadi, *An efficient and fault-tolerant
    /// solution for distributed mutual exclusion*, 1991).
    ///
    /// A quorum is a root-to-leaf path in a binary tree. A failed node can be replaced by paths
    /// through both of its children. With `2^(h+1) - 1` nodes, the smallest quorums have `h + 1`
    /// nodes and the load is `2/(h + 2)`. `nodes` is in breadth-first order.
    ///
    /// # Errors
    ///
    /// The number of nodes is not 1, 3, 7, 15, … or is too large, or a node is repeated.
    ///
    /// ```
    /// use quorum::{QuorumSystem, Side};
    /// let tree = QuorumSystem::tree(1..=7)?;
    /// let text = tree.expression(Side::Read)?.to_string();
    /// assert_eq!(text, "choose(2, 1, choose(2, 2, 4, 5), choose(2, 3, 6, 7))");
    /// # Ok::<(), quorum::QuorumError<u32>>(())
    /// ```
    pub fn tree(nodes: impl IntoIterator<Item = N>) -> Result<Self, QuorumError<N>> {
        let nodes = checked_nodes(nodes)?;
        let leaves = nodes.len().div_ceil(2);
        if !leaves.is_power_of_two() || nodes.len() + 1 != 2 * leaves {
            return Err(size_error("a full tree", nodes.len(), "it needs 1, 3, 7, 15, … nodes"));
        }

        // Build the tree bottom-up. A subtree needs two of its root, left subtree and right
        // subtree.
        let mut nodes = nodes;
        let mut level: Vec<_> =
            nodes.split_off(leaves - 1).into_iter().map(Expression::node).collect();
        while level.len() > 1 {
            let roots = nodes.split_off(nodes.len().saturating_sub(level.len() / 2));
            let trees = roots.into_iter().zip(level.chunks(2));
            let parents = trees.map(|(root, children)| {
                let parts = [Expression::node(root)].into_iter().chain(children.iter().cloned());
                Expression::choose(2, parts)
            });
            level = parents.collect::<Result<_, _>>()?;
        }

        Self::symmetric(Expression::any(level)?)
    }

    /// Creates a recursive majority of majorities, with `fan_out` children per group (Kumar,
    /// *Hierarchical quorum consensus*, 1991).
    ///
    /// With `3^i` nodes and a `fan_out` of 3, quorums have `2^i` nodes and the load is `(2/3)^i`.
    ///
    /// # Errors
    ///
    /// `fan_out` is below 2, the number of nodes is not a power of `fan_out` or is too large, or a
    /// node is repeated.
    ///
    /// ```
    /// use quorum::{QuorumSystem, Side};
    /// let system = QuorumSystem::hierarchical(1..=27, 3)?;
    /// assert_eq!(system.size_min(Side::Write), 8);
    /// # Ok::<(), quorum::QuorumError<u32>>(())
    /// ```
    pub fn hierarchical(
        nodes: impl IntoIterator<Item = N>,
        fan_out: usize,
    ) -> Result<Self, QuorumError<N>> {
        let nodes = checked_nodes(nodes)?;
        let size = nodes.len();
        let rule = "it needs a power of the fan-out, which is 2 or more";

        let mut level: Vec<_> = nodes.into_iter().map(Expression::node).collect();
        while level.len() > 1 {
            if fan_out < 2 || !level.len().is_multiple_of(fan_out) {
                return Err(size_error("a hierarchy", size, rule));
            }
            let groups = level.chunks(fan_out);
            let parents =
                groups.map(|group| Expression::choose(fan_out / 2 + 1, group.iter().cloned()));
            level = parents.collect::<Result<_, _>>()?;
        }

        Self::symmetric(Expression::any(level)?)
    }

    /// Creates a crumbling wall: a quorum is one full row plus one node from each row below it
    /// (Peleg and Wool, *Crumbling walls: a class of practical and efficient quorum systems*,
    /// 1995).
    ///
    /// Rows are listed from the top, usually with the widest last. The load has no closed form; it
    /// is O(1/√n) for well-chosen rows.
    ///
    /// # Errors
    ///
    /// There are no rows, a row is empty, a node is repeated, or there are too many nodes.
    ///
    /// ```
    /// use quorum::{QuorumSystem, Side};
    /// let wall = QuorumSystem::crumbling_wall([vec!["a"], vec!["b", "c"], vec!["d", "e"]])?;
    /// assert!(wall.is_write_quorum(|node| ["b", "c", "e"].contains(node)));
    /// assert!(wall.is_write_quorum(|node| ["a", "b", "d"].contains(node)));
    /// assert!(!wall.is_write_quorum(|node| ["a", "b", "c"].contains(node)));
    /// # Ok::<(), quorum::QuorumError<&str>>(())
    /// ```
    pub fn crumbling_wall(
        rows: impl IntoIterator<Item = impl IntoIterator<Item = N>>,
    ) -> Result<Self, QuorumError<N>> {
        let mut wall: Option<Expression<N>> = None;
        for row in checked_rows(rows)? {
            let full = all_of(&row)?;
            wall = Some(match wall {
                None => full,
                Some(above) => {
                    let one = Expression::any(row.into_iter().map(Expression::node))?;
                    Expression::any([full, Expression::all([one, above])?])?
                }
            });
        }
        Self::symmetric(wall.ok_or(QuorumError::NoMembers)?)
    }

    /// Creates the crumbling wall whose rows have 1, 2, 3, … nodes (Lovász 1973; Peleg and Wool
    /// 1995).
    ///
    /// `nodes` is listed from the top row. With `d` rows, every minimal quorum has `d` nodes. The
    /// load has no closed form; it is 0.4 for four rows.
    ///
    /// # Errors
    ///
    /// The number of nodes is not 1, 3, 6, 10, … or is too large, or a node is repeated.
    ///
    /// ```
    /// use quorum::{QuorumSystem, Side};
    /// let wall = QuorumSystem::triangular_wall(1..=10)?;
    /// assert_eq!(wall.size_min(Side::Write), 4);
    /// # Ok::<(), quorum::QuorumError<u32>>(())
    /// ```
    pub fn triangular_wall(nodes: impl IntoIterator<Item = N>) -> Result<Self, QuorumError<N>> {
        let mut nodes = checked_nodes(nodes)?;
        let size = nodes.len();
        let mut rows = Vec::new();

        for width in 1..=size {
            if nodes.is_empty() {
                break;
            }
            if nodes.len() < width {
                return Err(size_error("a triangle", size, "it needs 1, 3, 6, 10, … nodes"));
            }
            let rest = nodes.split_off(width);
            rows.push(core::mem::replace(&mut nodes, rest));
        }

        Self::crumbling_wall(rows)
    }

    /// Creates a wheel: a quorum is the hub plus one rim node, or the whole rim (Holzman, Marcus
    /// and Peleg, *Load balancing in quorum systems*, 1997).
    ///
    /// The smallest quorums have two nodes. With `n` nodes, the load is `(n - 1)/(2n - 3)`.
    ///
    /// # Errors
    ///
    /// The rim is empty, a node is repeated, or there are too many nodes.
    ///
    /// ```
    /// use quorum::{QuorumSystem, Side};
    /// let wheel = QuorumSystem::wheel("hub", ["a", "b", "c"])?;
    /// assert_eq!((wheel.size_min(Side::Write), wheel.resilience(Side::Write)), (2, 1));
    /// # Ok::<(), quorum::QuorumError<&str>>(())
    /// ```
    pub fn wheel(hub: N, rim: impl IntoIterator<Item = N>) -> Result<Self, QuorumError<N>> {
        let rim = rim.into_iter().take(MEMBERS_MAX + 1).collect();
        Self::crumbling_wall([Vec::from([hub]), rim])
    }

    /// Creates a finite projective plane, whose points are nodes and whose lines are quorums
    /// (Maekawa 1985).
    ///
    /// A plane of prime order `q` has `q² + q + 1` points and as many lines. Each line has `q + 1`
    /// points, and any two lines intersect in one point. The load is `(q + 1)/(q² + q + 1)`, which
    /// is optimal for that number of nodes.
    ///
    /// # Errors
    ///
    /// The number of nodes is not `q² + q + 1` for a prime `q` or is too large, or a node is
    /// repeated. A large plane returns [`Entangled`](ExpressionError::Entangled).
    ///
    /// ```
    /// use quorum::{QuorumSystem, Side};
    /// let fano = QuorumSystem::projective_plane(1..=7)?;
    /// let lines = fano.expression(Side::Read)?;
    /// assert_eq!(lines.minimal_quorums_count()?, 7);
    /// assert_eq!((fano.size_min(Side::Read), fano.resilience(Side::Read)), (3, 2));
    /// # Ok::<(), quorum::QuorumError<u32>>(())
    /// ```
    pub fn projective_plane(nodes: impl IntoIterator<Item = N>) -> Result<Self, QuorumError<N>> {
        let nodes = checked_nodes(nodes)?;
        let size = nodes.len();
        let order = (2..size).take_while(|order| order * order < size).find(|&order| {
            let is_prime = (2..order).all(|divisor| !order.is_multiple_of(divisor));
            is_prime && order * order + order + 1 == size
        });
        let Some(order) = order else {
            let rule = "it needs q² + q + 1 nodes for a prime q";
            return Err(size_error("a projective plane", size, rule));
        };

        // A point lies on a line if the dot product of their coordinates is zero modulo the order.
        let points: Vec<[usize; 3]> = homogeneous_coordinates(order).collect();
        let lines = homogeneous_coordinates(order).map(|line| {
            let is_on = |point: &[usize; 3]| {
                let products = point.iter().zip(&line).map(|(one, other)| one * other);
                products.sum::<usize>().is_multiple_of(order)
            };
            let on = points.iter().zip(&nodes).filter(|(point, _)| is_on(point));
            Expression::all(on.map(|(_, node)| Expression::node(node.clone())))
        });
        Self::symmetric(Expression::any(lines.collect::<Result<Vec<_>, _>>()?)?)
    }

    /// Creates a system whose read and write quorums are the same.
    fn symmetric(quorums: Expression<N>) -> Result<Self, QuorumError<N>> {
        Self::new(quorums.clone(), quorums)
    }
}

/// The nonzero vectors over a prime field, normalized so that the first nonzero entry is 1. They
/// represent both the points and the lines of the projective plane.
fn homogeneous_coordinates(order: usize) -> impl Iterator<Item = [usize; 3]> {
    let plane = (0..order * order).map(move |rest| [1, rest / order, rest % order]);
    let line = (0..order).map(|last| [0, 1, last]);
    plane.chain(line).chain([[0, 0, 1]])
}

fn all_of<N: Clone + Ord>(nodes: &[N]) -> Result<Expression<N>, ExpressionError> {
    Expression::all(nodes.iter().cloned().map(Expression::node))
}

/// Collects the nodes in order. Rejects an empty list, too many nodes and duplicates.
fn checked_nodes<N: Clone + Debug + Ord>(
    nodes: impl IntoIterator<Item = N>,
) -> Result<Vec<N>, QuorumError<N>> {
    let nodes: Vec<N> = nodes.into_iter().take(MEMBERS_MAX + 1).collect();
    if nodes.is_empty() {
        return Err(QuorumError::NoMembers);
    }
    if nodes.len() > MEMBERS_MAX {
        let count = nodes.len();
        return Err(QuorumError::TooManyMembers { count });
    }

    let mut sorted: Vec<&N> = nodes.iter().collect();
    sorted.sort();
    for (one, next) in sorted.iter().zip(sorted.iter().skip(1)) {
        if one == next {
            let node = (*one).clone();
            return Err(QuorumError::Repeated { node });
        }
    }
    Ok(nodes)
}

/// Collects the rows. Rejects empty rows, too many nodes and duplicates.
fn checked_rows<N: Clone + Debug + Ord>(
    rows: impl IntoIterator<Item = impl IntoIterator<Item = N>>,
) -> Result<Vec<Vec<N>>, QuorumError<N>> {
    let (mut collected, mut count) = (Vec::new(), 0_usize);
    for row in rows {
        // Either iterator may be infinite.
        let row: Vec<N> = row.into_iter().take(MEMBERS_MAX + 1).collect();
        if row.is_empty() {
            return Err(QuorumError::NoMembers);
        }
        count += row.len();
        if count > MEMBERS_MAX {
            return Err(QuorumError::TooManyMembers { count });
        }
        collected.push(row);
    }

    checked_nodes(collected.iter().flatten().cloned())?;
    Ok(collected)
}

const fn size_error<N: Debug>(
    construction: &'static str,
    size: usize,
    rule: &'static str,
) -> QuorumError<N> {
    QuorumError::Expression(ExpressionError::Unbuildable { construction, size, rule })
}
