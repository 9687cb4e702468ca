//! Turns a sequential model into a [`Specification`] whose commands and replies are JSON.

use std::{
    any::{Any, type_name},
    fmt,
    hash::{Hash, Hasher},
    sync::Arc,
};

use linearizability::{Effect, Keys, Outcomes, Specification};
use serde::{Serialize, de::DeserializeOwned};

/// Serializes a command or a reply. Fields are sorted, since a hash map has another order in each run.
pub(super) fn to_json<T: Serialize>(value: &T) -> String {
    let value = serde_json::to_value(value);
    let mut value =
        value.unwrap_or_else(|error| panic!("cannot serialize a {} as JSON: {error}", type_name::<T>()));
    value.sort_all_objects();
    value.to_string()
}

/// The [specification](super::Commands::specification) of [`Commands`](super::Commands). Without a model, it
/// accepts every reply.
#[derive(Clone)]
pub struct ErasedSpecification(Option<Arc<Rules>>);

/// The functions of a model, on JSON.
struct Rules {
    key: Box<dyn Fn(&str) -> String + Send + Sync>,
    initial: ErasedModel,
    apply: Box<Apply>,
    /// Reduces an actual reply to the fields that the model predicts.
    reduce: fn(&str) -> Option<String>,
}

/// Returns the reply to a command, and the model afterwards.
type Apply = dyn Fn(&ErasedModel, &str) -> (String, ErasedModel) + Send + Sync;

impl ErasedSpecification {
    pub(super) const NONE: Self = Self(None);

    pub(super) fn new<C, K, M, R>(
        key: impl Fn(&C) -> K + Send + Sync + 'static,
        apply: impl Fn(&mut M, &C) -> R + Send + Sync + 'static,
    ) -> Self
    where
        C: DeserializeOwned + 'static,
        K: fmt::Debug + 'static,
        M: Clone + Default + Eq + Hash + fmt::Debug + Send + Sync + 'static,
        R: Serialize + DeserializeOwned + 'static,
    {
        let decode = |json: &str| {
            serde_json::from_str::<C>(json).unwrap_or_else(|error| {
                panic!("the specification takes a {}, but a client sent {json}: {error}", type_name::<C>())
            })
        };
        let apply = move |model: &ErasedModel, command: &str| {
            let model: &dyn Any = &*model.0;
            let mut model = model.downcast_ref::<M>().expect("all models have one type").clone();
            (to_json(&apply(&mut model, &decode(command))), ErasedModel(Arc::new(model)))
        };
        Self(Some(Arc::new(Rules {
            key: Box::new(move |command| format!("{:?}", key(&decode(command)))),
            initial: ErasedModel(Arc::new(M::default())),
            apply: Box::new(apply),
            reduce: |reply| serde_json::from_str::<R>(reply).ok().as_ref().map(to_json),
        })))
    }

    pub(super) fn checks_replies(&self) -> bool {
        self.0.is_some()
    }
}

impl fmt::Debug for ErasedSpecification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ErasedSpecification").finish_non_exhaustive()
    }
}

impl Specification for ErasedSpecification {
    type Key = String;
    type Input = String;
    type Output = String;
    type State = Option<ErasedModel>;
    type Value = ();

    fn keys(&self, command: &String) -> Keys<String> {
        Keys::One(self.0.as_ref().map(|rules| (rules.key)(command)).unwrap_or_default())
    }

    fn initial(&self, _keys: &[String]) -> Self::State {
        self.0.as_ref().map(|rules| rules.initial.clone())
    }

    fn apply(&self, model: &Self::State, command: &String) -> Outcomes<String, Self::State> {
        let Some((rules, model)) = self.0.as_ref().zip(model.as_ref()) else {
            return Outcomes::one(String::new(), None);
        };
        let (reply, model) = (rules.apply)(model, command);
        Outcomes::one(reply, Some(model))
    }

    fn agrees(&self, expected: &String, actual: &String) -> bool {
        let is_equal =
            |rules: &Rules| expected == actual || (rules.reduce)(actual).as_ref() == Some(expected);
        self.0.as_deref().is_none_or(is_equal)
    }

    fn effect(&self, _command: &String) -> Effect {
        // Without a model no reply depends on the state, so the check counts as not exercised.
        if self.checks_replies() { Effect::Update } else { Effect::Overwrite }
    }

    fn show_key(&self, key: &String) -> String {
        key.clone()
    }
}

/// What the checker needs of a model, without its type.
trait Model: Any + fmt::Debug + Send + Sync {
    fn equals(&self, other: &dyn Any) -> bool;
    fn add_to(&self, hasher: &mut dyn Hasher);
}

impl<M: Any + Eq + Hash + fmt::Debug + Send + Sync> Model for M {
    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }

    fn add_to(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }
}

/// The model of one key.
#[derive(Clone, Debug)]
pub struct ErasedModel(Arc<dyn Model>);

impl PartialEq for ErasedModel {
    fn eq(&self, other: &Self) -> bool {
        (*self.0).equals(&*other.0)
    }
}

impl Eq for ErasedModel {}

impl Hash for ErasedModel {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (*self.0).add_to(hasher);
    }
}
