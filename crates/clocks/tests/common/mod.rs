//! A quickcheck runner with a fixed seed.

/// Defines property tests, like `quickcheck!`, but with a fixed seed so that failures are
/// reproducible.
macro_rules! laws {
    ($($(#[$attribute:meta])* fn $name:ident($($argument:ident: $type:ty),* $(,)?) -> $output:ty $body:block)*) => {$(
        $(#[$attribute])*
        #[test]
        fn $name() {
            fn law($($argument: $type),*) -> $output $body
            quickcheck::QuickCheck::new()
                .tests(200)
                .rng(quickcheck::Gen::from_size_and_seed(100, 1))
                .quickcheck(law as fn($($type),*) -> $output);
        }
    )*};
}
