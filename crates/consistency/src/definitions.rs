#![doc = include_str!("../docs/definitions.md")]
