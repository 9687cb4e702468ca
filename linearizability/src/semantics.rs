//! A type-erased interface to the semantics of the operations in one part of a history.
//!
//! The checker identifies operations by their position in the part, and values and states by
//! number. As a result, it is compiled only once. Only the thin translation layers in this module,
//! `model` and `states` are compiled for each specification.

use crate::{
    collection::Collection,
    hash::Interner,
    model::{ClassId, Known, Rules, Specified, StateId, Values},
    specification::{Effect, OperationOf, Specification, View},
    states::{States, StatesOf},
};

/// The questions that the checker asks of a [`Specification`], about one part of a history.
pub(crate) trait Semantics: Sync {
    /// The number of keys.
    fn keys(&self) -> usize;

    /// The keys in words, sorted.
    fn show_keys(&self) -> Vec<String>;

    fn show_input(&self, position: u32) -> String;

    /// The output of an answered operation in words.
    fn show_output(&self, position: u32) -> String;

    fn effect(&self, position: u32) -> Effect;

    /// Whether an operation was answered, and never changes the state with that answer.
    fn is_pure(&self, position: u32) -> bool;

    fn views(&self) -> Box<dyn Views + '_>;

    fn collection(&self) -> Option<Collection<'_>>;

    /// A function that applies answered operations to one state, which begins as the initial one.
    /// It says whether the answer agrees; `None` if the operation cannot be applied in place.
    fn in_place(&self) -> Box<dyn FnMut(u32) -> Option<bool> + '_>;

    /// What the search needs.
    fn model(&self) -> Model<'_>;

    /// What the second searches need.
    fn states(&self) -> Box<dyn States + '_>;
}

/// The operations of a part, in the numbers of the search.
pub(crate) struct Model<'a> {
    pub(crate) rules: Box<dyn Rules + Send + 'a>,
    pub(crate) known: Known,
    pub(crate) root: StateId,
    /// For each operation: its class, and its class if it is unanswered.
    pub(crate) classes: Vec<(ClassId, ClassId)>,
}

/// The [views](Specification::view) of the operations on a single key. Values are numbered from 0,
/// as they appear.
pub(crate) trait Views {
    /// The initial value of the key.
    fn initial(&mut self) -> Option<u32>;

    /// The view of an operation: with its answer, if it has one and that `is_known`.
    fn view(&mut self, position: u32, is_known: bool) -> Seen;

    /// The list that an operation has read, if its view is [`Seen::ReadList`].
    fn list(&mut self, position: u32) -> Vec<u32>;

    /// The number of values so far.
    fn count(&self) -> usize;

    fn show(&self, value: u32) -> String;
}

/// A [`View`] in numbers.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Seen {
    Opaque,
    Write(u32),
    Read(Option<u32>),
    Swap { from: Option<u32>, to: u32 },
    Append(u32),
    ReadList,
}

/// The [`Semantics`] of a specification.
pub(crate) struct SemanticsOf<'h, S: Specification> {
    spec: &'h S,
    keys: Vec<S::Key>,
    /// The initial value of the key, if there is only one.
    initial: Option<S::Value>,
    operations: Vec<&'h OperationOf<S>>,
}

impl<'h, S: Specification> SemanticsOf<'h, S> {
    pub(crate) fn new(spec: &'h S, keys: Vec<S::Key>, operations: Vec<&'h OperationOf<S>>) -> Self {
        let initial = if let [key] = keys.as_slice() { spec.initial_value(key) } else { None };
        Self { spec, keys, initial, operations }
    }

    fn operation(&self, position: u32) -> &'h OperationOf<S> {
        self.operations[position as usize]
    }
}

impl<S: Specification> Semantics for SemanticsOf<'_, S> {
    fn keys(&self) -> usize {
        self.keys.len()
    }

    fn show_keys(&self) -> Vec<String> {
        self.keys.iter().map(|key| self.spec.show_key(key)).collect()
    }

    fn show_input(&self, position: u32) -> String {
        self.spec.show_input(&self.operation(position).input)
    }

    fn show_output(&self, position: u32) -> String {
        self.spec.show_output(self.operation(position).output().expect("the operation was answered"))
    }

    fn effect(&self, position: u32) -> Effect {
        self.spec.effect(&self.operation(position).input)
    }

    fn is_pure(&self, position: u32) -> bool {
        let operation = self.operation(position);
        operation.output().is_some_and(|output| self.spec.is_pure(&operation.input, output))
    }

    fn views(&self) -> Box<dyn Views + '_> {
        Box::new(ViewsOf { semantics: self, values: Interner::default() })
    }

    fn collection(&self) -> Option<Collection<'_>> {
        let mut observed = Vec::with_capacity(self.operations.len());
        for operation in &self.operations {
            observed.push((&operation.input, operation.output()));
        }
        self.spec.collection(&observed)
    }

    fn in_place(&self) -> Box<dyn FnMut(u32) -> Option<bool> + '_> {
        let mut state = self.spec.initial(&self.keys);
        Box::new(move |position| {
            let operation = self.operation(position);
            let foretold = self.spec.apply_in_place(&mut state, &operation.input)?;
            Some(self.spec.agrees(&foretold, operation.output()?))
        })
    }

    fn model(&self) -> Model<'_> {
        let spec = self.spec;
        let mut values = Values::new(self.keys.len());
        let mut known = Known::default();
        let root = values.state(spec, spec.initial(&self.keys));
        let mut classes = Vec::with_capacity(self.operations.len());
        for operation in &self.operations {
            let mut class = |output| values.class(spec, &mut known, &operation.input, output);
            let unanswered = class(None);
            let answered = operation.output().map_or(unanswered, |output| class(Some(output)));
            classes.push((answered, unanswered));
        }
        Model { rules: Box::new(Specified { spec, values }), known, root, classes }
    }

    fn states(&self) -> Box<dyn States + '_> {
        Box::new(StatesOf::new(self.spec, &self.keys, &self.operations))
    }
}

struct ViewsOf<'a, S: Specification> {
    semantics: &'a SemanticsOf<'a, S>,
    values: Interner<&'a S::Value>,
}

impl<S: Specification> Views for ViewsOf<'_, S> {
    fn initial(&mut self) -> Option<u32> {
        Some(self.values.intern(self.semantics.initial.as_ref()?))
    }

    fn view(&mut self, position: u32, is_known: bool) -> Seen {
        let operation = self.semantics.operation(position);
        let mut number = |value| self.values.intern(value);
        match self.semantics.spec.view(&operation.input, operation.output().filter(|_| is_known)) {
            View::Opaque => Seen::Opaque,
            View::Write(value) => Seen::Write(number(value)),
            View::Read(value) => Seen::Read(value.map(number)),
            View::Swap { from, to } => Seen::Swap { from: from.map(&mut number), to: number(to) },
            View::Append(value) => Seen::Append(number(value)),
            View::ReadList(_) => Seen::ReadList,
        }
    }

    fn list(&mut self, position: u32) -> Vec<u32> {
        let operation = self.semantics.operation(position);
        match self.semantics.spec.view(&operation.input, operation.output()) {
            View::ReadList(list) => list.iter().map(|element| self.values.intern(element)).collect(),
            _ => Vec::new(),
        }
    }

    fn count(&self) -> usize {
        self.values.values().len()
    }

    fn show(&self, value: u32) -> String {
        self.semantics.spec.show_value(self.values.value(value))
    }
}
