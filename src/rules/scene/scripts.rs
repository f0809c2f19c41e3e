//! Collects the commands of a Pod and the mounted scripts that they call, so that rules can search them as text.

use serde_json::Value;

use super::lists::Scene;
use super::script_text::ScriptText;
use crate::kubernetes::{array_at, iter_strings_at, text_at};
use crate::shell::base_name;
use crate::workload::Role;

/// The maximum number of mounted files that are considered as scripts.
const MAX_FILES: usize = 64;
/// The shells and wrappers that may come before the real program in a command.
const WRAPPER_PROGRAMS: [&str; 6] = ["sh", "bash", "ash", "dash", "env", "exec"];

/// The selection of a Pod's commands that a rule searches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CommandScope {
    /// The `command`, `args` and environment variables of the servers and init containers.
    Start,
    /// The preStop hooks of all containers.
    Stop,
    /// Everything that any container runs, probes and hooks included.
    All,
}

impl CommandScope {
    fn hook_and_probe_pointers(self) -> &'static [&'static str] {
        match self {
            Self::Start => &[],
            Self::Stop => &["/lifecycle/preStop/exec/command"],
            Self::All => &[
                "/lifecycle/preStop/exec/command",
                "/lifecycle/postStart/exec/command",
                "/startupProbe/exec/command",
                "/readinessProbe/exec/command",
                "/livenessProbe/exec/command",
            ],
        }
    }
}

impl Scene<'_> {
    /// Returns the text of the Pod's commands in `scope`, and of the mounted scripts that they refer to. The text is
    /// cached.
    pub(crate) fn script_text(&self, scope: CommandScope) -> &ScriptText {
        self.scripts[scope as usize].get_or_init(|| self.read_script_text(scope))
    }

    fn read_script_text(&self, scope: CommandScope) -> ScriptText {
        let mut scripts = ScriptText {
            text: String::new(),
            is_complete: scope != CommandScope::All || !self.has_redis_tool_sidecar(),
        };
        let (mut files, mut programs) = (Vec::new(), Vec::new());
        for container in self.all_containers() {
            files.extend(self.list_mounted_files(container));
            for command in self.list_container_commands(container, scope) {
                programs.extend(find_absolute_program_path(&command));
                scripts.append_normalized_script(&command);
            }
        }
        files.retain(|file| extension_of(file.file_name()) != "conf");
        scripts.is_complete &= files.len() <= MAX_FILES;
        files.truncate(MAX_FILES);
        let mut read: Vec<String> = Vec::new();
        while let Some(index) =
            files.iter().position(|file| scripts.contains_phrase(&file.file_name().to_ascii_lowercase()))
        {
            let file = files.swap_remove(index);
            let name = file.file_name().to_ascii_lowercase();
            if let Some(script) = file.contents().filter(|_| !read.contains(&name)) {
                scripts.append_normalized_script(script);
                read.push(name);
            }
        }
        let words = scripts.text.split(|letter: char| letter.is_whitespace() || ";&|()`".contains(letter));
        let mut named =
            words.filter(|word| matches!(extension_of(word), "sh" | "py")).chain(programs.iter().map(String::as_str));
        let is_read =
            named.all(|path| is_shipped_in_public_image(path) || read.iter().any(|name| name == base_name(path)));
        scripts.is_complete &= is_read;
        scripts
    }

    fn list_container_commands(&self, container: &Value, scope: CommandScope) -> Vec<String> {
        let mut commands: Vec<String> =
            scope.hook_and_probe_pointers().iter().map(|at| join_command_words(container, &[at])).collect();
        let name = text_at(container, "/name");
        let is_beside = self.workload().containers.iter().any(|other| other.name == name && other.role != Role::Server);
        if scope == CommandScope::All || (scope == CommandScope::Start && !is_beside) {
            commands.push(join_command_words(container, &["/command", "/args"]));
            let variables = array_at(container, "/env").iter();
            commands.extend(variables.map(|entry| format!("{}={}", text_at(entry, "/name"), text_at(entry, "/value"))));
        }
        commands
    }

    /// Returns true if a sidecar runs the default entrypoint of a Redis-related image, so that its actions are unknown.
    fn has_redis_tool_sidecar(&self) -> bool {
        self.workload().containers.iter().any(|container| {
            matches!(container.role, Role::Other | Role::Dragonfly | Role::Unknown | Role::Client)
                && ["redis", "valkey", "sentinel"].iter().any(|word| container.image.contains(word))
                && join_command_words(self.container_json(container), &["/command", "/args"]).is_empty()
        })
    }
}

fn join_command_words(container: &Value, pointers: &[&str]) -> String {
    let mut command = String::new();
    for word in pointers.iter().flat_map(|pointer| iter_strings_at(container, pointer)) {
        // An inline script that begins with a comment needs its own line, so that the comment is recognised.
        command.push(if word.starts_with('#') { '\n' } else { ' ' });
        command.push_str(&word);
    }
    command
}

/// Returns the program that a command runs, if the command gives the program as an absolute path.
fn find_absolute_program_path(command: &str) -> Option<String> {
    let mut words = command.split_whitespace();
    let program = words.find(|word| !word.starts_with('-') && !WRAPPER_PROGRAMS.contains(&base_name(word)))?;
    (program.starts_with('/') && extension_of(program) != "conf")
        .then(|| program.trim_end_matches(';').to_ascii_lowercase())
}

fn extension_of(path: &str) -> &str {
    path.rsplit_once('.').map_or("", |(_, extension)| extension)
}

/// Returns true if `path` is a well-known program or script that public images include.
fn is_shipped_in_public_image(path: &str) -> bool {
    let name = base_name(path);
    let is_bitnamis = path.starts_with("/opt/bitnami/scripts/") && !path.contains("start-scripts");
    is_bitnamis
        || matches!(name, "docker-entrypoint.sh" | "sleep" | "cp" | "chown" | "redis_exporter")
        || ["-server", "-sentinel", "-cli"].iter().any(|ending| name.ends_with(ending))
}
