//! What a running server's memory holds, and what it held at its peak.

use super::live::Answers;

/// Parts of the names of the commands that remove data. `XADD` can trim, and a script's commands are counted too.
const REMOVING_COMMANDS: [&str; 12] =
    ["del", "unlink", "flush", "pop", "rem", "trim", "rename", "store", "xadd", "xgroup", "migrate", "clear"];
/// An idle server's memory varies by less than this.
const NOISE_BYTES: u64 = 4 << 20;

/// The things that count toward maxmemory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MemoryContent {
    Data,
    Backlog,
    ClientBuffers,
    Scripts,
    EmptyServer,
}

impl MemoryContent {
    const OVERHEAD: [Self; 4] = [Self::Backlog, Self::ClientBuffers, Self::Scripts, Self::EmptyServer];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Data => "data",
            Self::Backlog => "the replication backlog (mem_replication_backlog)",
            Self::ClientBuffers => "client buffers (mem_clients_normal)",
            Self::Scripts => "cached scripts (used_memory_scripts)",
            Self::EmptyServer => "what it uses when empty (used_memory_startup)",
        }
    }

    pub(crate) fn advise_unless_data(self) -> Option<&'static str> {
        Some(match self {
            Self::Data => return None,
            Self::Backlog => "lower repl-backlog-size in its configuration, or give it more memory",
            Self::ClientBuffers => {
                "find the clients with the highest tot-mem in `CLIENT LIST`, and close or repair them"
            }
            Self::Scripts => {
                "let its clients pass values to scripts as arguments; `SCRIPT FLUSH` frees the cache, and clients must then load theirs again"
            }
            Self::EmptyServer => "give it more memory, or fewer `databases`",
        })
    }
}

impl Answers {
    pub(crate) fn bytes_of(&self, content: MemoryContent) -> u64 {
        match content {
            MemoryContent::Backlog => self.counter("mem_replication_backlog"),
            MemoryContent::ClientBuffers => self.counter("mem_clients_normal"),
            MemoryContent::Scripts => self.counter("used_memory_scripts"),
            MemoryContent::EmptyServer => self.counter("used_memory_startup"),
            MemoryContent::Data => {
                let overhead = MemoryContent::OVERHEAD.map(|other| self.bytes_of(other));
                overhead.into_iter().fold(self.bytes_counted_for_maxmemory().unwrap_or(0), u64::saturating_sub)
            }
        }
    }

    /// Returns the largest content of a server that is at least half full.
    pub(crate) fn find_what_fills_maxmemory(&self) -> Option<MemoryContent> {
        self.info.number("used_memory_startup")?;
        let data = (self.count_keys() > 0).then_some(MemoryContent::Data);
        let largest = MemoryContent::OVERHEAD.into_iter().chain(data).max_by_key(|content| self.bytes_of(*content));
        largest.filter(|_| self.bytes_counted_for_maxmemory() > Some(self.counter("maxmemory") / 2))
    }

    pub(crate) fn count_keys(&self) -> u64 {
        let databases = self.info.iter().filter_map(|(_, counts)| counts.strip_prefix("keys="));
        databases.filter_map(|counts| counts.split(',').next()?.parse().ok()).fold(0, u64::saturating_add)
    }

    /// Returns the bytes by which the replication backlog will still grow.
    pub(crate) fn unfilled_backlog_bytes(&self) -> u64 {
        if self.counter("repl_backlog_active") == 0 {
            return 0;
        }
        self.counter("repl_backlog_size").saturating_sub(self.bytes_of(MemoryContent::Backlog))
    }

    pub(crate) fn count_refused_writes(&self) -> u64 {
        self.info.text("errorstat_OOM").and_then(|stat| stat.strip_prefix("count=")?.parse().ok()).unwrap_or(0)
    }

    /// Returns true if the peak would take at most 80% of the present maxmemory.
    pub(crate) fn has_room_for_its_peak(&self) -> bool {
        let maxmemory = self.counter("maxmemory");
        maxmemory == 0 || self.counter("used_memory_peak") <= maxmemory - maxmemory / 5
    }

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
    fn names_the_largest_content_of_a_full_server() {
        for (fields, content) in [
            ("mem_replication_backlog:90 db0:keys=5,expires=0", MemoryContent::Backlog),
            ("mem_replication_backlog:20 db0:keys=5,expires=0", MemoryContent::Data),
            ("mem_clients_normal:30", MemoryContent::ClientBuffers),
            ("used_memory_scripts:60 db3:keys=1,expires=0", MemoryContent::Scripts),
        ] {
            let server = answers(&format!("maxmemory:100 used_memory:100 used_memory_startup:1 {fields}"));
            assert_eq!(server.find_what_fills_maxmemory(), Some(content), "{fields}");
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
