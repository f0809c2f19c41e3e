//! Supports the `RedisFailover` resource of Spotahome's redis-operator (632aa3d) and of its fork by Freshworks
//! (7bf309b).

mod ceiling;
mod defaults;
mod operator;
mod read;

pub(super) use self::operator::Spotahome;
