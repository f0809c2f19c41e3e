//! The reasons why a restart loses keys although the server saves to a volume that stays.

use super::lists::Scene;
use super::scripts::CommandScope;
use super::ways::{ConfiguredValue, StartVariant};
use crate::kubernetes::{array_at, text_at};
use crate::rules::maxmemory::disk::DEFAULT_GRACE_SECONDS;
use crate::workload::{Container, Persistence};

/// The directives that name a server's files.
const FILE_DIRECTIVES: [&str; 4] = ["dir", "dbfilename", "appendfilename", "appenddirname"];
/// The words of a command that replaces or deletes a file.
const WRITERS: [&str; 10] = ["cp", "mv", "rm", "install", "rsync", "wget", "curl", "dd", ">", "--rdb"];
/// The words with which a script spares a file that exists.
const GUARDS: [&str; 6] = ["if", "test", "[", "[[", "-n", "--no-clobber"];

impl Scene<'_> {
    /// Returns the reason why a server that only takes snapshots may stop without a last one.
    pub(crate) fn find_why_final_save_is_missed(&self, server: &Container) -> Option<&'static str> {
        if server.config.as_ref()?.persistence.value() != Some(&Persistence::Rdb) {
            return None;
        }
        let grace = self.pod_spec()["terminationGracePeriodSeconds"].as_u64().unwrap_or(DEFAULT_GRACE_SECONDS);
        if grace <= self.longest_pre_stop_sleep_seconds(server) && self.custom_resource_kind().is_none() {
            return Some("its grace period leaves no time to save");
        }
        let hook = self.script_text(CommandScope::Stop);
        let hook_saves = hook.lines().any(|line| line.split(' ').any(|word| word.trim_end_matches(';') == "save"));
        let skips = StartVariant::list_for_container(server).any(|variant| {
            let mut lines = variant.known_config_lines().iter().filter(|line| line.name == "shutdown-on-sigterm");
            let words = lines.next_back().map_or(&[][..], |line| &line.words);
            words.iter().any(|word| word.to_string().to_ascii_lowercase().contains("nosave"))
        });
        if !hook_saves && (skips || hook.contains_phrase("shutdown nosave")) {
            return Some("it stops with `nosave`");
        }
        if !hook_saves && server.config.as_ref()?.may_have_dropped_save_points() {
            return Some("its image may be older than Redis 6.2, which has no save points beside other arguments");
        }
        self.loses_stop_signal(server).then_some("its shell keeps SIGTERM from the server")
    }

    /// Returns the reason why a new Pod may not find the files that the last one has left on the volume.
    pub(crate) fn find_why_files_are_not_found_again(&self, server: &Container) -> Option<&'static str> {
        if !matches!(self.workload().object.kind.as_str(), "StatefulSet" | "Pod") && self.names_files_after_pod(server)
        {
            return Some("its files may be named after its Pod, whose name changes");
        }
        let directory = server.storage.as_ref()?.directory.value()?;
        let mut paths = vec![format!("{directory}/*")];
        let persistence = server.config.as_ref()?.persistence.value()?;
        let (directive, default) = match persistence {
            Persistence::Rdb => ("dbfilename", "dump.rdb"),
            _ => ("appenddirname", "appendonlydir"),
        };
        for variant in StartVariant::list_for_container(server) {
            let name =
                if let ConfiguredValue::Text(name) = variant.directive_value(directive) { name } else { default };
            paths.push(format!("/{}", name.to_ascii_lowercase()));
        }
        replaces_unguarded(self.script_text(CommandScope::Start).lines(), &paths)
            .then_some("a script replaces or deletes its files at each start")
    }

    fn names_files_after_pod(&self, server: &Container) -> bool {
        let container = self.container_json(server);
        let mount = server.storage.as_ref().and_then(|storage| storage.volume.value()?.mount.find(self.object()));
        let folder = mount.map_or("", |mount| text_at(mount, "/subPathExpr"));
        let has_own_folder = array_at(container, "/env").iter().any(|variable| {
            let field = text_at(variable, "/valueFrom/fieldRef/fieldPath");
            matches!(field, "metadata.name" | "metadata.uid" | "status.podIP")
                && folder.contains(&format!("$({})", text_at(variable, "/name")))
        });
        has_own_folder
            || StartVariant::list_for_container(server).any(|variant| {
                let mut values = FILE_DIRECTIVES.iter().map(|name| variant.directive_value(name));
                values.any(|value| matches!(value, ConfiguredValue::WithPlaceholder(_)))
            })
    }
}

/// Returns true if a command ends by writing a path that ends in one of `paths`, and no test comes before it.
fn replaces_unguarded<'t>(lines: impl Iterator<Item = &'t str>, paths: &[String]) -> bool {
    let mut depth = 0_usize;
    for line in lines {
        let mut is_guarded = false;
        for command in line.split([';', '&', '|']) {
            let words: Vec<&str> = command.split_whitespace().collect();
            depth += words.iter().filter(|word| **word == "if").count();
            depth = depth.saturating_sub(usize::from(words.contains(&"fi")));
            is_guarded |= words.iter().any(|word| GUARDS.contains(word));
            let is_named = |word: &&str| paths.iter().any(|path| word.ends_with(path.as_str()));
            let is_copy = words.iter().any(|word| ["cp", "rsync", "install"].contains(word));
            let is_target = if is_copy { words.last().is_some_and(is_named) } else { words.iter().any(is_named) };
            if depth == 0 && !is_guarded && is_target && words.iter().any(|word| WRITERS.contains(word)) {
                return true;
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::replaces_unguarded;

    #[test]
    fn only_an_unconditional_write_replaces_the_files() {
        let paths = ["/data/*".to_owned(), "/dump.rdb".to_owned()];
        for (script, replaces) in [
            ("cp /seed/dump.rdb /data/dump.rdb", true),
            ("sh -c wget -o /data/dump.rdb http://seed/x && chown 999 /data", true),
            ("rm -rf /data/*", true),
            ("if true; then echo; fi\nrm -f /data/dump.rdb", true),
            ("[ -f /data/dump.rdb ] || cp /seed/dump.rdb /data/dump.rdb", false),
            ("if [ ! -e /data/dump.rdb ]; then\ncp /seed/dump.rdb /data/dump.rdb\nfi", false),
            ("cp -n /seed/dump.rdb /data/dump.rdb", false),
            ("cp /data/dump.rdb /backup/last", false),
            ("chown -r 999 /data/*", false),
        ] {
            assert_eq!(replaces_unguarded(script.lines(), &paths), replaces, "{script}");
        }
    }
}
