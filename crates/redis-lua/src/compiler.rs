//! The code generator, which compiles the syntax tree to bytecode.

use std::sync::Arc;

use super::ast::{Block, Expression, Function, Node, Statement};
use super::code::{CONSTANTS, Code, Constant, Instruction, Operator, Source};
use super::shape::Shape;
use super::{Dialect, parser};

/// Compiles a chunk. Errors begin with its name and the line.
pub(super) fn compile(name: &str, text: &[u8], dialect: Dialect) -> Result<Arc<Code>, String> {
    let main = parser::parse(name, text, dialect)?;
    let code = function(&main).map_err(|(line, fault)| format!("{name}:{line}: {fault}"))?;
    Ok(Arc::new(code))
}

const REGISTERS_MAX: usize = 250;

/// So many values are added to a new table at once.
const FIELDS_MAX: u8 = 50;

type Error = (u32, &'static str);
type Done = Result<(), Error>;

struct Compiler<'a> {
    function: &'a Function,
    code: Code,
    /// The registers of the local variables.
    places: Vec<u8>,
    /// The first register that is not used.
    free: usize,
    line: u32,
    /// The jumps out of each open loop.
    breaks: Vec<Vec<usize>>,
}

fn function(function: &Function) -> Result<Code, Error> {
    let mut compiler = Compiler {
        function,
        code: Code::default(),
        places: vec![0; function.locals.len()],
        free: 0,
        line: function.line,
        breaks: Vec::new(),
    };
    compiler.code.parameters = function.parameters as u8;
    compiler.code.is_vararg = function.is_vararg;
    for local in 0..function.parameters {
        let at = compiler.take(1)?;
        compiler.settle(local, at);
    }
    if function.has_arg {
        let at = compiler.take(1)?;
        compiler.emit(match function.uses_dots {
            true => Instruction::Nil { from: at, count: 1 },
            false => Instruction::Arguments { to: at },
        });
        compiler.settle(function.parameters, at);
    }
    compiler.statements(&function.body)?;
    compiler.line = function.end_line;
    compiler.emit(Instruction::Return { from: 0, count: 1 });
    Ok(compiler.code)
}

impl Compiler<'_> {
    fn emit(&mut self, instruction: Instruction) -> usize {
        self.code.instructions.push(instruction);
        self.code.lines.push(self.line);
        self.code.instructions.len() - 1
    }

    fn here(&self) -> u32 {
        self.code.instructions.len() as u32
    }

    /// Lets a jump lead here.
    fn land(&mut self, jump: usize) {
        let here = self.here();
        match &mut self.code.instructions[jump] {
            Instruction::Jump { to }
            | Instruction::JumpIf { to, .. }
            | Instruction::JumpUnless { to, .. }
            | Instruction::CountFrom { to, .. } => *to = here,
            _ => {}
        }
    }

    fn take(&mut self, count: usize) -> Result<u8, Error> {
        let first = self.free;
        self.free += count;
        if self.free > REGISTERS_MAX {
            return Err((self.line, "function or expression too complex"));
        }
        self.code.registers = self.code.registers.max(self.free as u8);
        Ok(first as u8)
    }

    fn constant(&mut self, constant: Constant) -> u32 {
        // A number can be zero with either sign, or none at all: those are not shared.
        let is_odd = matches!(constant, Constant::Number(number) if number == 0.0);
        let mut known = self.code.constants.iter().rev().take(64);
        let found = known.position(|known| !is_odd && *known == constant);
        let len = self.code.constants.len();
        if let Some(back) = found {
            return (len - 1 - back) as u32;
        }
        self.code.constants.push(constant);
        len as u32
    }

    fn name(&mut self, name: &Arc<[u8]>) -> u32 {
        self.constant(Constant::Text(Arc::clone(name)))
    }

    /// From here on a register is a local variable.
    fn settle(&mut self, local: usize, at: u8) {
        self.places[local] = at;
        if self.function.locals[local].is_captured {
            self.emit(Instruction::Enclose { at });
        }
    }

    /// Statements with registers of their own.
    fn block(&mut self, block: &Block) -> Done {
        let free = self.free;
        self.statements(block)?;
        self.free = free;
        Ok(())
    }

    fn statements(&mut self, block: &Block) -> Done {
        for (line, statement) in block {
            self.line = *line;
            self.statement(statement)?;
        }
        Ok(())
    }

    fn statement(&mut self, statement: &Statement) -> Done {
        let free = self.free;
        match statement {
            Statement::Local(locals, values) => {
                let first = self.values(values, locals.len())?;
                for (at, &local) in (first..).zip(locals) {
                    self.settle(local, at);
                }
                self.free = free + locals.len();
                return Ok(());
            }
            Statement::LocalFunction(local, function) => {
                let at = self.take(1)?;
                self.emit(Instruction::Nil { from: at, count: 1 });
                self.settle(*local, at);
                if self.function.locals[*local].is_captured {
                    let from = self.take(1)?;
                    self.closure(function, from)?;
                    self.emit(Instruction::SetCell { cell: at, from: from.into() });
                } else {
                    self.closure(function, at)?;
                }
                self.free = free + 1;
                return Ok(());
            }
            Statement::Assign(targets, values) => self.assign(targets, values)?,
            Statement::Call(call) => {
                self.call(call, 1)?;
            }
            Statement::Do(block) => self.block(block)?,
            Statement::While(condition, body) => {
                let begin = self.here();
                let exits = self.unless(condition)?;
                self.breaks.push(exits);
                self.block(body)?;
                self.emit(Instruction::Jump { to: begin });
                self.end_loop();
            }
            Statement::Repeat(body, condition) => {
                let begin = self.here();
                self.breaks.push(Vec::new());
                self.statements(body)?;
                for jump in self.unless(condition)? {
                    match &mut self.code.instructions[jump] {
                        Instruction::Jump { to }
                        | Instruction::JumpIf { to, .. }
                        | Instruction::JumpUnless { to, .. } => *to = begin,
                        _ => {}
                    }
                }
                self.end_loop();
            }
            Statement::If(cases, rest) => self.condition(cases, rest)?,
            Statement::Count(variable, range, body) => self.count(*variable, range, body)?,
            Statement::Each(variables, values, body) => self.each(variables, values, body)?,
            Statement::Return(values) => self.give_back(values)?,
            Statement::Break => {
                let jump = self.emit(Instruction::Jump { to: 0 });
                if let Some(breaks) = self.breaks.last_mut() {
                    breaks.push(jump);
                }
            }
        }
        self.free = free;
        Ok(())
    }

    fn end_loop(&mut self) {
        for jump in self.breaks.pop().unwrap_or_default() {
            self.land(jump);
        }
    }

    fn condition(&mut self, cases: &[(Node, Block)], rest: &Block) -> Done {
        let mut exits = Vec::new();
        for (at, (condition, block)) in cases.iter().enumerate() {
            let next = self.unless(condition)?;
            self.block(block)?;
            if at + 1 < cases.len() || !rest.is_empty() {
                exits.push(self.emit(Instruction::Jump { to: 0 }));
            }
            next.into_iter().for_each(|jump| self.land(jump));
        }
        self.block(rest)?;
        exits.into_iter().for_each(|jump| self.land(jump));
        Ok(())
    }

    fn count(&mut self, variable: usize, range: &[Node], body: &Block) -> Done {
        let at = self.values(range, range.len())?;
        if range.len() < 3 {
            let to = self.take(1)?;
            let step = self.constant(Constant::Number(1.0));
            self.emit(Instruction::Constant { to, at: step });
        }
        let line = self.line;
        let start = self.emit(Instruction::CountFrom { at, to: 0 });
        self.breaks.push(Vec::new());
        let begin = self.here();
        let own = self.take(1)?;
        self.settle(variable, own);
        self.block(body)?;
        self.land(start);
        self.line = line;
        self.emit(Instruction::CountOn { at, to: begin });
        self.end_loop();
        Ok(())
    }

    fn each(&mut self, variables: &[usize], values: &[Node], body: &Block) -> Done {
        let at = self.values(values, 3)?;
        let line = self.line;
        let start = self.emit(Instruction::Jump { to: 0 });
        self.breaks.push(Vec::new());
        let begin = self.here();
        let first = self.take(variables.len().max(3))?;
        for (own, &variable) in (first..).zip(variables) {
            self.settle(variable, own);
        }
        self.block(body)?;
        self.land(start);
        self.line = line;
        self.emit(Instruction::EachFrom { at });
        self.emit(Instruction::Call {
            at: first,
            arguments: 3,
            results: variables.len() as u8 + 1,
        });
        self.emit(Instruction::EachOn { at, to: begin });
        self.end_loop();
        Ok(())
    }

    fn give_back(&mut self, values: &[Node]) -> Done {
        if let [Node { expression: Expression::Call(..) | Expression::Method(..), line, .. }] =
            values
        {
            self.line = *line;
            let (at, arguments) = self.prepare(&values[0])?;
            self.emit(Instruction::TailCall { at, arguments });
            return Ok(());
        }
        let (from, count) = self.open_values(values)?;
        self.emit(Instruction::Return { from, count });
        Ok(())
    }

    fn assign(&mut self, targets: &[Node], values: &[Node]) -> Done {
        if let ([target], [value]) = (targets, values) {
            if let Some(to) = self.own_register(target) {
                return self.assign_to(value, to);
            }
            let target = self.target(target, false)?;
            let from = self.source(value)?;
            self.store(&target, from);
            return Ok(());
        }
        let places = targets.iter().map(|target| self.target(target, true));
        let places = places.collect::<Result<Vec<Target>, Error>>()?;
        let first = self.values(values, targets.len())?;
        for (at, target) in places.iter().enumerate().rev() {
            self.store(target, Source::from(first) + at as Source);
        }
        Ok(())
    }

    /// Gives a local variable the value of an expression in which it may occur.
    fn assign_to(&mut self, value: &Node, to: u8) -> Done {
        // The others use the register before the whole expression is evaluated.
        let is_written_last = !matches!(
            value.expression,
            Expression::And(..) | Expression::Or(..) | Expression::Single(_) | Expression::Table(_)
        );
        if is_written_last {
            return self.expression(value, to);
        }
        let from = self.source(value)?;
        self.emit(Instruction::Move { to, from });
        Ok(())
    }

    /// The register of a local variable without a cell.
    fn own_register(&self, node: &Node) -> Option<u8> {
        let Expression::Local(local) = node.expression else {
            return None;
        };
        (!self.function.locals[local].is_captured).then(|| self.places[local])
    }

    /// Evaluates the parts of a variable. With other assignments beside it, these must not change them.
    fn target(&mut self, node: &Node, is_shared: bool) -> Result<Target, Error> {
        self.line = node.line;
        Ok(match &node.expression {
            Expression::Local(local) => {
                let place = self.places[*local];
                let is_cell = self.function.locals[*local].is_captured;
                if is_cell { Target::Cell(place) } else { Target::Register(place) }
            }
            Expression::Upvalue(at) => Target::Upvalue(*at as u8),
            Expression::Global(name) => Target::Global(self.name(name)),
            Expression::Index(value, key) => {
                let mut part = |part: &Node| {
                    let is_constant =
                        matches!(part.expression, Expression::Text(_) | Expression::Number(_));
                    if is_shared && !is_constant {
                        let to = self.take(1)?;
                        self.expression(part, to)?;
                        return Ok(Source::from(to));
                    }
                    self.source(part)
                };
                let (owner, key_source) = (part(value)?, part(key)?);
                Target::Field(owner, key_source, self.describe(value))
            }
            _ => return Err((node.line, "cannot assign")),
        })
    }

    fn store(&mut self, target: &Target, from: Source) {
        let instruction = match *target {
            Target::Register(to) => Instruction::Move { to, from },
            Target::Cell(cell) => Instruction::SetCell { cell, from },
            Target::Upvalue(at) => Instruction::SetUpvalue { at, from },
            Target::Global(name) => Instruction::SetGlobal { from, name },
            Target::Field(value, key, ref name) => {
                self.note(value, name.clone());
                Instruction::SetIndex { value, key, from }
            }
        };
        self.emit(instruction);
    }

    /// Evaluates expressions into registers in a row, so that there are `count` values. Returns the first register.
    fn values(&mut self, values: &[Node], count: usize) -> Result<u8, Error> {
        let first = self.free;
        for (at, value) in values.iter().enumerate() {
            let missing = count.saturating_sub(at);
            let is_last = at + 1 == values.len();
            if is_last && missing != 1 && is_open(value) {
                let results = missing as u8 + 1;
                self.open_value(value, results)?;
                self.free = first + at;
                self.take(missing)?;
                return Ok(first as u8);
            }
            let to = self.take(1)?;
            self.expression(value, to)?;
            if at >= count {
                self.free = to.into();
            }
        }
        let missing = count.saturating_sub(values.len());
        if missing > 0 {
            let from = self.take(missing)?;
            self.emit(Instruction::Nil { from, count: missing as u8 });
        }
        Ok(first as u8)
    }

    /// Evaluates expressions into registers in a row, with all values of the last one. The count is one too high, or zero.
    fn open_values(&mut self, values: &[Node]) -> Result<(u8, u8), Error> {
        let first = self.free as u8;
        for (at, value) in values.iter().enumerate() {
            if at + 1 == values.len() && is_open(value) {
                self.open_value(value, 0)?;
                return Ok((first, 0));
            }
            let to = self.take(1)?;
            self.expression(value, to)?;
        }
        Ok((first, values.len() as u8 + 1))
    }

    /// A call or `...`, whose values begin at the first free register.
    fn open_value(&mut self, value: &Node, results: u8) -> Done {
        if let Expression::Vararg = value.expression {
            let to = self.free as u8;
            self.take(usize::from(results.max(1)))?;
            self.emit(Instruction::Vararg { to, count: results });
            return Ok(());
        }
        self.call(value, results).map(drop)
    }

    /// Returns the register where the results begin.
    fn call(&mut self, call: &Node, results: u8) -> Result<u8, Error> {
        let (at, arguments) = self.prepare(call)?;
        self.line = call.line;
        self.emit(Instruction::Call { at, arguments, results });
        self.free = at.into();
        self.take(usize::from(results.max(2)) - 1)?;
        Ok(at)
    }

    /// Evaluates a function and its arguments.
    fn prepare(&mut self, call: &Node) -> Result<(u8, u8), Error> {
        let (at, arguments, is_method, name) = match &call.expression {
            Expression::Method(object, name, arguments) => {
                let at = self.take(2)?;
                let value = match self.own_register(object) {
                    Some(register) => register.into(),
                    None => {
                        self.expression(object, at)?;
                        at.into()
                    }
                };
                let object_name = self.describe(object);
                let key = self.name(name);
                let key = self.constant_source(key)?;
                self.free = usize::from(at) + 2;
                self.line = call.line;
                self.note(value, object_name);
                self.emit(Instruction::Method { to: at, value, name: key });
                (at, arguments, true, Some(("method", Arc::clone(name))))
            }
            Expression::Call(function, arguments) => {
                let at = self.take(1)?;
                self.expression(function, at)?;
                (at, arguments, false, self.describe(function))
            }
            _ => return Err((call.line, "not a call")),
        };
        let (_, count) = self.open_values(arguments)?;
        self.line = call.line;
        self.note(at.into(), name);
        let count = if count > 0 && is_method { count + 1 } else { count };
        Ok((at, count))
    }

    fn closure(&mut self, inner: &Function, to: u8) -> Done {
        let mut code = function(inner)?;
        let place = |upvalue: &super::ast::Upvalue| {
            let at = if upvalue.is_local { self.places[upvalue.at] } else { upvalue.at as u8 };
            (upvalue.is_local, at)
        };
        code.upvalues = inner.upvalues.iter().map(place).collect();
        self.code.functions.push(Arc::new(code));
        let at = self.code.functions.len() as u32 - 1;
        self.emit(Instruction::Closure { to, at });
        Ok(())
    }

    fn constant_source(&mut self, at: u32) -> Result<Source, Error> {
        if let Ok(source) = Source::try_from(at + u32::from(CONSTANTS)) {
            return Ok(source);
        }
        let to = self.take(1)?;
        self.emit(Instruction::Constant { to, at });
        Ok(to.into())
    }

    /// Where an instruction finds the value of an expression: a variable, a constant, or a new register.
    fn source(&mut self, node: &Node) -> Result<Source, Error> {
        let constant = match &node.expression {
            Expression::Nil => Constant::Nil,
            Expression::Bool(is) => Constant::Bool(*is),
            Expression::Number(number) => Constant::Number(*number),
            Expression::Text(text) => Constant::Text(Arc::clone(text)),
            _ => {
                if let Some(register) = self.own_register(node) {
                    return Ok(register.into());
                }
                let to = self.take(1)?;
                self.expression(node, to)?;
                return Ok(to.into());
            }
        };
        let at = self.constant(constant);
        self.constant_source(at)
    }

    /// Two operands. A local variable is read last, as in Lua, whose instructions use its register: `a + f()` has the `a` that `f` leaves.
    fn sources(&mut self, left: &Node, right: &Node) -> Result<(Source, Source), Error> {
        if let Expression::Local(_) = left.expression {
            let right = self.source(right)?;
            return Ok((self.source(left)?, right));
        }
        Ok((self.source(left)?, self.source(right)?))
    }

    /// Evaluates an expression into a register. It is a new one, or the expression writes it last.
    fn expression(&mut self, node: &Node, to: u8) -> Done {
        let free = self.free;
        match &node.expression {
            Expression::Nil | Expression::Bool(_) | Expression::Number(_) | Expression::Text(_) => {
                let from = self.source(node)?;
                self.emit(Instruction::Move { to, from });
            }
            Expression::Local(local) => {
                let from = self.places[*local];
                if self.function.locals[*local].is_captured {
                    self.emit(Instruction::GetCell { to, cell: from });
                } else if from != to {
                    self.emit(Instruction::Move { to, from: from.into() });
                }
            }
            Expression::Upvalue(at) => {
                self.emit(Instruction::GetUpvalue { to, at: *at as u8 });
            }
            Expression::Global(name) => {
                let name = self.name(name);
                self.line = node.line;
                self.emit(Instruction::GetGlobal { to, name });
            }
            Expression::Function(function) => self.closure(function, to)?,
            Expression::Vararg => {
                self.emit(Instruction::Vararg { to, count: 2 });
            }
            Expression::Single(inner) => self.expression(inner, to)?,
            Expression::Call(..) | Expression::Method(..) => {
                let from = self.call(node, 2)?;
                self.emit(Instruction::Move { to, from: from.into() });
            }
            Expression::Index(value, key) => {
                let (owner, key) = self.sources(value, key)?;
                let name = self.describe(value);
                self.line = node.line;
                self.note(owner, name);
                self.emit(Instruction::Index { to, value: owner, key });
            }
            Expression::Binary(Operator::Concat, ..) => self.concat(node, to)?,
            Expression::Binary(operator, left, right) => {
                let (operator, sources) = (*operator, self.sources(left, right)?);
                self.line = node.line;
                for (side, source) in [(left, sources.0), (right, sources.1)] {
                    let name = self.describe(side);
                    self.note(source, name);
                }
                self.emit(Instruction::Binary { to, operator, left: sources.0, right: sources.1 });
            }
            Expression::And(left, right) | Expression::Or(left, right) => {
                self.expression(left, to)?;
                let from = to.into();
                let jump = self.emit(match node.expression {
                    Expression::And(..) => Instruction::JumpUnless { from, to: 0 },
                    _ => Instruction::JumpIf { from, to: 0 },
                });
                self.expression(right, to)?;
                self.land(jump);
            }
            Expression::Not(inner) => {
                let from = self.source(inner)?;
                self.emit(Instruction::Not { to, from });
            }
            Expression::Minus(inner) | Expression::Length(inner) => {
                let from = self.source(inner)?;
                let name = self.describe(inner);
                self.line = node.line;
                self.note(from, name);
                self.emit(match node.expression {
                    Expression::Minus(_) => Instruction::Minus { to, from },
                    _ => Instruction::Length { to, from },
                });
            }
            Expression::Table(fields) => self.table(fields, to)?,
        }
        self.free = free;
        Ok(())
    }

    /// Joins all texts of `a..b..c` at once.
    fn concat(&mut self, node: &Node, to: u8) -> Done {
        let from = self.free as u8;
        let (mut rest, mut count, mut names) = (node, 0_u8, Vec::new());
        while let Expression::Binary(Operator::Concat, left, right) = &rest.expression {
            let at = self.take(1)?;
            self.expression(left, at)?;
            names.push((at, self.describe(left)));
            rest = right;
            count += 1;
        }
        let at = self.take(1)?;
        self.expression(rest, at)?;
        names.push((at, self.describe(rest)));
        self.line = node.line;
        for (at, name) in names {
            self.note(at.into(), name);
        }
        self.emit(Instruction::Concat { to, from, count: count + 1 });
        Ok(())
    }

    fn table(&mut self, fields: &[(Option<Node>, Node)], table: u8) -> Done {
        let keys = fields.iter().filter(|(key, _)| key.is_some()).count();
        let ends_open = fields.last().is_some_and(|(key, value)| key.is_none() && is_open(value));
        let values = Shape::rounded(fields.len() - keys - usize::from(ends_open));
        self.emit(Instruction::Table { to: table, values, keys: Shape::rounded(keys) });
        let first = self.free;
        let from = first as u8;
        let (mut done, mut waiting) = (0_u32, 0_u8);
        for (at, (key, value)) in fields.iter().enumerate() {
            if let Some(key) = key {
                let free = self.free;
                let key = self.source(key)?;
                let from = self.source(value)?;
                self.emit(Instruction::SetIndex { value: table.into(), key, from });
                self.free = free;
                continue;
            }
            if at + 1 == fields.len() && is_open(value) {
                self.open_value(value, 0)?;
                self.emit(Instruction::Append { table, from, count: 0, at: done + 1 });
                return Ok(());
            }
            let own = self.take(1)?;
            self.expression(value, own)?;
            waiting += 1;
            if waiting == FIELDS_MAX {
                self.emit(Instruction::Append { table, from, count: waiting + 1, at: done + 1 });
                done += u32::from(waiting);
                (waiting, self.free) = (0, first);
            }
        }
        if waiting > 0 {
            self.emit(Instruction::Append { table, from, count: waiting + 1, at: done + 1 });
        }
        Ok(())
    }

    /// Jumps that are taken when a condition does not hold.
    fn unless(&mut self, condition: &Node) -> Result<Vec<usize>, Error> {
        let free = self.free;
        let mut jumps = Vec::new();
        let mut rest = condition;
        while let Expression::And(left, right) = &rest.expression {
            jumps.extend(self.unless(left)?);
            rest = right;
        }
        let from = self.source(rest)?;
        jumps.push(self.emit(Instruction::JumpUnless { from, to: 0 }));
        self.free = free;
        Ok(jumps)
    }

    /// What errors call a value.
    fn describe(&self, node: &Node) -> Option<(&'static str, Arc<[u8]>)> {
        Some(match &node.expression {
            Expression::Local(at) => ("local", Arc::clone(&self.function.locals[*at].name)),
            Expression::Upvalue(at) => ("upvalue", Arc::clone(&self.function.upvalues[*at].name)),
            Expression::Global(name) => ("global", Arc::clone(name)),
            Expression::Method(_, name, _) => ("method", Arc::clone(name)),
            Expression::Index(_, key) => match &key.expression {
                Expression::Text(name) => ("field", Arc::clone(name)),
                _ => return None,
            },
            _ => return None,
        })
    }

    /// Names an operand of the next instruction.
    fn note(&mut self, source: Source, name: Option<(&'static str, Arc<[u8]>)>) {
        if let Some((kind, name)) = name {
            self.code.names.push((self.here(), source, kind, name));
        }
    }
}

#[derive(Debug)]
enum Target {
    Register(u8),
    Cell(u8),
    Upvalue(u8),
    Global(u32),
    Field(Source, Source, Option<(&'static str, Arc<[u8]>)>),
}

/// Whether an expression can have several values.
const fn is_open(node: &Node) -> bool {
    matches!(node.expression, Expression::Call(..) | Expression::Method(..) | Expression::Vararg)
}
