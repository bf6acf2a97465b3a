//! Bug injection: safety checks disabled one at a time.

use core::convert::Infallible;

use explorer::{Explorer, Requests, weaken};
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time, weakness};

/// Sells one seat, with a safety check against each way to sell a second.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Office {
    sold: u32,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Wish {
    Seat,
    Nothing,
}

impl Process for Office {
    type Message = ();
    type Request = Wish;
    type Event = ();
    type Record = ();

    fn step(&mut self, input: Input<Self>, _: &mut Context<'_, Self>) {
        match input {
            Input::Request(Wish::Seat) if self.sold == 0 || weakness("sells-twice") => {
                self.sold += 1
            }
            Input::Request(Wish::Nothing) if weakness("sells-without-a-wish") && self.sold > 9 => {
                self.sold += 1;
            }
            Input::Message { .. } if weakness("sells-by-letter") => self.sold += 1,
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Office {
    type Config = ();
    type Error = Infallible;

    fn recover((): &(), _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self { sold: 0 })
    }
}

#[test]
fn a_weakness_shows_its_shortest_disaster_or_that_it_never_mattered() {
    let cluster = || {
        let wishes = [Wish::Seat, Wish::Seat, Wish::Nothing].map(|wish| (NodeId(0), wish));
        Explorer::<Office, _>::new([NodeId(0)], |_| (), Requests::new(wishes))
            .always("one seat is sold", |view| view.nodes().all(|(_, node)| node.sold <= 1))
    };
    let weakened =
        weaken(["sells-twice", "sells-without-a-wish", "sells-by-letter"], cluster).unwrap();
    let seen = weakened.iter().map(|it| {
        let steps = it.explored.violation.as_ref().map(|violation| violation.way.len());
        (it.is_asked, it.matters, steps)
    });
    let expected = [(true, true, Some(2)), (true, false, None), (false, false, None)];
    assert_eq!(seen.collect::<Vec<_>>(), expected);
    assert!(cluster().run().unwrap().holds(), "the guard is back");
}
