//! The command-line options that set the thresholds of the alerts.

use clap::Args;

use crate::kubernetes::Quantity;

/// The values at which alerts fire.
#[derive(Debug, Args)]
#[command(next_help_heading = "Thresholds", allow_negative_numbers = true)]
pub(super) struct Thresholds {
    /// Alert when used memory is above this share of maxmemory.
    #[arg(long, value_name = "RATIO", default_value = "0.8", value_parser = parse_ratio)]
    pub(super) memory_ratio: f64,
    /// Alert when a server that evicts nothing is above this share of maxmemory, and will be full within an hour.
    #[arg(long, value_name = "RATIO", default_value = "0.5", value_parser = parse_ratio)]
    pub(super) queue_ratio: f64,
    /// Alert when a container of a Redis Pod uses more than this share of its memory limit.
    #[arg(long, value_name = "RATIO", default_value = "0.9", value_parser = parse_ratio)]
    pub(super) limit_ratio: f64,
    /// Alert when a cache's hit ratio is below this.
    #[arg(long, value_name = "RATIO", default_value = "0.9", value_parser = parse_ratio)]
    pub(super) hit_ratio: f64,
    /// Alert when the clients exceed their usual number times this, plus 50.
    #[arg(long, value_name = "FACTOR", default_value = "2", value_parser = parse_factor)]
    pub(super) clients_factor: f64,
    /// Alert when the clients are above this share of maxclients.
    #[arg(long, value_name = "RATIO", default_value = "0.8", value_parser = parse_ratio)]
    pub(super) clients_ratio: f64,
    /// Alert when a server that is not a cache evicts more keys than this in ten minutes.
    #[arg(long, value_name = "COUNT", default_value = "0")]
    pub(super) evicted_keys: u64,
    /// Alert when a replica has not acknowledged for longer than this. Keep it below repl-timeout (60).
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) lag_seconds: u32,
    /// Alert when a replica is further behind than this amount, such as 16M or 64Mi.
    #[arg(long, value_name = "AMOUNT", default_value = "16M", value_parser = parse_byte_quantity)]
    pub(super) lag_bytes: u64,
    /// Alert when commands per second fall below this share of their usual rate.
    #[arg(long, value_name = "RATIO", default_value = "0.5", value_parser = parse_ratio)]
    pub(super) commands_ratio: f64,
}

/// An invalid alert threshold, with which the alert would always fire or never fire.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum ThresholdError {
    #[error("write a number above 0 and below 1, such as 0.8 for 80%")]
    Ratio,
    #[error("write a number from 1 to 1000, such as 2")]
    Factor,
    #[error("write an amount of 1k or more, such as 16M or 64Mi")]
    Amount,
}

fn parse_ratio(text: &str) -> Result<f64, ThresholdError> {
    text.parse().ok().filter(|ratio| *ratio > 0.0 && *ratio < 1.0).ok_or(ThresholdError::Ratio)
}

fn parse_factor(text: &str) -> Result<f64, ThresholdError> {
    text.parse().ok().filter(|factor| (1.0..=1000.0).contains(factor)).ok_or(ThresholdError::Factor)
}

/// Parses a quantity of at least 1000 bytes. The minimum rejects `16m`, which Kubernetes reads as a fraction of a byte.
fn parse_byte_quantity(text: &str) -> Result<u64, ThresholdError> {
    let bytes = Quantity::parse(text).ok().and_then(Quantity::bytes);
    bytes.filter(|bytes| *bytes >= 1000).ok_or(ThresholdError::Amount)
}
