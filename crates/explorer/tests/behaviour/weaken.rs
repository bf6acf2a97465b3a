//! Bug injection: safety checks disabled one at a time.

use explorer::{Explorer, Requests, weaken};
use transport::{Context, Input, NodeId, Process, weakness};

/// A ticket office with one seat. Three safety checks prevent a second sale.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Office {
    sold: u32,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Order {
    Seat,
    Nothing,
}

impl Process for Office {
    process_items! { Request = Order; }

    fn step(&mut self, input: Input<Self>, _: &mut Context<'_, Self>) {
        match input {
            Input::Request(Order::Seat) if self.sold == 0 || weakness("sells-twice") => {
                self.sold += 1
            }
            Input::Request(Order::Nothing)
                if weakness("sells-without-an-order") && self.sold > 9 =>
            {
                self.sold += 1;
            }
            Input::Message { .. } if weakness("sells-on-message") => self.sold += 1,
            _ => {}
        }
    }
}

recover!(Office, (), |(), _| Self { sold: 0 });

#[test]
fn weaken_reports_effect_of_each_bug() {
    let cluster = || {
        let orders = [Order::Seat, Order::Seat, Order::Nothing].map(|order| (NodeId(0), order));
        Explorer::<Office, _>::new([NodeId(0)], |_| (), Requests::new(orders))
            .always("one seat is sold", |view| view.nodes().all(|(_, node)| node.sold <= 1))
    };
    let weakened =
        weaken(["sells-twice", "sells-without-an-order", "sells-on-message"], cluster).unwrap();
    let seen = weakened.iter().map(|it| {
        let steps = it.explored.violation.as_ref().map(|violation| violation.way.len());
        (it.is_reached, it.matters, steps)
    });
    let expected = [(true, true, Some(2)), (true, false, None), (false, false, None)];
    assert_eq!(seen.collect::<Vec<_>>(), expected);
    assert!(cluster().run().unwrap().holds(), "the safety checks are enabled again");
}
