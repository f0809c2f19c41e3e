//! Proof that a command can't be run.

use super::image::{is_stock_server, lacks_program};
use super::paths::{Absence, find_absence, may_be_made};
use crate::kubernetes::{list, text, words};
use crate::redis::has_placeholder;
use crate::shell::base_name;
use crate::workload::start::Startup;
use crate::workload::start::filesystem::Found;
use crate::workload::start::pod_scripts::said_by;
use crate::workload::start::way::StartCommand;

const BITNAMI_SCRIPTS: &str = "/opt/bitnami/scripts/";

/// A program or script that can't be run.
pub(super) struct MissingProgram {
    /// Empty for [`Absence::NoProgramName`]: a command line may hold a password.
    pub(super) name: String,
    pub(super) absence: Absence,
}

/// Judges a container's own command, before any of its scripts has run.
pub(super) fn find_in_entrypoint(start: &Startup) -> Option<MissingProgram> {
    let command = [words(start.container, "/command"), words(start.container, "/args")].concat();
    let first = command.first()?;
    if list(start.container, "/command").is_empty() {
        // The entrypoint gives options and files to the server, and runs anything else.
        let is_for_server = first.starts_with('-') || (first.ends_with(".conf") && !first.contains(' '));
        if is_for_server || !is_stock_server(text(start.container, "/image")) {
            return None;
        }
    }
    find_in_command(start, &[], &command)
}

/// Judges a command that the runtime executes after the scripts of `ways`.
pub(super) fn find_in_command(start: &Startup, ways: &[StartCommand], command: &[String]) -> Option<MissingProgram> {
    let (program, arguments) = command.split_first()?;
    let first_word = program.split_whitespace().next()?;
    if has_placeholder(first_word.as_bytes()) || program.starts_with(['$', '{', '<', '(']) || program.starts_with("[[")
    {
        return None;
    }
    let has_blank = program.contains(char::is_whitespace) && !matches!(start.mounts.find(program), Found::File(_));
    if has_blank || program.starts_with('-') || program.contains(['=', ';', '|']) {
        return Some(MissingProgram { name: String::new(), absence: Absence::NoProgramName });
    }
    if let Some(missing) = find_program(start, ways, program) {
        return Some(missing);
    }
    let is_shell = matches!(base_name(program), "sh" | "bash" | "ash" | "dash");
    match arguments {
        [option, script, ..] if is_shell && matches!(option.as_str(), "-c" | "-ec" | "-ce") => {
            find_in_command(start, ways, &read_deciding_command(script))
        }
        [file, ..] if is_shell || base_name(program) == "cp" => find_file(start, ways, file),
        _ => None,
    }
}

/// Returns the first two words of a script that is one command, perhaps with a search for PONG in its output. It leaves out those
/// that a shell would change.
fn read_deciding_command(script: &str) -> Vec<String> {
    let script = script.trim();
    let is_piped = script.contains('|') && !script.trim_end_matches(['"', '\'']).ends_with("PONG");
    if is_piped || script.contains([';', '&', '\n']) || script.contains("||") || script.starts_with("exec -") {
        return Vec::new();
    }
    let words = script.trim_start_matches("exec ").split_whitespace();
    let plain =
        words.take_while(|word| word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte)));
    plain.take(2).map(str::to_owned).collect()
}

/// Judges a program by its name or path, and a mounted script also by its mode and its first line.
pub(super) fn find_program(start: &Startup, ways: &[StartCommand], program: &str) -> Option<MissingProgram> {
    let mut name = program.to_owned();
    if let Found::File(script) = start.mounts.find(program) {
        if !start.mounts.is_executable(program) && !has_mode(start, program) {
            return Some(MissingProgram { name, absence: Absence::NotExecutable });
        }
        let mut interpreter = script.text.lines().next()?.strip_prefix("#!")?.split_whitespace();
        interpreter.find(|word| base_name(word) != "env")?.clone_into(&mut name);
    }
    let may_be_mounted = if name.contains('/') {
        !name.starts_with('/') || start.mounts.mount(&name).is_some()
    } else {
        let folders = ["/bin", "/sbin", "/usr/bin", "/usr/sbin", "/usr/local/bin", "/usr/local/sbin"];
        start.environment.contains_key("PATH")
            || folders.iter().any(|folder| start.mounts.mount(&format!("{folder}/{name}")).is_some())
    };
    if !may_be_mounted && lacks_program(text(start.container, "/image"), &name) {
        let is_installed = may_be_made(start, ways, &format!("/usr/local/bin/{}", base_name(&name)));
        return (!is_installed).then_some(MissingProgram { name, absence: Absence::NotInImage });
    }
    find_file(start, ways, &name)
}

/// Returns true if the volume of a file names any mode. YAML 1.1 and 1.2 read `0755` differently, so its value proves nothing.
fn has_mode(start: &Startup, path: &str) -> bool {
    let volume = start.mounts.mount(path).and_then(|(_, mount, _)| start.pod.volume(text(mount, "/name")));
    volume.is_none_or(|volume| {
        let mode = &volume["configMap"]["defaultMode"];
        // The API server fills in 0644.
        (!mode.is_null() && *mode != 0o644)
            || list(volume, "/configMap/items").iter().any(|item| !item["mode"].is_null())
    })
}

pub(super) fn find_file(start: &Startup, ways: &[StartCommand], path: &str) -> Option<MissingProgram> {
    Some(MissingProgram { name: path.to_owned(), absence: find_absence(start, ways, path)? })
}

/// Finds a file of Bitnami's images that a chart's start script uses in another image.
pub(super) fn find_bitnami_script(start: &Startup) -> Option<MissingProgram> {
    for word in said_by(start.pod, start.container) {
        let script = match start.mounts.find(word.trim()) {
            Found::File(source) => source.text.into_owned(),
            _ => word,
        };
        // An indented line may be in a branch that tests for the file.
        for line in script.lines().filter(|line| !line.contains("||")) {
            let command = line.trim_start_matches(". ").trim_start_matches("source ").trim_start_matches("exec ");
            let path = command.split([' ', ';']).next().unwrap_or_default();
            if path.starts_with(BITNAMI_SCRIPTS)
                && let Some(missing) = find_file(start, &[], path)
            {
                return Some(missing);
            }
        }
    }
    None
}
