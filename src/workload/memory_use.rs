//! What a running server's memory holds, and what it held at its peak.

use super::live::Answers;

/// Parts of the names of the commands that remove data. `XADD` can trim, and a script's commands are counted too.
const REMOVING_COMMANDS: [&str; 12] =
    ["del", "unlink", "flush", "pop", "rem", "trim", "rename", "store", "xadd", "xgroup", "migrate", "clear"];
/// An idle server's memory varies by less than this.
const NOISE_BYTES: u64 = 4 << 20;

impl Answers {
    fn counter(&self, name: &str) -> u64 {
        self.info.number(name).unwrap_or(0)
    }

    /// Returns true if the server once used much more memory, and has had a replica or client to buffer that for.
    pub(crate) fn may_peak_have_been_buffers(&self) -> bool {
        let excess = self.counter("used_memory_peak").saturating_sub(self.bytes_counted_for_maxmemory().unwrap_or(0));
        let has_buffered = self.counter("sync_full") > 0
            || self.counter("client_output_buffer_limit_disconnections") > 0
            || self.counter("total_net_output_bytes") > excess / 2;
        excess > NOISE_BYTES && has_buffered
    }

    /// Returns the most data that the server may have held. Its peak was not data if nothing has removed any since.
    pub(crate) fn highest_possible_data_bytes(&self) -> u64 {
        let used = self.bytes_counted_for_maxmemory().unwrap_or(0);
        let commands: Vec<&str> = self.info.iter().filter_map(|(name, _)| name.strip_prefix("cmdstat_")).collect();
        let may_have_shrunk = commands.is_empty()
            || ["expired_keys", "expired_subkeys", "evicted_keys"].iter().any(|name| self.counter(name) > 0)
            || commands.iter().any(|command| REMOVING_COMMANDS.iter().any(|part| command.contains(part)));
        if may_have_shrunk || !self.may_peak_have_been_buffers() {
            self.counter("used_memory_peak").max(used)
        } else {
            used
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answers(info: &str) -> Answers {
        let fields = info.split(' ').filter_map(|field| field.split_once(':'));
        Answers {
            info: fields.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            ..Answers::default()
        }
    }

    #[test]
    fn peak_counts_unless_only_a_buffer_explains_it() {
        for (evidence, megabytes) in [
            ("sync_full:1 cmdstat_set:1", 16),
            ("total_net_output_bytes:140000000 cmdstat_get:1", 16),
            ("cmdstat_set:1", 154),
            ("sync_full:1", 154),
            ("sync_full:1 cmdstat_brpop:1", 154),
            ("sync_full:1 cmdstat_set:1 expired_keys:1", 154),
        ] {
            let server = answers(&format!("used_memory:16000000 used_memory_peak:154000000 {evidence}"));
            assert_eq!(server.highest_possible_data_bytes(), megabytes * 1_000_000, "{evidence}");
        }
    }
}
