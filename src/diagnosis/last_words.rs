//! Recognises the failure messages of `last_words.toml` in a server's log. Only the matching row of that table is
//! returned, because the log may contain a password.

use std::sync::LazyLock;

use serde::Deserialize;

use crate::rules::OutageCause;

static TABLE: LazyLock<Table> = LazyLock::new(|| toml::from_str(include_str!("last_words.toml")).unwrap_or_default());

#[derive(Default, Deserialize)]
struct Table {
    relayed: String,
    recoveries: Vec<String>,
    rows: Vec<KnownFailureMessage>,
}

/// A known failure message of a server, as one row of `last_words.toml`. That file documents the fields.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct KnownFailureMessage {
    pub(crate) fault: OutageCause,
    signs: Vec<Vec<String>>,
    unless: Option<String>,
    #[serde(default)]
    pub(crate) survives: bool,
    pub(crate) meaning: String,
    pub(crate) advice: String,
    pub(crate) advice_with_fs_group: Option<String>,
}

impl KnownFailureMessage {
    pub(crate) fn find_in_log_since_last_recovery(server_log: &str) -> Option<&'static Self> {
        let is_current = |line: &&str| !TABLE.recoveries.iter().any(|recovery| line.contains(recovery));
        let mut lines: Vec<&str> = server_log.lines().rev().take_while(is_current).collect();
        lines.retain(|line| !line.contains(&TABLE.relayed));
        TABLE.rows.iter().find(|row| {
            lines.iter().any(|line| row.matches_log_line(line))
                && !row.unless.as_ref().is_some_and(|text| server_log.contains(text))
        })
    }

    fn matches_log_line(&self, log_line: &str) -> bool {
        self.signs.iter().any(|pattern| pattern.iter().all(|text| log_line.contains(text)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fault(output: &str) -> Option<OutageCause> {
        KnownFailureMessage::find_in_log_since_last_recovery(output).map(|row| row.fault)
    }

    #[test]
    fn ignores_a_failure_before_a_recovery_message() {
        let full = "# Write error saving DB on disk: No space left on device\n";
        assert_eq!(fault(full), Some(OutageCause::VolumeFull));
        assert_eq!(fault(&format!("{full}* Background saving terminated with success\n")), None);
    }

    #[test]
    fn ignores_a_masters_error_in_a_replicas_log() {
        let reply = "-MISCONF Errors writing to the AOF file: No space left on device";
        assert_eq!(fault(reply), Some(OutageCause::VolumeFull));
        assert_eq!(fault(&format!("# Error reply to PING from master: '{reply}'")), None);
    }

    #[test]
    fn does_not_take_sigterm_for_a_shutdown_command() {
        assert_eq!(fault("# User requested shutdown..."), Some(OutageCause::Shutdown));
        assert_eq!(fault("Received SIGTERM scheduling shutdown...\n# User requested shutdown..."), None);
    }
}
