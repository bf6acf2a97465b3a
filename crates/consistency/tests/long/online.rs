//! The online checker agrees with the offline checker on every prefix.

#[path = "../behaviour/online/prefixes.rs"]
mod prefixes;

use consistency::Value;
use consistency::model::{CasRegister, FifoQueue, KeyValue, Register};

use prefixes::campaign;

#[test]
fn cas_registers_agree_at_every_event() {
    campaign(&CasRegister::new(Value::Int(0)), 21, 4_000, 9);
}

#[test]
fn stores_of_two_keys_agree_at_every_event() {
    campaign(&KeyValue::new(Value::Nil), 22, 4_000, 9);
}

#[test]
fn registers_agree_at_every_event() {
    campaign(&Register::new(Value::Int(0)), 23, 6_000, 9);
}

#[test]
fn queues_agree_at_every_event() {
    campaign(&FifoQueue, 24, 3_000, 6);
}

#[test]
#[ignore = "minutes: half a million histories"]
fn long_campaigns_agree_at_every_event() {
    for seed in 100..110 {
        campaign(&CasRegister::new(Value::Int(0)), seed, 20_000, 10);
        campaign(&KeyValue::new(Value::Nil), seed, 10_000, 9);
        campaign(&Register::new(Value::Int(0)), seed, 40_000, 11);
        campaign(&FifoQueue, seed, 10_000, 6);
    }
}
