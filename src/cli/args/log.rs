//! Sets up logging for the long-running commands.

use std::io::{self, IsTerminal as _};
use std::panic::PanicHookInfo;

use clap::{Args, ValueEnum};
use serde::Serialize;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::report::{Escape, LogSafe};

/// How it is written.
#[derive(Debug, Args, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct LogArgs {
    /// How the log is written, on standard error.
    #[arg(long, env = "PLIMSOLL_LOG_FORMAT", value_name = "FORMAT", value_enum, default_value_t = LogFormat::Text)]
    log_format: LogFormat,
    /// How much is logged; what an object holds never is.
    #[arg(long, env = "PLIMSOLL_LOG_LEVEL", value_name = "LEVEL", value_enum, default_value_t = LogLevel::Info)]
    log_level: LogLevel,
}

#[derive(Debug, Clone, Copy, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
enum LogFormat {
    Text,
    Json,
}

#[derive(Debug, Clone, Copy, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
enum LogLevel {
    Error,
    Warn,
    Info,
    Debug,
}

impl LogArgs {
    /// Installs the logger and the panic hook. Events from libraries are not logged, because they might quote an
    /// object.
    pub(crate) fn init_logging(&self) {
        let level = match self.log_level {
            LogLevel::Error => LevelFilter::ERROR,
            LogLevel::Warn => LevelFilter::WARN,
            LogLevel::Info => LevelFilter::INFO,
            LogLevel::Debug => LevelFilter::DEBUG,
        };
        let registry = tracing_subscriber::registry().with(Targets::new().with_target("plimsoll", level));
        let escape = if matches!(self.log_format, LogFormat::Json) { Escape::Json } else { Escape::Text };
        let log = tracing_subscriber::fmt::layer().with_writer(move || LogSafe::new(io::stderr(), escape));
        let log = log.with_target(false);
        let log = log.with_ansi(io::stderr().is_terminal());
        match self.log_format {
            LogFormat::Text => registry.with(log).init(),
            LogFormat::Json => registry.with(log.json()).init(),
        }
        std::panic::set_hook(Box::new(log_panic));
    }
}

/// Logs only the source location of a panic, because its message may quote the input.
fn log_panic(info: &PanicHookInfo<'_>) {
    let at = info.location().map_or_else(String::new, ToString::to_string);
    tracing::error!(at, "internal error");
}
