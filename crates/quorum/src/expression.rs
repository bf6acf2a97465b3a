//! Quorum expressions: monotone boolean formulas over nodes.

mod minimal;

mod parse;
pub use parse::{Expected, Position};

mod surviving;

mod text;

use alloc::vec::Vec;
use core::fmt::Debug;

use crate::formula::{EXPRESSION_SIZE_MAX, Formula, Step};
use crate::frontier::{Frontier, SEARCH_MAX};
use crate::intersection::find_disjoint;
use crate::node_set::NodeSet;
use crate::{ExpressionError, MEMBERS_MAX, Price, QuorumError};

/// A monotone boolean formula whose satisfying sets of nodes are the quorums (Whittaker et al.,
/// *Read-Write Quorum Systems Made Practical*, 2021).
///
/// An expression is a node, or a *gate* over subexpressions: any-of (`+`), all-of (`*`) or
/// `choose(k, …)`. Build one with the constructors or [parse it](Self::parse_with). Its `Display`
/// output parses back to the same expression.
///
/// **Canonical form.** Nested any-of gates are flattened, and so are nested all-of gates. A gate
/// with one operand is replaced by that operand. `choose(1, …)` becomes any-of, and a `choose` of
/// all operands becomes all-of. Operands keep their order, and duplicates count twice. Equality
/// compares canonical forms, so unequal expressions can have the same quorums.
///
/// **Complexity.** If no node occurs twice (the expression is [read-once](Self::is_read_once)),
/// each query is one pass over the expression. Otherwise an exact, bounded search is used, which
/// returns [`Entangled`](ExpressionError::Entangled) at its limit. O(nodes + gates) space.
///
/// ```
/// use quorum::Expression;
/// let grid: Expression<String> = "a*b*c + d*e*f".parse()?;
/// assert!(grid.is_quorum(|node| ["d", "e", "f"].contains(&node.as_str())));
/// assert_eq!(grid.dual().to_string(), "(a + b + c)*(d + e + f)");
/// assert_eq!((grid.size_min()?, grid.resilience()?), (3, 1));
/// # Ok::<(), quorum::ExpressionError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Expression<N> {
    /// Sorted and distinct. Each node occurs in the formula.
    nodes: Vec<N>,
    formula: Formula,
}

impl<N: Clone + Ord> Expression<N> {
    /// Creates an expression of a single node.
    ///
    /// ```
    /// assert!(quorum::Expression::node("a").is_quorum(|node| *node == "a"));
    /// ```
    #[must_use]
    pub fn node(node: N) -> Self {
        let formula = Formula::node();
        Self { nodes: Vec::from([node]), formula }
    }

    /// Creates the disjunction of `parts`, written `a + b`.
    ///
    /// # Errors
    ///
    /// `parts` is empty, or the result exceeds a size limit.
    ///
    /// ```
    /// use quorum::Expression;
    /// let any = Expression::any(["a", "b"].map(Expression::node))?;
    /// assert_eq!(any.to_string(), "a + b");
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    pub fn any(parts: impl IntoIterator<Item = Self>) -> Result<Self, ExpressionError> {
        Self::gate(parts, |_| 1)
    }

    /// Creates the conjunction of `parts`, written `a*b`.
    ///
    /// # Errors
    ///
    /// `parts` is empty, or the result exceeds a size limit.
    ///
    /// ```
    /// use quorum::Expression;
    /// let row = |nodes: [&'static str; 2]| Expression::all(nodes.map(Expression::node));
    /// let grid = Expression::any([row(["a", "b"])?, row(["c", "d"])?])?;
    /// assert_eq!(grid.to_string(), "a*b + c*d");
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    pub fn all(parts: impl IntoIterator<Item = Self>) -> Result<Self, ExpressionError> {
        Self::gate(parts, |of| of)
    }

    /// Creates a threshold gate that needs at least `needed` of `parts`, written `choose(needed, a,
    /// b, c)`.
    ///
    /// # Errors
    ///
    /// `needed` is zero or exceeds the number of parts, or the result exceeds a size limit.
    ///
    /// ```
    /// use quorum::Expression;
    /// let majority = Expression::choose(2, ["a", "b", "c"].map(Expression::node))?;
    /// assert_eq!(majority.to_string(), "choose(2, a, b, c)");
    /// assert_eq!(majority.dual(), majority);
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    pub fn choose(
        needed: usize,
        parts: impl IntoIterator<Item = Self>,
    ) -> Result<Self, ExpressionError> {
        Self::gate(parts, |_| needed)
    }

    fn gate(
        parts: impl IntoIterator<Item = Self>,
        needed_of: impl FnOnce(usize) -> usize,
    ) -> Result<Self, ExpressionError> {
        let (mut names, mut steps, mut of) = (Vec::new(), Vec::new(), 0_usize);
        for part in parts {
            of += 1;
            // Checked inside the loop, because the iterator may be infinite.
            let size = steps.len() + part.formula.steps().len() + 1;
            if size > EXPRESSION_SIZE_MAX {
                return Err(ExpressionError::TooLarge { size });
            }

            // The name tables are concatenated, so the node indexes of this operand shift.
            let offset = names.len();
            steps.extend(part.formula.steps().iter().map(|&step| match step {
                // There are at most as many names as steps.
                Step::Node(index) => Step::Node(index.saturating_add(offset as u16)),
                Step::Choose { .. } => step,
            }));
            names.extend(part.nodes);
        }

        if of == 0 {
            return Err(ExpressionError::Empty);
        }
        let needed = needed_of(of);
        match (u16::try_from(needed), u16::try_from(of)) {
            (Ok(needed), Ok(of)) if (1..=of).contains(&needed) => {
                steps.push(Step::Choose { needed, of });
                Self::from_steps(names, steps)
            }
            _ => Err(ExpressionError::out_of_reach(needed as u64, of as u64)),
        }
    }

    /// Builds an expression from steps that index into `names`, which may contain duplicates.
    pub(crate) fn from_steps(names: Vec<N>, mut steps: Vec<Step>) -> Result<Self, ExpressionError> {
        let mut nodes = names.clone();
        nodes.sort();
        nodes.dedup();
        if nodes.len() > MEMBERS_MAX {
            let count = nodes.len();
            return Err(ExpressionError::TooManyNodes { count });
        }

        // Redirect each step from `names` to the sorted, deduplicated table.
        for step in &mut steps {
            let Step::Node(index) = step else { continue };
            let name = names.get(usize::from(*index));
            let found = name.and_then(|name| nodes.binary_search(name).ok());
            let found = found.and_then(|found| u16::try_from(found).ok());
            *index = found.ok_or(ExpressionError::Malformed)?;
        }

        let formula = Formula::canonical(&steps)?;
        Ok(Self { nodes, formula })
    }

    /// Returns the formula with its node indexes translated to indexes into `members`.
    pub(crate) fn formula_over(&self, members: &[(N, u64)]) -> Formula {
        self.formula.map_indexes(|index| {
            let node = self.nodes.get(index);
            let found = node.map(|node| members.binary_search_by(|(member, _)| member.cmp(node)));
            found.and_then(Result::ok).unwrap_or(index)
        })
    }

    /// Builds an expression from a formula that indexes into `members`, omitting unused members.
    pub(crate) fn from_formula(formula: &Formula, members: &[(N, u64)]) -> Self {
        let used = formula.node_set();
        let node_at = |index: &usize| members.get(*index).map(|(node, _)| node.clone());
        let indexes: Vec<usize> = used.iter().collect();
        Self {
            nodes: indexes.iter().filter_map(node_at).collect(),
            formula: formula.map_indexes(|index| indexes.binary_search(&index).unwrap_or(index)),
        }
    }

    /// Returns the dual, whose quorums are the sets that intersect every quorum of `self`.
    ///
    /// Any-of and all-of are swapped, and `k` of `n` becomes `n - k + 1` of `n`. The dual of the
    /// dual is the original expression. O(nodes + gates).
    ///
    /// ```
    /// use quorum::Expression;
    /// let expression: Expression<String> = "choose(2, a, b, c, d*e)".parse()?;
    /// assert_eq!(expression.dual().to_string(), "choose(3, a, b, c, d + e)");
    /// assert_eq!(expression.dual().dual(), expression);
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    #[must_use]
    pub fn dual(&self) -> Self {
        Self { nodes: self.nodes.clone(), formula: self.formula.dual() }
    }

    /// Renames the nodes, merging those that get the same name.
    ///
    /// For example, after mapping each node to its zone, [`resilience`](Self::resilience) counts
    /// zones.
    ///
    /// ```
    /// use quorum::Expression;
    /// let nodes: Expression<String> = "choose(3, a1, a2, b1, b2, c1)".parse()?;
    /// let zones = nodes.map(|node| node.chars().next());
    /// assert_eq!((nodes.resilience()?, zones.resilience()?), (2, 1));
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    #[must_use]
    pub fn map<M: Clone + Ord>(&self, name_of: impl FnMut(&N) -> M) -> Expression<M> {
        let names: Vec<M> = self.nodes.iter().map(name_of).collect();
        let mut nodes = names.clone();
        nodes.sort();
        nodes.dedup();

        let formula = self.formula.map_indexes(|index| {
            let name = names.get(index);
            let found = name.and_then(|name| nodes.binary_search(name).ok());
            found.unwrap_or(index)
        });
        Expression { nodes, formula }
    }
}

impl<N> Expression<N> {
    /// Returns the distinct nodes in sorted order.
    pub fn nodes(&self) -> impl ExactSizeIterator<Item = &N> {
        self.nodes.iter()
    }

    /// Returns the number of gates plus the number of node occurrences.
    #[must_use]
    pub fn size(&self) -> usize {
        self.formula.steps().len()
    }

    /// Returns whether the nodes for which `has` is true form a quorum. O(nodes + gates).
    ///
    /// `has` is called exactly once per node, in the order of [`nodes`](Self::nodes). Does not
    /// allocate unless the evaluation stack exceeds 1,024 operands.
    ///
    /// ```
    /// use quorum::Expression;
    /// let expression: Expression<String> = "a*b + c".parse()?;
    /// assert!(expression.is_quorum(|node| node == "c"));
    /// assert!(!expression.is_quorum(|node| node == "a"));
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    pub fn is_quorum(&self, mut has: impl FnMut(&N) -> bool) -> bool {
        let mut present = NodeSet::empty();
        for (index, node) in self.nodes.iter().enumerate() {
            present.set(index, has(node));
        }
        self.formula.holds(&present)
    }

    /// Returns the greatest value that all nodes of some quorum have reached. O(nodes + gates).
    ///
    /// ```
    /// use quorum::Expression;
    /// let expression: Expression<u32> = "1*2 + 3".parse::<Expression<String>>()?
    ///     .map(|name| name.parse().unwrap_or(0));
    /// assert_eq!(expression.watermark(|&node| [0, 9, 5, 4][node as usize]), 5);
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    pub fn watermark<V: Copy + Default + Ord>(&self, value_of: impl FnMut(&N) -> V) -> V {
        let values: Vec<V> = self.nodes.iter().map(value_of).collect();
        let value_of = |index| values.get(index).copied().unwrap_or_default();
        self.formula.watermark(value_of).unwrap_or_default()
    }

    /// Returns whether no node occurs twice, in which case every query takes one pass.
    ///
    /// ```
    /// use quorum::Expression;
    /// assert!("a*b + c".parse::<Expression<String>>()?.is_read_once());
    /// assert!(!"a*b + a*c".parse::<Expression<String>>()?.is_read_once());
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    #[must_use]
    pub const fn is_read_once(&self) -> bool {
        self.formula.is_read_once()
    }

    /// Returns the size of the smallest quorum.
    ///
    /// # Errors
    ///
    /// [`Entangled`](ExpressionError::Entangled) if the search exceeds its limit.
    ///
    /// ```
    /// use quorum::Expression;
    /// assert_eq!("a*b + choose(3, c, d, e, f)".parse::<Expression<String>>()?.size_min()?, 2);
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    pub fn size_min(&self) -> Result<usize, ExpressionError> {
        self.formula.size_min()
    }

    /// Returns the fault tolerance: the largest `f` such that a quorum survives any `f` node
    /// failures (Naor and Wool 1998).
    ///
    /// # Errors
    ///
    /// [`Entangled`](ExpressionError::Entangled) if the search exceeds its limit.
    ///
    /// ```
    /// use quorum::Expression;
    /// let expression: Expression<String> = "a*b + c*d".parse()?;
    /// assert_eq!((expression.resilience()?, expression.dual().resilience()?), (1, 1));
    /// assert_eq!("a*(b + c)".parse::<Expression<String>>()?.resilience()?, 0);
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    pub fn resilience(&self) -> Result<usize, ExpressionError> {
        self.formula.resilience()
    }

    /// Returns a quorum of minimum total price, or `None` if the usable nodes contain no quorum.
    ///
    /// A node for which `price_of` returns `None` is unusable. Ties are broken by node order, so
    /// the result is deterministic. This is the pricing step when the load of a system is computed
    /// by column generation.
    ///
    /// Takes one pass if nodes repeat only across different operands of an any-of, or not at all.
    /// Otherwise it enumerates the minimal quorums if they are few, or runs a bounded search.
    ///
    /// # Errors
    ///
    /// A price is negative or NaN, or the search exceeds its limit
    /// ([`Entangled`](ExpressionError::Entangled)).
    ///
    /// ```
    /// use quorum::{Expression, QuorumError};
    /// let expression: Expression<String> = "a*b + c".parse::<Expression<String>>()?;
    /// let price_of = |node: &String| Some(if node == "c" { 5.0 } else { 2.0 });
    /// let cheapest = expression.cheapest(price_of)?.unwrap();
    /// assert_eq!((cheapest.price, cheapest.places), (4.0, vec![0, 1]));
    /// # Ok::<(), QuorumError<String>>(())
    /// ```
    pub fn cheapest<P: Price>(
        &self,
        price_of: impl FnMut(&N) -> Option<P>,
    ) -> Result<Option<Cheapest<P>>, QuorumError<N>>
    where
        N: Clone + Debug,
    {
        let prices: Vec<Option<P>> = self.nodes.iter().map(price_of).collect();
        for (node, price) in self.nodes.iter().zip(&prices) {
            // The negated comparison also rejects NaN.
            if !price.is_none_or(|price| price >= P::ZERO) {
                return Err(QuorumError::NotAPrice { node: node.clone() });
            }
        }

        let cheapest = self.formula.cheapest(&prices)?;
        Ok(cheapest.map(|(price, places)| Cheapest { price, places }))
    }

    pub(crate) const fn formula(&self) -> &Formula {
        &self.formula
    }
}

/// A quorum of minimum total price, returned by [`Expression::cheapest`].
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Cheapest<P> {
    /// The sum of its nodes' prices.
    pub price: P,
    /// Its nodes, as ascending indexes into [`Expression::nodes`]. The quorum is minimal, except
    /// that it may contain redundant nodes of price zero.
    pub places: Vec<usize>,
}

impl Formula {
    /// Finds a cheapest quorum: in one pass if the formula is separable, and otherwise by
    /// enumerating the minimal quorums or by frontier search.
    pub(crate) fn cheapest<P: Price>(
        &self,
        prices: &[Option<P>],
    ) -> Result<Option<(P, Vec<usize>)>, ExpressionError> {
        if self.is_separable() {
            return Ok(self.cheapest_separable(prices));
        }

        let price_of = |index: usize| prices.get(index).copied().flatten();
        // A short enumeration is faster than the search, and a long one may succeed where the
        // search exceeds its limit.
        let quorums = match self.minimal_quorums_limited(usize::MAX, SEARCH_MAX >> 3) {
            Ok(quorums) => quorums,
            Err(_) => match Frontier::new(self).cheapest(price_of) {
                Ok(found) => return Ok(found),
                Err(error) => self.minimal_quorums(usize::MAX).map_err(|_| error)?,
            },
        };

        let priced = quorums.iter().filter_map(|quorum| {
            let mut indexes = quorum.iter();
            let price = indexes.try_fold(P::ZERO, |sum, index| Some(sum.plus(price_of(index)?)));
            price.map(|price| (price, quorum))
        });
        let cheapest = priced.reduce(|best, next| if next.0 < best.0 { next } else { best });
        Ok(cheapest.map(|(price, quorum)| (price, quorum.iter().collect())))
    }

    pub(crate) fn size_min(&self) -> Result<usize, ExpressionError> {
        let smallest = self.cheapest(&[Some(1_u64); MEMBERS_MAX])?;
        Ok(smallest.map_or(0, |(_, indexes)| indexes.len()))
    }

    /// One less than the size of the smallest transversal, which is the smallest quorum of the
    /// dual. Falls back to bounds if that search exceeds its limit.
    pub(crate) fn resilience(&self) -> Result<usize, ExpressionError> {
        let transversal_size = match self.dual().size_min() {
            Ok(transversal_size) => transversal_size,
            Err(error) => self.transversal_size_from_bounds().ok_or(error)?,
        };
        Ok(transversal_size.saturating_sub(1))
    }

    /// The size of the smallest transversal, if two bounds agree. The lower bound is the number of
    /// minimal quorums divided by the maximum degree of a node. The upper bound is the size of the
    /// smallest quorum, provided that all quorums intersect.
    fn transversal_size_from_bounds(&self) -> Option<usize> {
        let quorums = self.minimal_quorums(usize::MAX).ok()?;
        let mut degrees = [0_usize; MEMBERS_MAX];
        for index in quorums.iter().flat_map(NodeSet::iter) {
            *degrees.get_mut(index)? += 1;
        }

        let lower_bound = quorums.len().div_ceil(degrees.into_iter().max()?.max(1));
        let upper_bound = quorums.first()?.len();
        let agree = lower_bound == upper_bound && matches!(find_disjoint(self, self), Ok(None));
        agree.then_some(upper_bound)
    }
}
