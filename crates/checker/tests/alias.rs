//! The items of `consistency` are available under the name `checker`.

use checker::{Limits, Value, check_linearizable, generate};

#[test]
fn alias_reexports_consistency() {
    let history = generate::register(&generate::Settings::default());
    let model = consistency::model::Register::new(Value::Nil);
    assert!(check_linearizable(&model, &history, &Limits::default(), &mut || true).holds());
}
