//! Spotahome's redis-operator (632aa3d) and its fork by Freshworks (7bf309b): `RedisFailover`.

mod ceiling;
mod defaults;
mod operator;
mod read;

pub(super) use self::operator::Spotahome;
