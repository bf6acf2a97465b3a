//! CAP scenario: the same requests on the strong and the eventual store, in one partition (Gilbert
//! and Lynch 2002, theorem 1).

use std::error::Error;
use std::time::Duration;

use consistency::eventual::{self, CausalContext};
use consistency::strong;
use quorum::QuorumSystem;
use simulator::diagram::space_time::{Cell, Row, SpaceTime};
use simulator::{Violation, Workload, WorkloadContext};
use transport::{Bytes, FinalEvent, NodeId, Recover, RequestId};

use super::two_stores::{Event, Of, TwoStores};
use super::{Chapter, Script, responds_to, text_contains};
use crate::error::TestbedError;

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// The read of the strong store during the partition.
const CUT_OFF_READ: RequestId = RequestId(6);

pub(super) const SCRIPT: Script = Script {
    name: "cap",
    summary: "CAP: the same requests on the strong and the eventual store, in a partition",
    title: "CAP: a partition forces a choice between consistency and availability",
    about: "Every node runs two stores, and each request goes to both. The strong store waits for a majority. The eventual store responds from its own copy.",
    notation: "The eventual store sends push messages, and the strong store all others. 2@n0 is the timestamp of a version in the strong store.",
    run,
    counts: &[("response r7: new (eventual)", 1)],
    chapters: &[
        Chapter {
            title: "Consistency costs latency",
            when: |event| text_contains(event, "r2: written"),
            text: "A client writes x = old at n0. The eventual store responded as soon as its own disk had the value. The strong store needs two round trips to a majority. This trade-off exists without any partition: it is the second half of PACELC.",
        },
        Chapter {
            title: "The network is partitioned",
            when: |event| text_contains(event, "partition {n0 n1} {n2}"),
            text: "n2 is cut off from n0 and n1. It keeps running, and its clients can still reach it.",
        },
        Chapter {
            title: "The majority writes",
            when: |event| text_contains(event, "r4: written"),
            text: "Both stores complete the write x = new, because n0 and n1 are a majority. From now on, a linearizable read must return new. But no message has reached n2: to n2, this run looks exactly like one without the write.",
        },
        Chapter {
            title: "AP: available, but stale",
            when: |event| responds_to(event, 5) && text_contains(event, "old"),
            text: "A client reads at n2. The eventual store responds at once with old, although the write of new has completed. It stays available (A) in the partition (P), and gives up linearizability.",
        },
        Chapter {
            title: "CP: consistent, but unavailable",
            when: |event| responds_to(event, CUT_OFF_READ.0),
            text: "The strong store reaches no majority, so the same read times out. It stays consistent (C), and gives up availability. There is no third choice, since n2 cannot know whether x has changed. That is the CAP theorem.",
        },
        Chapter {
            title: "After the partition, both agree",
            when: |event| responds_to(event, 8) && text_contains(event, "new"),
            text: "Both stores now return new at n2. The eventual store has repaired its copy by anti-entropy, in the background. The strong store finds the newer version during the read, because any two majorities share a node.",
        },
    ],
};

fn run(title: &str, seed: u64) -> Result<SpaceTime, TestbedError> {
    let configs: Result<Vec<_>, _> = NODES.into_iter().map(config).collect();
    let configs = configs.map_err(TestbedError::new)?;
    let inspector = Box::new(|_, node: &TwoStores, _: &mut _| vec![row(node)]);
    let mut diagram = super::record(title, seed, &configs, Client::default(), inspector)?;

    // Anti-entropy compares digests all the time, and matters only when they differ.
    diagram.hide_messages("digest");
    Ok(diagram)
}

fn config(id: NodeId) -> Result<<TwoStores as Recover>::Config, Box<dyn Error>> {
    let strong = strong::Config::new(id, QuorumSystem::majority(NODES)?)?;
    Ok((
        strong.request_timeout(Duration::from_millis(60))?,
        eventual::Config::new(id, NODES)?.exchange_interval(Duration::from_millis(150))?,
    ))
}

/// The value of the only key in each store.
fn row(node: &TwoStores) -> Row {
    let cell = |value: Option<&Bytes>| match value.map(Bytes::abbreviated) {
        Some(text) => Cell::new(&text).round(text),
        None => Cell::new("nil"),
    };
    let strong = node.strong.versions().find_map(|(_, version)| version.value.as_ref());
    let eventual = node.eventual.iter().find_map(|(_, versions)| versions.values().next());
    Row::new("x", vec![cell(strong).caption("strong"), cell(eventual).caption("eventual")])
}

/// The client. Each timer has its time in milliseconds as its ID.
#[derive(Default)]
struct Client {
    last_id: u64,
    /// The causal context of the eventual store's last response.
    context: CausalContext,
}

type Context<'a, 'b> = &'a mut WorkloadContext<'b, TwoStores>;

impl Client {
    const fn next_id(&mut self) -> RequestId {
        self.last_id += 1;
        RequestId(self.last_id)
    }

    fn write_at_n0(&mut self, value: &str, cx: Context<'_, '_>) {
        let context = self.context.clone();
        let put = eventual::Request::Put {
            id: self.next_id(),
            key: "x".into(),
            value: value.into(),
            context,
        };
        cx.request(NODES[0], Of::Eventual(put));
        let write = strong::Request::Write {
            id: self.next_id(),
            key: "x".into(),
            value: Some(value.into()),
        };
        cx.request(NODES[0], Of::Strong(write));
    }

    fn read_at_n2(&mut self, cx: Context<'_, '_>) {
        let get = eventual::Request::Get { id: self.next_id(), key: "x".into() };
        cx.request(NODES[2], Of::Eventual(get));
        let read = strong::Request::Read { id: self.next_id(), key: "x".into() };
        cx.request(NODES[2], Of::Strong(read));
    }
}

impl Workload<TwoStores> for Client {
    fn start(&mut self, cx: Context<'_, '_>) {
        for ms in [5, 50, 55, 100, 170, 300, 340] {
            cx.set_timer(Duration::from_millis(ms), ms);
        }
    }

    fn on_timer(&mut self, ms: u64, cx: Context<'_, '_>) {
        match ms {
            5 => self.write_at_n0("old", cx),
            50 => {
                cx.cut([(0, 2), (1, 2), (2, 0), (2, 1)].map(|(from, to)| (NODES[from], NODES[to])));
            }
            55 => self.write_at_n0("new", cx),
            100 | 300 => self.read_at_n2(cx),
            170 => cx.heal(),
            _ => cx.stop(),
        }
    }

    fn on_event(&mut self, _: NodeId, event: Event, cx: Context<'_, '_>) {
        match event {
            Of::Eventual(eventual::Event::Done { reply, .. }) => self.context = reply.context(),
            Of::Strong(strong::Event::Refused { .. }) => {}
            Of::Strong(event) if event.ends() == Some(CUT_OFF_READ) => {
                cx.violate(Violation::new(
                    "scenario",
                    "the read without a quorum was not rejected",
                ));
            }
            _ => {}
        }
    }

    fn is_done(&self) -> bool {
        false
    }
}
