//! Scenario of the eventually consistent store: concurrent writes become siblings (DeCandia et al.,
//! "Dynamo", 2007, section 4.4).

use std::time::Duration;

use consistency::eventual::{CausalContext, Config, Event, EventualStore, Request};
use simulator::diagram::space_time::SpaceTime;
use simulator::{Workload, WorkloadContext};
use transport::{NodeId, RequestId};

use super::{Chapter, Script, all_states_end_with, responds_to, state_contains, text_contains_at};
use crate::error::TestbedError;
use crate::rows;

pub(super) const SCRIPT: Script = Script {
    name: "eventual",
    summary: "Eventual consistency: siblings and vector clocks",
    title: "Vector clocks detect concurrent writes",
    about: "The store accepts writes on both sides of a partition, and keeps concurrent values as siblings until a client merges them.",
    notation: "The clock [2, 0, 1] covers two writes at n0, none at n1 and one at n2. The dot n0:2 identifies the second write at n0.",
    run,
    counts: &[],
    chapters: &[
        Chapter {
            title: "A write reaches all replicas",
            when: |event| all_states_end_with(event, "cart = tea"),
            text: "A client put tea in its cart at n0. The write has the dot n0:1, and the key's vector clock is [1, 0, 0] on every replica. Clients receive this clock as a causal context, and pass it with their next write.",
        },
        Chapter {
            title: "A later write replaces it",
            when: |event| text_contains_at(event, 1, "tea+jam"),
            text: "n2 is now partitioned from the others. A client adds jam at n0, with the context [1, 0, 0]. The new clock [2, 0, 0] is at least as high in every position, so the old value happened before the new one, and n1 discards it.",
        },
        Chapter {
            title: "A concurrent write",
            when: |event| responds_to(event, 3),
            text: "Another client adds rye at n2, also with the context [1, 0, 0]. n2 accepts it without waiting for other replicas. Neither [1, 0, 1] nor [2, 0, 0] covers the other: the writes are concurrent, whichever came first in real time.",
        },
        Chapter {
            title: "Both values are kept as siblings",
            when: |event| all_states_end_with(event, "tea+jam | tea+rye"),
            text: "The partition has healed, and anti-entropy has exchanged the versions. Neither clock covered the other value's dot, so every replica keeps both. The merged clock is the maximum in each position, [2, 0, 1]. Last-writer-wins would have lost one item.",
        },
        Chapter {
            title: "A read returns both",
            when: |event| responds_to(event, 4) && state_contains(event, " | "),
            text: "A client reads at n1 and gets both siblings, with the context [2, 0, 1]. Only the application knows how to merge them. For a shopping cart, it takes the union.",
        },
        Chapter {
            title: "A write resolves the conflict",
            when: |event| all_states_end_with(event, "cart = tea+jam+rye"),
            text: "The client writes the union at n1 with the context [2, 0, 1]. That context covers the dots n0:2 and n2:1, so the write replaces both siblings. All replicas converge on one value with the clock [2, 1, 1].",
        },
    ],
};

fn run(title: &str, seed: u64) -> Result<SpaceTime, TestbedError> {
    let config = |id| {
        Config::new(NodeId(id), (0..3).map(NodeId))?.exchange_interval(Duration::from_millis(100))
    };
    let configs: Vec<Config> =
        (0..3).map(config).collect::<Result<_, _>>().map_err(TestbedError::new)?;
    let clients = Shoppers::default();
    super::record(title, seed, &configs, clients, Box::new(|_, store, _| rows::eventual(store)))
}

/// The clients. Each timer has its time in milliseconds as its ID.
#[derive(Default)]
struct Shoppers {
    /// The causal context of the response to the first write, and later that of the read.
    context: CausalContext,
}

type Context<'a, 'b> = &'a mut WorkloadContext<'b, EventualStore>;

impl Workload<EventualStore> for Shoppers {
    fn start(&mut self, cx: Context<'_, '_>) {
        for ms in [1, 15, 16, 30, 40, 320, 325, 340] {
            cx.set_timer(Duration::from_millis(ms), ms);
        }
    }

    fn on_timer(&mut self, ms: u64, cx: Context<'_, '_>) {
        let put = |id, value: &str| Request::Put {
            id: RequestId(id),
            key: "cart".into(),
            value: value.into(),
            context: self.context.clone(),
        };
        let (node, request) = match ms {
            1 => (0, put(1, "tea")),
            15 => {
                cx.cut([(0, 2), (1, 2), (2, 0), (2, 1)].map(|(a, b)| (NodeId(a), NodeId(b))));
                return;
            }
            16 => (0, put(2, "tea+jam")),
            30 => (2, put(3, "tea+rye")),
            40 => return cx.heal(),
            320 => (1, Request::Get { id: RequestId(4), key: "cart".into() }),
            325 => (1, put(5, "tea+jam+rye")),
            _ => return cx.stop(),
        };
        cx.request(NodeId(node), request);
    }

    fn on_event(&mut self, _: NodeId, event: Event, _: Context<'_, '_>) {
        if let Event::Done { id: RequestId(1 | 4), reply } = event {
            self.context = reply.context();
        }
    }

    fn is_done(&self) -> bool {
        false
    }
}
