//! The code generator, which compiles the syntax tree to bytecode.

use std::sync::Arc;

use super::ast::{Block, Expression, Function, FunctionIndex, Node, Statement};
use super::code::{CONSTANTS, Code, Constant, Instruction, Operator, Source};
use super::shape::Shape;
use super::{Dialect, parser};

/// Compiles a chunk. Errors begin with its name and the line.
pub(super) fn compile(name: &str, text: &[u8], dialect: Dialect) -> Result<Arc<Code>, String> {
    let functions = parser::parse(name, text, dialect)?;
    let mut compiled = Vec::with_capacity(functions.len());
    for source in &functions {
        let code = function(source, &compiled);
        compiled.push(Compiled { source, code });
    }

    let main = compiled.swap_remove(functions.len() - 1);
    let code = main.code.map_err(|(line, error)| format!("{name}:{line}: {error}"))?;
    Ok(Arc::new(code))
}

const REGISTERS_MAX: usize = 250;

/// The maximum number of constructor values stored by one instruction.
const FIELDS_MAX: u8 = 50;

type Error = (u32, &'static str);
type Done = Result<(), Error>;

struct Compiled<'a> {
    source: &'a Function,
    /// An error counts once the enclosing function reaches this one, so that the first is reported.
    code: Result<Code, Error>,
}

struct Compiler<'a> {
    /// The earlier functions of the chunk, which include the inner ones.
    compiled: &'a [Compiled<'a>],
    function: &'a Function,
    code: Code,
    /// The registers of the local variables.
    local_registers: Vec<u8>,
    /// The first register that is not used.
    free: usize,
    line: u32,
    /// The exit jumps of each enclosing loop, to be patched.
    breaks: Vec<Vec<usize>>,
}

fn function(function: &Function, compiled: &[Compiled<'_>]) -> Result<Code, Error> {
    let mut compiler = Compiler {
        compiled,
        function,
        code: Code::default(),
        local_registers: vec![0; function.locals.len()],
        free: 0,
        line: function.line,
        breaks: Vec::new(),
    };
    compiler.code.parameters = function.parameters as u8;
    compiler.code.is_vararg = function.is_vararg;

    for local in 0..function.parameters {
        let at = compiler.reserve(1)?;
        compiler.bind_local(local, at);
    }
    if function.has_arg {
        let at = compiler.reserve(1)?;
        compiler.emit(match function.uses_dots {
            true => Instruction::Nil { from: at, count: 1 },
            false => Instruction::Arguments { to: at },
        });
        compiler.bind_local(function.parameters, at);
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

    /// Sets the target of a jump to the next instruction.
    fn patch_jump(&mut self, jump: usize) {
        let here = self.here();
        match &mut self.code.instructions[jump] {
            Instruction::Jump { to }
            | Instruction::JumpIf { to, .. }
            | Instruction::JumpUnless { to, .. }
            | Instruction::ForPrepare { to, .. } => *to = here,
            _ => {}
        }
    }

    fn reserve(&mut self, count: usize) -> Result<u8, Error> {
        let first = self.free;
        self.free += count;
        if self.free > REGISTERS_MAX {
            return Err((self.line, "function or expression too complex"));
        }
        self.code.registers = self.code.registers.max(self.free as u8);
        Ok(first as u8)
    }

    fn constant(&mut self, constant: Constant) -> u32 {
        // Zero is never deduplicated, because 0.0 equals -0.0. NaN never compares equal.
        let is_zero = matches!(constant, Constant::Number(number) if number == 0.0);
        let mut known = self.code.constants.iter().rev().take(64);
        let found = known.position(|known| !is_zero && *known == constant);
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

    /// Binds a local variable to a register, and moves it into a cell if it is captured.
    fn bind_local(&mut self, local: usize, at: u8) {
        self.local_registers[local] = at;
        if self.function.locals[local].is_captured {
            self.emit(Instruction::Enclose { at });
        }
    }

    /// Compiles a block, and frees the registers of its locals.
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
                    self.bind_local(local, at);
                }
                self.free = free + locals.len();
                return Ok(());
            }
            Statement::LocalFunction(local, function) => {
                let at = self.reserve(1)?;
                self.emit(Instruction::Nil { from: at, count: 1 });
                self.bind_local(*local, at);
                if self.function.locals[*local].is_captured {
                    let from = self.reserve(1)?;
                    self.closure(*function, from)?;
                    self.emit(Instruction::SetCell { cell: at, from: from.into() });
                } else {
                    self.closure(*function, at)?;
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
                let exits = self.jump_if_false(condition)?;
                self.breaks.push(exits);
                self.block(body)?;
                self.emit(Instruction::Jump { to: begin });
                self.end_loop();
            }
            Statement::Repeat(body, condition) => {
                let begin = self.here();
                self.breaks.push(Vec::new());
                self.statements(body)?;
                for jump in self.jump_if_false(condition)? {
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
            Statement::NumericFor(variable, range, body) => {
                self.numeric_for(*variable, range, body)?
            }
            Statement::GenericFor(variables, values, body) => {
                self.generic_for(variables, values, body)?
            }
            Statement::Return(values) => self.return_statement(values)?,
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
            self.patch_jump(jump);
        }
    }

    fn condition(&mut self, cases: &[(Node, Block)], rest: &Block) -> Done {
        let mut exits = Vec::new();
        for (at, (condition, block)) in cases.iter().enumerate() {
            let next = self.jump_if_false(condition)?;
            self.block(block)?;
            if at + 1 < cases.len() || !rest.is_empty() {
                exits.push(self.emit(Instruction::Jump { to: 0 }));
            }
            next.into_iter().for_each(|jump| self.patch_jump(jump));
        }
        self.block(rest)?;
        exits.into_iter().for_each(|jump| self.patch_jump(jump));
        Ok(())
    }

    fn numeric_for(&mut self, variable: usize, range: &[Node], body: &Block) -> Done {
        let at = self.values(range, range.len())?;
        if range.len() < 3 {
            let to = self.reserve(1)?;
            let step = self.constant(Constant::Number(1.0));
            self.emit(Instruction::Constant { to, at: step });
        }

        let line = self.line;
        let start = self.emit(Instruction::ForPrepare { at, to: 0 });
        self.breaks.push(Vec::new());
        let begin = self.here();
        let register = self.reserve(1)?;
        self.bind_local(variable, register);
        self.block(body)?;

        self.patch_jump(start);
        self.line = line;
        self.emit(Instruction::ForLoop { at, to: begin });
        self.end_loop();
        Ok(())
    }

    fn generic_for(&mut self, variables: &[usize], values: &[Node], body: &Block) -> Done {
        let at = self.values(values, 3)?;
        let line = self.line;
        let start = self.emit(Instruction::Jump { to: 0 });
        self.breaks.push(Vec::new());

        let begin = self.here();
        let first = self.reserve(variables.len().max(3))?;
        for (register, &variable) in (first..).zip(variables) {
            self.bind_local(variable, register);
        }
        self.block(body)?;

        self.patch_jump(start);
        self.line = line;
        self.emit(Instruction::IteratorPrepare { at });
        self.emit(Instruction::Call {
            at: first,
            arguments: 3,
            results: variables.len() as u8 + 1,
        });
        self.emit(Instruction::IteratorLoop { at, to: begin });
        self.end_loop();
        Ok(())
    }

    fn return_statement(&mut self, values: &[Node]) -> Done {
        if let [Node { expression: Expression::Call(..) | Expression::Method(..), line, .. }] =
            values
        {
            self.line = *line;
            let (at, arguments) = self.prepare(&values[0])?;
            self.emit(Instruction::TailCall { at, arguments });
            return Ok(());
        }
        let (from, count) = self.multi_values(values)?;
        self.emit(Instruction::Return { from, count });
        Ok(())
    }

    fn assign(&mut self, targets: &[Node], values: &[Node]) -> Done {
        if let ([target], [value]) = (targets, values) {
            if let Some(to) = self.local_register(target) {
                return self.assign_to(value, to);
            }
            let target = self.target(target, false)?;
            let from = self.source(value)?;
            self.store(&target, from);
            return Ok(());
        }

        let resolved = targets.iter().map(|target| self.target(target, true));
        let resolved = resolved.collect::<Result<Vec<Target>, Error>>()?;
        let first = self.values(values, targets.len())?;
        for (at, target) in resolved.iter().enumerate().rev() {
            self.store(target, Source::from(first) + at as Source);
        }
        Ok(())
    }

    /// Assigns an expression to a local variable that the expression may also read.
    fn assign_to(&mut self, value: &Node, to: u8) -> Done {
        // These expressions write the target register before they are fully evaluated.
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

    /// Returns the register of an uncaptured local variable.
    fn local_register(&self, node: &Node) -> Option<u8> {
        let Expression::Local(local) = node.expression else {
            return None;
        };
        (!self.function.locals[local].is_captured).then(|| self.local_registers[local])
    }

    /// Evaluates an assignment target. In a multiple assignment (`is_shared`), the table and key
    /// are copied, so that the other assignments cannot change them.
    fn target(&mut self, node: &Node, is_shared: bool) -> Result<Target, Error> {
        self.line = node.line;
        Ok(match &node.expression {
            Expression::Local(local) => {
                let register = self.local_registers[*local];
                let is_cell = self.function.locals[*local].is_captured;
                if is_cell { Target::Cell(register) } else { Target::Register(register) }
            }
            Expression::Upvalue(at) => Target::Upvalue(*at as u8),
            Expression::Global(name) => Target::Global(self.name(name)),
            Expression::Index(value, key) => {
                let mut part = |part: &Node| {
                    let is_constant =
                        matches!(part.expression, Expression::Text(_) | Expression::Number(_));
                    if is_shared && !is_constant {
                        let to = self.reserve(1)?;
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
                self.name_operand(value, name.clone());
                Instruction::SetIndex { value, key, from }
            }
        };
        self.emit(instruction);
    }

    /// Evaluates expressions into consecutive registers, adjusted to `count` values. Returns the
    /// first register.
    fn values(&mut self, values: &[Node], count: usize) -> Result<u8, Error> {
        let first = self.free;
        for (at, value) in values.iter().enumerate() {
            let missing = count.saturating_sub(at);
            let is_last = at + 1 == values.len();
            if is_last && missing != 1 && is_multi_value(value) {
                let results = missing as u8 + 1;
                self.multi_value(value, results)?;
                self.free = first + at;
                self.reserve(missing)?;
                return Ok(first as u8);
            }
            let to = self.reserve(1)?;
            self.expression(value, to)?;
            if at >= count {
                self.free = to.into();
            }
        }

        let missing = count.saturating_sub(values.len());
        if missing > 0 {
            let from = self.reserve(missing)?;
            self.emit(Instruction::Nil { from, count: missing as u8 });
        }
        Ok(first as u8)
    }

    /// Evaluates expressions into consecutive registers, expanding the last one. Returns the first
    /// register and the count plus one, or zero for a variable count.
    fn multi_values(&mut self, values: &[Node]) -> Result<(u8, u8), Error> {
        let first = self.free as u8;
        for (at, value) in values.iter().enumerate() {
            if at + 1 == values.len() && is_multi_value(value) {
                self.multi_value(value, 0)?;
                return Ok((first, 0));
            }
            let to = self.reserve(1)?;
            self.expression(value, to)?;
        }
        Ok((first, values.len() as u8 + 1))
    }

    /// Compiles a call or `...`, with its values starting at the first free register.
    fn multi_value(&mut self, value: &Node, results: u8) -> Done {
        if let Expression::Vararg = value.expression {
            let to = self.free as u8;
            self.reserve(usize::from(results.max(1)))?;
            self.emit(Instruction::Vararg { to, count: results });
            return Ok(());
        }
        self.call(value, results).map(drop)
    }

    /// Compiles a call, and returns the register of its first result.
    fn call(&mut self, call: &Node, results: u8) -> Result<u8, Error> {
        let (at, arguments) = self.prepare(call)?;
        self.line = call.line;
        self.emit(Instruction::Call { at, arguments, results });
        self.free = at.into();
        self.reserve(usize::from(results.max(2)) - 1)?;
        Ok(at)
    }

    /// Evaluates a function and its arguments.
    fn prepare(&mut self, call: &Node) -> Result<(u8, u8), Error> {
        let (at, arguments, is_method, name) = match &call.expression {
            Expression::Method(object, name, arguments) => {
                let at = self.reserve(2)?;
                let value = match self.local_register(object) {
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
                self.name_operand(value, object_name);
                self.emit(Instruction::Method { to: at, value, name: key });
                (at, arguments, true, Some(("method", Arc::clone(name))))
            }
            Expression::Call(function, arguments) => {
                let at = self.reserve(1)?;
                self.expression(function, at)?;
                (at, arguments, false, self.describe(function))
            }
            _ => return Err((call.line, "not a call")),
        };

        let (_, count) = self.multi_values(arguments)?;
        self.line = call.line;
        self.name_operand(at.into(), name);
        let count = if count > 0 && is_method { count + 1 } else { count };
        Ok((at, count))
    }

    fn closure(&mut self, index: FunctionIndex, to: u8) -> Done {
        let Compiled { source: inner, code } = &self.compiled[index];
        let mut code = code.clone()?;
        let locate = |upvalue: &super::ast::Upvalue| {
            let at =
                if upvalue.is_local { self.local_registers[upvalue.at] } else { upvalue.at as u8 };
            (upvalue.is_local, at)
        };
        code.upvalues = inner.upvalues.iter().map(locate).collect();
        self.code.functions.push(Arc::new(code));
        let at = self.code.functions.len() as u32 - 1;
        self.emit(Instruction::Closure { to, at });
        Ok(())
    }

    fn constant_source(&mut self, at: u32) -> Result<Source, Error> {
        if let Ok(source) = Source::try_from(at + u32::from(CONSTANTS)) {
            return Ok(source);
        }
        let to = self.reserve(1)?;
        self.emit(Instruction::Constant { to, at });
        Ok(to.into())
    }

    /// Compiles an expression to an operand: a local's register, a constant, or a temporary.
    fn source(&mut self, node: &Node) -> Result<Source, Error> {
        let constant = match &node.expression {
            Expression::Nil => Constant::Nil,
            Expression::Bool(flag) => Constant::Bool(*flag),
            Expression::Number(number) => Constant::Number(*number),
            Expression::Text(text) => Constant::Text(Arc::clone(text)),
            _ => {
                if let Some(register) = self.local_register(node) {
                    return Ok(register.into());
                }
                let to = self.reserve(1)?;
                self.expression(node, to)?;
                return Ok(to.into());
            }
        };
        let at = self.constant(constant);
        self.constant_source(at)
    }

    /// Compiles two operands. As in Lua, a local is read last, so `a + f()` sees `f`'s writes to
    /// `a`.
    fn sources(&mut self, left: &Node, right: &Node) -> Result<(Source, Source), Error> {
        if let Expression::Local(_) = left.expression {
            let right = self.source(right)?;
            return Ok((self.source(left)?, right));
        }
        Ok((self.source(left)?, self.source(right)?))
    }

    /// Evaluates an expression into `to`, which must be a fresh register unless it is written last.
    fn expression(&mut self, node: &Node, to: u8) -> Done {
        let free = self.free;
        match &node.expression {
            Expression::Nil | Expression::Bool(_) | Expression::Number(_) | Expression::Text(_) => {
                let from = self.source(node)?;
                self.emit(Instruction::Move { to, from });
            }
            Expression::Local(local) => {
                let from = self.local_registers[*local];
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
            Expression::Function(function) => self.closure(*function, to)?,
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
                self.name_operand(owner, name);
                self.emit(Instruction::Index { to, value: owner, key });
            }
            Expression::Binary(Operator::Concat, ..) => self.concat(node, to)?,
            Expression::Binary(operator, left, right) => {
                let (operator, sources) = (*operator, self.sources(left, right)?);
                self.line = node.line;
                for (side, source) in [(left, sources.0), (right, sources.1)] {
                    let name = self.describe(side);
                    self.name_operand(source, name);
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
                self.patch_jump(jump);
            }
            Expression::Not(inner) => {
                let from = self.source(inner)?;
                self.emit(Instruction::Not { to, from });
            }
            Expression::Minus(inner) | Expression::Length(inner) => {
                let from = self.source(inner)?;
                let name = self.describe(inner);
                self.line = node.line;
                self.name_operand(from, name);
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

    /// Compiles a chain such as `a..b..c` to a single instruction.
    fn concat(&mut self, node: &Node, to: u8) -> Done {
        let from = self.free as u8;
        let (mut rest, mut count, mut names) = (node, 0_u8, Vec::new());
        while let Expression::Binary(Operator::Concat, left, right) = &rest.expression {
            let at = self.reserve(1)?;
            self.expression(left, at)?;
            names.push((at, self.describe(left)));
            rest = right;
            count += 1;
        }
        let at = self.reserve(1)?;
        self.expression(rest, at)?;
        names.push((at, self.describe(rest)));

        self.line = node.line;
        for (at, name) in names {
            self.name_operand(at.into(), name);
        }
        self.emit(Instruction::Concat { to, from, count: count + 1 });
        Ok(())
    }

    fn table(&mut self, fields: &[(Option<Node>, Node)], table: u8) -> Done {
        let keys = fields.iter().filter(|(key, _)| key.is_some()).count();
        let ends_open =
            fields.last().is_some_and(|(key, value)| key.is_none() && is_multi_value(value));
        let values = Shape::rounded(fields.len() - keys - usize::from(ends_open));
        self.emit(Instruction::Table { to: table, values, keys: Shape::rounded(keys) });

        let first = self.free;
        let from = first as u8;
        let (mut done, mut pending) = (0_u32, 0_u8);
        for (at, (key, value)) in fields.iter().enumerate() {
            if let Some(key) = key {
                let free = self.free;
                let key = self.source(key)?;
                let from = self.source(value)?;
                self.emit(Instruction::SetIndex { value: table.into(), key, from });
                self.free = free;
                continue;
            }
            if at + 1 == fields.len() && is_multi_value(value) {
                self.multi_value(value, 0)?;
                self.emit(Instruction::Append { table, from, count: 0, at: done + 1 });
                return Ok(());
            }
            let register = self.reserve(1)?;
            self.expression(value, register)?;
            pending += 1;
            if pending == FIELDS_MAX {
                self.emit(Instruction::Append { table, from, count: pending + 1, at: done + 1 });
                done += u32::from(pending);
                (pending, self.free) = (0, first);
            }
        }

        if pending > 0 {
            self.emit(Instruction::Append { table, from, count: pending + 1, at: done + 1 });
        }
        Ok(())
    }

    /// Compiles a condition, and returns the jumps that are taken when it is false.
    fn jump_if_false(&mut self, condition: &Node) -> Result<Vec<usize>, Error> {
        let free = self.free;
        let mut jumps = Vec::new();
        let mut rest = condition;
        while let Expression::And(left, right) = &rest.expression {
            jumps.extend(self.jump_if_false(left)?);
            rest = right;
        }
        let from = self.source(rest)?;
        jumps.push(self.emit(Instruction::JumpUnless { from, to: 0 }));
        self.free = free;
        Ok(jumps)
    }

    /// The kind and name of an expression, for error messages.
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
    fn name_operand(&mut self, source: Source, name: Option<(&'static str, Arc<[u8]>)>) {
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
const fn is_multi_value(node: &Node) -> bool {
    matches!(node.expression, Expression::Call(..) | Expression::Method(..) | Expression::Vararg)
}
