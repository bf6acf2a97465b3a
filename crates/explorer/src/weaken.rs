//! Bug injection: model checking with one safety check disabled, to find what that check prevents.

use core::fmt::{self, Debug};

use transport::with_weakness;

use crate::{Clients, Explorable, ExploreError, Explored, Explorer};

/// The result of model checking with one injected bug.
#[derive(Clone)]
#[non_exhaustive]
pub struct Weakened<P: Explorable> {
    /// The name of the injected bug.
    pub weakness: &'static str,
    /// Whether a process reached the injection point. If not, the name is misspelt or the bounds
    /// are too small.
    pub is_reached: bool,
    /// Whether the bug changed the statistics of the search. If not, these bounds do not exercise
    /// the safety check.
    pub matters: bool,
    /// The result. Its violation is the shortest failure that the safety check prevents.
    pub explored: Explored<P>,
}

/// Model checks a cluster once with each of these injected bugs.
///
/// A process marks an injection point next to a safety check with `transport::weakness`. First
/// use [`run`](Explorer::run) to confirm that the model holds without bugs. If a bug then causes no
/// violation, it is harmless or the bounds are too small.
///
/// ```
/// # use core::convert::Infallible;
/// use explorer::transport::{Context, Input, NodeId, Process, Recover, Stored, Time, weakness};
/// use explorer::{Explorer, Requests, weaken};
///
/// /// Sells one seat.
/// #[derive(Clone, Debug, Eq, Hash, PartialEq)]
/// struct Office {
///     sold: u32,
/// }
///
/// impl Process for Office {
///     type Message = ();
///     type Request = ();
///     type Event = ();
///     type Record = ();
///
///     fn step(&mut self, input: Input<Self>, _: &mut Context<'_, Self>) {
///         if let Input::Request(()) = input
///             && (self.sold == 0 || weakness("sells-a-seat-twice"))
///         {
///             self.sold += 1;
///         }
///     }
/// #   fn deadline(&self) -> Option<Time> { None }
/// }
/// # impl Recover for Office {
/// #     type Config = (); type Error = Infallible;
/// #     fn recover(_: &(), _: Vec<Stored<()>>) -> Result<Self, Infallible> { Ok(Self { sold: 0 }) }
/// # }
///
/// let cluster = || {
///     let clients = Requests::new([(NodeId(0), ()), (NodeId(0), ())]);
///     Explorer::<Office, _>::new([NodeId(0)], |_| (), clients)
///         .always("one seat is sold", |view| view.nodes().all(|(_, office)| office.sold <= 1))
/// };
/// assert!(cluster().run()?.holds());
/// let weakened = weaken(["sells-a-seat-twice"], cluster)?;
/// assert_eq!(weakened[0].explored.violation.as_ref().unwrap().way.len(), 2);
/// # Ok::<(), explorer::ExploreError>(())
/// ```
///
/// # Errors
///
/// The same as for [`Explorer::run`].
pub fn weaken<P: Explorable, C: Clients<P>>(
    weaknesses: impl IntoIterator<Item = &'static str>,
    cluster: impl Fn() -> Explorer<P, C>,
) -> Result<Vec<Weakened<P>>, ExploreError> {
    let baseline = cluster().run()?.counts;
    let weakened = weaknesses.into_iter().map(|weakness| {
        let (explored, is_reached) = with_weakness(weakness, || cluster().run());
        let explored = explored?;
        Ok(Weakened { weakness, is_reached, matters: explored.counts != baseline, explored })
    });
    weakened.collect()
}

impl<P> Debug for Weakened<P>
where
    P: Explorable<Message: Debug, Request: Debug, Event: Debug>,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Weakened")
            .field("weakness", &self.weakness)
            .field("is_reached", &self.is_reached)
            .field("matters", &self.matters)
            .field("explored", &self.explored)
            .finish()
    }
}
