//! The `math` library. Unlike system C libraries, `libm` gives the same results on every platform.

use super::Native;
use crate::heap::Value;
use crate::number::extreme_steps;
use crate::vm::{Arguments, Run, Vm};

pub(crate) const FUNCTIONS: &[(&str, Native)] = &[
    ("abs", |vm, arguments| unary(vm, arguments, f64::abs)),
    ("acos", |vm, arguments| unary(vm, arguments, libm::acos)),
    ("asin", |vm, arguments| unary(vm, arguments, libm::asin)),
    ("atan", |vm, arguments| unary(vm, arguments, libm::atan)),
    ("atan2", |vm, arguments| binary(vm, arguments, libm::atan2)),
    ("ceil", |vm, arguments| unary(vm, arguments, f64::ceil)),
    ("cos", |vm, arguments| unary(vm, arguments, libm::cos)),
    ("cosh", |vm, arguments| unary(vm, arguments, libm::cosh)),
    ("deg", |vm, arguments| unary(vm, arguments, |angle| angle / (std::f64::consts::PI / 180.0))),
    ("exp", |vm, arguments| unary(vm, arguments, libm::exp)),
    ("floor", |vm, arguments| unary(vm, arguments, f64::floor)),
    ("fmod", |vm, arguments| binary(vm, arguments, |number, by| number % by)),
    ("frexp", frexp),
    ("ldexp", |vm, arguments| {
        binary(vm, arguments, |number, power| libm::ldexp(number, power as i32))
    }),
    ("log", |vm, arguments| unary(vm, arguments, libm::log)),
    ("log10", |vm, arguments| unary(vm, arguments, libm::log10)),
    ("max", |vm, arguments| best(vm, arguments, |new, best| new > best)),
    ("min", |vm, arguments| best(vm, arguments, |new, best| new < best)),
    ("mod", |vm, arguments| binary(vm, arguments, |number, by| number % by)),
    ("modf", modf),
    ("pow", |vm, arguments| binary(vm, arguments, libm::pow)),
    ("rad", |vm, arguments| unary(vm, arguments, |angle| angle * (std::f64::consts::PI / 180.0))),
    ("random", random),
    ("randomseed", randomseed),
    ("sin", |vm, arguments| unary(vm, arguments, libm::sin)),
    ("sinh", |vm, arguments| unary(vm, arguments, libm::sinh)),
    ("sqrt", |vm, arguments| unary(vm, arguments, f64::sqrt)),
    ("tan", |vm, arguments| unary(vm, arguments, libm::tan)),
    ("tanh", |vm, arguments| unary(vm, arguments, libm::tanh)),
];

fn unary(vm: &mut Vm<'_>, arguments: Arguments, function: fn(f64) -> f64) -> Run<usize> {
    let number = vm.number_argument(arguments, 0)?;
    vm.surcharge(1 + extreme_steps(number).min(8))?;
    vm.give(Value::Number(function(number)))
}

fn binary(vm: &mut Vm<'_>, arguments: Arguments, function: fn(f64, f64) -> f64) -> Run<usize> {
    let (first, second) = (vm.number_argument(arguments, 0)?, vm.number_argument(arguments, 1)?);
    // `fmod` takes time proportional to the difference of the exponents.
    vm.surcharge(4 + extreme_steps(first) + extreme_steps(second))?;
    vm.give(Value::Number(function(first, second)))
}

fn best(vm: &mut Vm<'_>, arguments: Arguments, is_better: fn(f64, f64) -> bool) -> Run<usize> {
    let mut best = vm.number_argument(arguments, 0)?;
    for at in 1..arguments.count {
        let number = vm.number_argument(arguments, at)?;
        if is_better(number, best) {
            best = number;
        }
    }
    vm.give(Value::Number(best))
}

fn frexp(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let (fraction, power) = libm::frexp(vm.number_argument(arguments, 0)?);
    vm.stack.extend_from_slice(&[Value::Number(fraction), Value::Number(power.into())]);
    Ok(2)
}

fn modf(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let number = vm.number_argument(arguments, 0)?;
    let rest = if number.is_infinite() { 0.0 } else { number.fract() };
    vm.stack.extend_from_slice(&[Value::Number(number.trunc()), Value::Number(rest)]);
    Ok(2)
}

const RANDOM_MAX: f64 = 2_147_483_647.0;

/// Uses Redis' generator, so that a script that sets the seed gets the same numbers as in Redis.
fn random(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    vm.state.random =
        vm.state.random.wrapping_mul(0x5_DEEC_E66D).wrapping_add(0xB) & ((1 << 48) - 1);
    let number = (vm.state.random >> 17) as f64 % RANDOM_MAX / RANDOM_MAX;
    let (low, high) = match arguments.count {
        0 => return vm.give(Value::Number(number)),
        1 => (1, vm.integer_argument(arguments, 0)?),
        2 => (vm.integer_argument(arguments, 0)?, vm.integer_argument(arguments, 1)?),
        _ => return Err(vm.fail("wrong number of arguments")),
    };
    if low > high {
        return Err(vm.wrong_argument(arguments.count - 1, "interval is empty"));
    }
    let width = high as f64 - low as f64 + 1.0;
    vm.give(Value::Number((number * width).floor() + low as f64))
}

fn randomseed(vm: &mut Vm<'_>, arguments: Arguments) -> Run<usize> {
    let seed = vm.integer_argument(arguments, 0)?;
    vm.seed(seed as u32);
    Ok(0)
}

impl Vm<'_> {
    /// Sets the seed of `math.random`.
    pub fn seed(&mut self, seed: u32) {
        self.state.random = u64::from(seed) << 16 | 0x330E;
    }
}
