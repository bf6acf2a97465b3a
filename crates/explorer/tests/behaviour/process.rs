//! Macros for the parts that the small processes of these tests have in common.

/// The items of `Process` other than `step`. An omitted type is `()`. `deadline` names the field
/// with the timer, if there is one.
macro_rules! process_items {
    (
        $(Message = $message:ty;)?
        $(Request = $request:ty;)?
        $(Event = $event:ty;)?
        $(Record = $record:ty;)?
        $(deadline = $deadline:ident;)?
    ) => {
        type Message = or_unit!($($message)?);
        type Request = or_unit!($($request)?);
        type Event = or_unit!($($event)?);
        type Record = or_unit!($($record)?);

        fn deadline(&self) -> Option<transport::Time> {
            None$(.or(self.$deadline))?
        }
    };
}

/// Implements a `Recover` that cannot fail, from the configuration and the stored records.
macro_rules! recover {
    ($process:ty, $config_type:ty, |$config:pat_param, $records:pat_param| $body:expr) => {
        impl transport::Recover for $process {
            type Config = $config_type;
            type Error = core::convert::Infallible;

            fn recover(
                $config: &Self::Config,
                $records: Vec<transport::Stored<Self::Record>>,
            ) -> Result<Self, Self::Error> {
                Ok($body)
            }
        }
    };
}

macro_rules! or_unit {
    () => {
        ()
    };
    ($type:ty) => {
        $type
    };
}
