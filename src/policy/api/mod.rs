//! The API of `RedisPolicy` and `RedisPolicyException`: their serde types, CRDs, validation and parsing.

pub(crate) mod crd;
pub(crate) mod exception;
pub(crate) mod files;
pub(crate) mod images;
pub(crate) mod keywords;
pub(crate) mod load;
pub(crate) mod matching;
pub(crate) mod object;
pub(crate) mod schema;
pub(crate) mod typed;
pub(crate) mod validate;

#[cfg(test)]
mod tests;
