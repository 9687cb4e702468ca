//! Checks registers in which each value is written only once (Gibbons and Korach 1997, extended to
//! support compare-and-set).
//!
//! A read must get its value from the only operation that wrote it. The operations on a value
//! therefore form a *block* that is contiguous in every valid order: first the write, then the
//! reads. A successful compare-and-set starts a new block, which directly follows the block of the
//! value it replaced. Blocks linked in this way form a *chain*.
//!
//! Let f be the first response in a chain and s its last invocation. Chain A must come before chain
//! B if and only if f(A) < s(B). `look_for_conflict` finds two chains that would each have to
//! precede the other. If there is no such pair, `Blocks::order` returns a valid order.

use super::{
    Judgement,
    registers::{Kind, NOWHERE, Register, RegisterOperation, ValueId},
};
use crate::{problem::NEVER, sort};

/// No operation, and no value.
const NONE: u32 = u32::MAX;

/// The operations on one key, in numbers.
#[derive(Debug)]
pub(super) struct UniqueWrites<'r> {
    operations: &'r [RegisterOperation],
    /// For each value: the operation that writes it, if any.
    writers: Vec<u32>,
    initial: ValueId,
}

impl<'r> UniqueWrites<'r> {
    /// The history of a register, if it is suitable.
    pub(super) fn of(register: &'r Register) -> Option<Self> {
        let Register { operations, initial, values } = register;
        let mut writers = vec![NONE; *values];
        for (number, operation) in (0..).zip(operations) {
            match (operation.answered, operation.unanswered) {
                (Kind::Unclear { .. }, _) | (_, Kind::Unclear { .. }) => return None,
                (_, Kind::Write(value) | Kind::Swap { from: _, to: value }) => {
                    let writer = &mut writers[value as usize];
                    if *writer != NONE || value == *initial {
                        return None;
                    }
                    *writer = number;
                }
                (_, Kind::Read(_) | Kind::Nothing) => (),
            }
        }
        Some(Self { operations, writers, initial: *initial })
    }

    /// Checks the history up to the event `last`.
    pub(super) fn judge(&self, last: u32) -> Judgement {
        let judged = Blocks::build(self, last).and_then(|blocks| Ok((blocks.order(self)?, blocks)));
        match judged {
            Ok((ranks, blocks)) => Judgement::Explained(self.line_up(last, &blocks, &ranks)),
            Err(Refutation(events)) => Judgement::Refuted(self.named(&events)),
        }
    }

    /// The positions of the operations that were invoked or answered at these events, sorted.
    fn named(&self, events: &[u32]) -> Vec<u32> {
        let positions = (0..).zip(self.operations).filter(|(_, operation)| {
            events.contains(&operation.invoked) || events.contains(&operation.returned)
        });
        positions.map(|(position, _)| position).collect()
    }

    /// The order of all operations that take effect: by the rank of their value, with its write
    /// first, then by invocation.
    fn line_up(&self, last: u32, blocks: &Blocks, ranks: &[u32]) -> Vec<u32> {
        let value = |number: u32| {
            let operation = &self.operations[number as usize];
            match operation.kind(last)? {
                Kind::Read(value) => Some((value, false)),
                Kind::Write(value) | Kind::Swap { from: _, to: value } => {
                    (blocks.writer(value) == number).then_some((value, true))
                }
                Kind::Nothing | Kind::Unclear { .. } => None,
            }
        };
        let begun = self.operations.iter().take_while(|operation| operation.invoked <= last).count() as u32;
        // A counter for each rank: first its number of operations, then the position of the first.
        let mut starts = vec![0_u32; ranks.len() + 1];
        for (value, _) in (0..begun).filter_map(value) {
            starts[ranks[value as usize] as usize + 1] += 1;
        }
        for rank in 1..starts.len() {
            starts[rank] += starts[rank - 1];
        }
        let mut order = vec![NONE; starts[ranks.len()] as usize];
        let mut next = starts.clone();
        for value in (0..blocks.all.len()).filter(|&value| blocks.all[value].writer != NONE) {
            next[ranks[value] as usize] += 1;
        }
        for number in 0..begun {
            let Some((value, writes)) = value(number) else { continue };
            let rank = ranks[value as usize] as usize;
            if writes {
                order[starts[rank] as usize] = number;
            } else {
                order[next[rank] as usize] = number;
                next[rank] += 1;
            }
        }
        order
    }
}

impl RegisterOperation {
    /// The effect of the operation, as far as it is known by the event `last`; `None` if it
    /// certainly has none.
    fn kind(&self, last: u32) -> Option<Kind> {
        if self.failed <= last && self.failed != NEVER {
            None
        } else if self.returned <= last && self.returned != NEVER {
            Some(self.answered)
        } else {
            Some(self.unanswered)
        }
    }
}

/// The operations on a value.
#[derive(Clone, Copy, Debug)]
struct Block {
    /// The first answer.
    first_answer: u32,
    /// The last invocation.
    last_invocation: u32,
    /// The operation that wrote the value, if it certainly took effect.
    writer: u32,
    /// The previous value in the chain.
    before: ValueId,
    /// The next value in the chain.
    after: ValueId,
}

/// The events of operations that no order explains together.
#[derive(Debug)]
struct Refutation(Vec<u32>);

/// The blocks of all values.
#[derive(Debug)]
struct Blocks {
    all: Vec<Block>,
}

impl Blocks {
    fn build(history: &UniqueWrites<'_>, last: u32) -> Result<Self, Refutation> {
        let empty =
            Block { first_answer: NEVER, last_invocation: 0, writer: NONE, before: NONE, after: NONE };
        let mut blocks = Self { all: vec![empty; history.writers.len()] };
        // The values that the key certainly held, each with an operation that shows it.
        let mut seen = Vec::new();
        for (number, operation) in (0..).zip(history.operations) {
            if last < operation.invoked {
                break;
            }
            if operation.returned == NEVER || last < operation.returned {
                continue;
            }
            let RegisterOperation { invoked, returned, .. } = *operation;
            match operation.answered {
                Kind::Nothing | Kind::Unclear { .. } => (),
                Kind::Write(value) => blocks.enter(value, number, invoked, returned),
                Kind::Read(NOWHERE) | Kind::Swap { from: NOWHERE, to: _ } => {
                    return Err(Refutation(vec![returned]));
                }
                Kind::Read(value) => {
                    let block = &mut blocks.all[value as usize];
                    block.first_answer = block.first_answer.min(returned);
                    block.last_invocation = block.last_invocation.max(invoked);
                    if block.writer == NONE {
                        seen.push((value, returned));
                    }
                }
                Kind::Swap { from, to } => {
                    blocks.enter(to, number, invoked, returned);
                    blocks.link(history, from, to)?;
                    seen.push((from, returned));
                }
            }
        }
        blocks.enter_seen(history, last, seen)?;
        let initial = &mut blocks.all[history.initial as usize];
        initial.first_answer = 0;
        blocks.look_at_writers(history)?;
        Ok(blocks)
    }

    fn writer(&self, value: ValueId) -> u32 {
        self.all[value as usize].writer
    }

    /// Records that the write of a value certainly took effect.
    fn enter(&mut self, value: ValueId, number: u32, invoked: u32, returned: u32) {
        let block = &mut self.all[value as usize];
        block.writer = number;
        block.first_answer = block.first_answer.min(returned);
        block.last_invocation = block.last_invocation.max(invoked);
    }

    /// Records that one value was swapped for another.
    fn link(&mut self, history: &UniqueWrites<'_>, from: ValueId, to: ValueId) -> Result<(), Refutation> {
        let other = std::mem::replace(&mut self.all[from as usize].after, to);
        self.all[to as usize].before = from;
        if other == NONE {
            return Ok(());
        }
        let invoked = |value: ValueId| history.operations[self.writer(value) as usize].invoked;
        Err(Refutation(vec![invoked(other), invoked(to)]))
    }

    /// Unanswered operations took effect if their values were seen, or if the values that they must
    /// have found were seen.
    fn enter_seen(
        &mut self,
        history: &UniqueWrites<'_>,
        last: u32,
        mut seen: Vec<(ValueId, u32)>,
    ) -> Result<(), Refutation> {
        while let Some((value, shown_by)) = seen.pop() {
            if self.writer(value) != NONE || value == history.initial {
                continue;
            }
            let number = history.writers[value as usize];
            let operation = history.operations.get(number as usize).filter(|writer| writer.invoked <= last);
            let unseen = || Refutation(vec![shown_by]);
            let operation = operation.ok_or_else(unseen)?;
            // If the answer is known by now, it says that nothing was written. Otherwise the write
            // would have been recorded above.
            match operation.kind(last).ok_or_else(|| Refutation(vec![shown_by, operation.invoked]))? {
                Kind::Write(_) => self.enter(value, number, operation.invoked, NEVER),
                Kind::Swap { from: NOWHERE, to: _ } => return Err(unseen()),
                Kind::Swap { from, to } => {
                    self.enter(to, number, operation.invoked, NEVER);
                    self.link(history, from, to)?;
                    seen.push((from, shown_by));
                }
                Kind::Read(_) | Kind::Nothing | Kind::Unclear { .. } => {
                    return Err(Refutation(vec![shown_by, operation.invoked]));
                }
            }
        }
        Ok(())
    }

    /// Checks that no value was read before its write was invoked.
    fn look_at_writers(&self, history: &UniqueWrites<'_>) -> Result<(), Refutation> {
        for block in self.all.iter().filter(|block| block.writer != NONE) {
            let invoked = history.operations[block.writer as usize].invoked;
            if block.first_answer < invoked {
                return Err(Refutation(vec![block.first_answer, invoked]));
            }
        }
        Ok(())
    }

    /// The rank of each value in an order that explains everything. Values that are not in this
    /// order have the rank of another one.
    ///
    /// The chains are sorted by the lesser of f and s (see the [module's page](self)). If no two
    /// chains are in conflict, this is a valid order. Suppose that A must come before B: f(A) <
    /// s(B).
    ///
    /// - If s(B) < f(B), the lesser value of A is at most f(A), and f(A) < s(B).
    /// - If f < s for both, their ranges [f, s] do not overlap, because that would be a conflict.
    ///   So the range of A comes first.
    /// - Otherwise s(A) < f(A) and f(B) < s(B). If B came first, [f(B), s(B)] would contain [s(A),
    ///   f(A)], which would be a conflict.
    fn order(&self, history: &UniqueWrites<'_>) -> Result<Vec<u32>, Refutation> {
        let mut chains = self.chains(history)?;
        sort::by_number(&mut chains, |chain| chain.first_answer.into());
        look_for_conflict(&chains)?;
        sort::by_number(&mut chains, |chain| chain.first_answer.min(chain.last_invocation).into());
        let mut ranks = vec![0; self.all.len()];
        let mut rank = 0;
        for chain in &chains {
            let mut value = chain.head;
            while value != NONE {
                ranks[value as usize] = rank;
                rank += 1;
                value = self.all[value as usize].after;
            }
        }
        Ok(ranks)
    }

    /// The chains of blocks that took effect.
    fn chains(&self, history: &UniqueWrites<'_>) -> Result<Vec<Chain>, Refutation> {
        let mut chains = Vec::new();
        let mut in_chains = 0;
        for (head, block) in (0..).zip(&self.all) {
            let took_effect = block.writer != NONE || head == history.initial;
            if took_effect && block.before == NONE {
                let (chain, blocks) = self.chain(head)?;
                chains.push(chain);
                in_chains += blocks;
            }
        }
        let all =
            (0..).zip(&self.all).filter(|(value, block)| block.writer != NONE || *value == history.initial);
        if in_chains < all.count() {
            // The remaining blocks form a circle, in which none can be the first.
            let swaps = self.all.iter().filter(|block| block.writer != NONE && block.before != NONE);
            let events = swaps.map(|block| history.operations[block.writer as usize].invoked);
            return Err(Refutation(events.collect()));
        }
        Ok(chains)
    }

    /// The chain that begins with a value, and its number of blocks.
    fn chain(&self, head: ValueId) -> Result<(Chain, usize), Refutation> {
        let Block { first_answer, last_invocation, .. } = self.all[head as usize];
        let mut chain = Chain { head, first_answer, last_invocation };
        let mut blocks = 1;
        let mut value = self.all[head as usize].after;
        while value != NONE {
            let block = &self.all[value as usize];
            if block.first_answer < chain.last_invocation {
                return Err(Refutation(vec![block.first_answer, chain.last_invocation]));
            }
            chain.first_answer = chain.first_answer.min(block.first_answer);
            chain.last_invocation = chain.last_invocation.max(block.last_invocation);
            blocks += 1;
            value = block.after;
        }
        Ok((chain, blocks))
    }
}

/// Blocks that follow each other directly.
#[derive(Clone, Copy, Debug)]
struct Chain {
    head: ValueId,
    first_answer: u32,
    last_invocation: u32,
}

/// Looks for two chains that must come before each other. The chains are sorted by their first
/// answers.
///
/// With f and s as on the [module's page](self), two chains are in conflict in two cases: f < s for
/// both, and their ranges [f, s] overlap; or f < s for one, and its range contains the whole range
/// [s, f] of the other.
///
/// Without such a pair there is a valid order, because longer cycles contain a pair. In a cycle,
/// take the chain Q with the least f, the chain P before it, and the chain O before P. Then f(Q) ≤
/// f(O) < s(P), so Q must come before P, and P before Q.
fn look_for_conflict(chains: &[Chain]) -> Result<(), Refutation> {
    // For each position: the chain up to there with the latest invocation.
    let mut latest: Vec<usize> = Vec::with_capacity(chains.len());
    for (position, chain) in chains.iter().enumerate() {
        if let Some(&before) = latest.last()
            && chain.first_answer < chains[before].last_invocation
        {
            // Of the earlier chains, only those count whose first answer came before the last
            // invocation of this one.
            let limit = chain.last_invocation.min(chain.first_answer);
            let candidates = chains[..position].partition_point(|other| other.first_answer < limit);
            let other = candidates.checked_sub(1).map(|last| chains[latest[last]]);
            if let Some(other) = other.filter(|other| chain.first_answer < other.last_invocation) {
                let mut events = vec![chain.first_answer, chain.last_invocation];
                events.extend([other.first_answer, other.last_invocation]);
                return Err(Refutation(events));
            }
        }
        let longest = latest
            .last()
            .copied()
            .filter(|&longest| chain.last_invocation <= chains[longest].last_invocation);
        latest.push(longest.unwrap_or(position));
    }
    Ok(())
}
