//! The side effects that the values written by Plimsoll have on the application that uses the server.

use std::fmt;

use crate::purpose::PURPOSE;
use crate::rules::maxmemory::disk::SaveLoadSpeed;
use crate::rules::maxmemory::reserved::ReservedMemory;
use crate::rules::maxmemory::resilient::OutputBufferClass;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::{Container, Fact};

/// The directive that decides whether a server at maxmemory evicts keys or refuses writes.
pub(crate) const MAXMEMORY_POLICY: &str = "maxmemory-policy";

/// A harmful side effect that a value written by Plimsoll can have on the server's clients.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum FixSideEffect {
    /// A server at maxmemory refuses writes. That also stops a queue's workers, because taking a job is a write.
    RefusesWrites {
        /// False for a queue or store, whose owner must not be led to declare it a cache.
        may_be_cache: bool,
    },
    /// A server at maxmemory either refuses writes or evicts keys; its eviction policy is unknown.
    RefusesOrEvicts,
    /// A server at maxmemory evicts keys: either any key, or only keys with a TTL.
    Evicts(EvictableKeys),
    /// A server with an eviction policy gets a lower maxmemory, and so evicts keys sooner.
    EvictsSooner,
    /// The new maxmemory activates the user's eviction policy, which had no effect without a maxmemory.
    ActivatesEviction(EvictableKeys),
    /// The new maxmemory activates eviction for a known application. The string describes the harm to that application.
    ActivatesRiskyEviction(&'static str),
    /// A server that could grow beyond its request gets a memory limit.
    CapsMemory,
    /// A server without a memory request or limit gets the default memory limit. The fields are that limit and the
    /// amount of data that fits, both in bytes.
    DefaultLimit {
        limit: u64,
        data_capacity: u64,
    },
    /// A server may load more data from its volume than its new maxmemory, which is in bytes.
    StartsFull {
        maxmemory: u64,
    },
    /// Memory that holds no key takes most of the new maxmemory. The limit, in bytes, would leave enough for data.
    LeavesLittleForData {
        reserved: ReservedMemory,
        needed_limit: u64,
    },
    /// A Service is made headless.
    NoClusterIp,
    NoSnapshots,
    DropsSubscribers,
    /// An operator sends the value only after the server has started. The string is that operator's message about it.
    AppliedAfterStart(&'static str),
    /// A replica's full sync starts over if clients write more than `bytes_per_second`, because its output buffer
    /// fills.
    RestartsSync {
        bytes_per_second: u64,
        speed: SaveLoadSpeed,
    },
}

/// The keys that an eviction policy may drop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EvictableKeys {
    All,
    Expiring,
}

impl FixSideEffect {
    /// Returns the side effect of setting a directive on a server; `None` if these arguments alone don't imply one.
    pub(crate) fn from_setting_directive(server: &Container, directive: &str, value: &str) -> Option<Self> {
        match directive {
            MAXMEMORY => Self::from_setting_maxmemory(server),
            MAXMEMORY_POLICY => match EvictableKeys::from_maxmemory_policy(value) {
                Some(keys) => Some(Self::Evicts(keys)),
                None => Some(Self::RefusesWrites { may_be_cache: true }),
            },
            _ if directive == OutputBufferClass::Subscriber.directive_name() => Some(Self::DropsSubscribers),
            _ => None,
        }
    }

    fn from_setting_maxmemory(server: &Container) -> Option<Self> {
        let config = server.config.as_ref()?;
        let keys = match &config.maxmemory_policy {
            Fact::Set(policy) => EvictableKeys::from_maxmemory_policy(&policy.value),
            Fact::Unset => None,
            Fact::Unknown(_) => return Some(Self::RefusesOrEvicts),
        };
        let is_bounded = config.maxmemory.value().is_some_and(|setting| setting.value > 0);
        Some(match keys {
            None => Self::RefusesWrites { may_be_cache: true },
            Some(_) if is_bounded => Self::EvictsSooner,
            Some(keys) => Self::ActivatesEviction(keys),
        })
    }

    /// Returns true if the side effect loses data without an error. Such a side effect is shown with advice too; the
    /// others are shown only when Plimsoll writes the value.
    pub(crate) fn loses_data_silently(&self) -> bool {
        matches!(
            self,
            Self::Evicts(_) | Self::ActivatesEviction(_) | Self::ActivatesRiskyEviction(_) | Self::DropsSubscribers
        )
    }

    pub(crate) fn may_evict(&self) -> bool {
        matches!(
            self,
            Self::RefusesOrEvicts
                | Self::Evicts(_)
                | Self::EvictsSooner
                | Self::ActivatesEviction(_)
                | Self::ActivatesRiskyEviction(_)
        )
    }

    /// Formats the side effect as an item in the list of all side effects of an admission request.
    pub(crate) fn format_as_list_item(&self) -> String {
        match self {
            Self::RefusesWrites { may_be_cache: true } => {
                format!("a full server refuses writes unless {PURPOSE}=cache")
            }
            Self::RefusesWrites { may_be_cache: false } => {
                "a full server refuses writes, which stops a queue's workers".to_owned()
            }
            Self::Evicts(keys) | Self::ActivatesEviction(keys) => {
                format!("a full server {}", keys.describe_eviction_risk())
            }
            Self::CapsMemory => "the server can't grow beyond its new limit".to_owned(),
            Self::DropsSubscribers => "a slow subscriber is disconnected and loses messages".to_owned(),
            Self::RestartsSync { bytes_per_second, .. } => {
                format!(
                    "a replica can't sync above about {}/s of writes",
                    size::format_mb_rounded_up(*bytes_per_second)
                )
            }
            _ => self.to_string(),
        }
    }

    /// Formats the side effect of a value that `plimsoll fix` writes into the user's file. Plimsoll never removes such
    /// a value again.
    pub(crate) fn format_for_fix_command(&self) -> String {
        match self {
            Self::NoSnapshots => format!("{self}; remove this when you add a volume"),
            _ => self.to_string(),
        }
    }
}

impl fmt::Display for FixSideEffect {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RefusesWrites { .. } => formatter
                .write_str("writes are refused once maxmemory is full, and a queue's workers stop until you raise it"),
            Self::RefusesOrEvicts => {
                formatter.write_str("once maxmemory is full, writes are refused or keys are evicted")
            }
            Self::Evicts(keys) => formatter.write_str(keys.describe_eviction_risk()),
            Self::EvictsSooner => formatter.write_str("keys beyond the lower maxmemory are evicted"),
            Self::ActivatesEviction(keys) => {
                write!(formatter, "its maxmemory-policy then {}", keys.describe_eviction_risk())
            }
            Self::ActivatesRiskyEviction(risk) => write!(formatter, "it then evicts keys: {risk}"),
            Self::CapsMemory => {
                formatter.write_str("the request was no ceiling, but the server can't grow beyond this limit")
            }
            Self::DefaultLimit { limit, data_capacity: holds } => write!(
                formatter,
                "it names no memory, and the default limit {} holds {} of data (set resources.limits.memory for more)",
                size::format_quantity(*limit),
                size::format_redis_size(*holds)
            ),
            Self::StartsFull { maxmemory } => write!(
                formatter,
                "if its volume holds over {}, it is full from the start until you raise its memory limit",
                size::format_redis_size(*maxmemory)
            ),
            Self::LeavesLittleForData { reserved, needed_limit } => write!(
                formatter,
                "{reserved} of maxmemory, which leaves little for data unless the limit is {}",
                size::format_quantity(*needed_limit)
            ),
            Self::NoClusterIp => {
                formatter.write_str("clients need its DNS name, since it sets no *_SERVICE_HOST variable")
            }
            Self::NoSnapshots => formatter.write_str("no snapshots are made"),
            Self::AppliedAfterStart(gap) => formatter.write_str(gap),
            Self::DropsSubscribers => {
                formatter.write_str("a subscriber that falls further behind is disconnected and loses messages")
            }
            Self::RestartsSync { bytes_per_second, speed } => write!(
                formatter,
                "a replica may never finish its sync: above about {} of writes a second{}, it starts over",
                size::format_mb_rounded_up(*bytes_per_second),
                speed.describe_cpu_limit()
            ),
        }
    }
}

impl EvictableKeys {
    /// Returns the keys that a `maxmemory-policy` evicts; `None` for `noeviction`.
    fn from_maxmemory_policy(policy: &str) -> Option<Self> {
        match policy.split_once('-')? {
            ("allkeys", _) => Some(Self::All),
            ("volatile", _) => Some(Self::Expiring),
            _ => None,
        }
    }

    fn describe_eviction_risk(self) -> &'static str {
        match self {
            Self::All => "evicts any key: queues can lose jobs",
            Self::Expiring => "evicts keys that have a TTL: locks and sessions can be lost",
        }
    }
}
