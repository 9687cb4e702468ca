//! Reads a map that refuses a repeated key. A careless merge leaves those, and serde would keep only the last value.

use std::{collections::BTreeMap, fmt};

use serde::{
    Deserialize, Deserializer,
    de::{Error, MapAccess, Visitor},
};

/// For `#[serde(deserialize_with)]`.
pub(super) fn map<'d, Input: Deserializer<'d>, Value: Deserialize<'d>>(
    input: Input,
) -> Result<BTreeMap<String, Value>, Input::Error> {
    input.deserialize_map(UniqueKeys(BTreeMap::new()))
}

struct UniqueKeys<Value>(BTreeMap<String, Value>);

impl<'d, Value: Deserialize<'d>> Visitor<'d> for UniqueKeys<Value> {
    type Value = BTreeMap<String, Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<Access: MapAccess<'d>>(self, mut access: Access) -> Result<Self::Value, Access::Error> {
        let Self(mut map) = self;
        while let Some(key) = access.next_key::<String>()? {
            if map.contains_key(&key) {
                return Err(Error::custom(format!("the key {key:?} appears twice: merge the two")));
            }
            map.insert(key, access.next_value()?);
        }
        Ok(map)
    }
}
