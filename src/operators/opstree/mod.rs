//! Supports OpsTree's redis-operator (5dd04e1, just after v0.26.0): `Redis`, `RedisReplication`, `RedisCluster` and
//! `RedisSentinel`.

mod config;
mod ignored;
mod operator;
mod read;
mod set;

pub(super) use self::operator::OpsTree;
