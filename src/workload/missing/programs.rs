//! Proves that a command can't be run.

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
    /// The program's name or path. It is empty for [`AbsenceReason::NoProgramName`], since a command line may contain a
    /// password.
    pub(super) name: String,
    pub(super) absence: Absence,
}

/// Returns the program that a container's own `command` or `args` lacks, before any of its scripts has run.
pub(super) fn find_in_entrypoint(startup: &Startup) -> Option<MissingProgram> {
    let command = [words(startup.container, "/command"), words(startup.container, "/args")].concat();
    let first = command.first()?;
    if list(startup.container, "/command").is_empty() {
        // The image's entrypoint passes options and `.conf` files to the server, and executes any other first argument.
        let is_for_server = first.starts_with('-') || (first.ends_with(".conf") && !first.contains(' '));
        if is_for_server || !is_stock_server(text(startup.container, "/image")) {
            return None;
        }
    }
    find_in_command(startup, &[], &command)
}

/// Returns the program or file that `command` lacks when it runs after the scripts of `start_commands`.
pub(super) fn find_in_command(
    startup: &Startup,
    start_commands: &[StartCommand],
    command: &[String],
) -> Option<MissingProgram> {
    let (program, arguments) = command.split_first()?;
    let first_word = program.split_whitespace().next()?;
    if has_placeholder(first_word.as_bytes()) || program.starts_with(['$', '{', '<', '(']) || program.starts_with("[[")
    {
        return None;
    }
    let has_blank = program.contains(char::is_whitespace) && !matches!(startup.mounts.find(program), Found::File(_));
    if has_blank || program.starts_with('-') || program.contains(['=', ';', '|']) {
        return Some(MissingProgram { name: String::new(), absence: Absence::NoProgramName });
    }
    if let Some(missing) = find_program(startup, start_commands, program) {
        return Some(missing);
    }
    let is_shell = matches!(base_name(program), "sh" | "bash" | "ash" | "dash");
    match arguments {
        [option, script, ..] if is_shell && matches!(option.as_str(), "-c" | "-ec" | "-ce") => {
            find_in_command(startup, start_commands, &read_deciding_command(script))
        }
        [file, ..] if is_shell || base_name(program) == "cp" => find_file(startup, start_commands, file),
        _ => None,
    }
}

/// Returns the first two words of a script that is a single command, optionally piped into a search for `PONG`. Stops
/// at the first word that a shell would expand or unquote.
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

/// Returns the reason why a program can't run, if that is provable. For a mounted script, this also checks the file
/// mode and the interpreter in the shebang line.
pub(super) fn find_program(
    startup: &Startup,
    start_commands: &[StartCommand],
    program: &str,
) -> Option<MissingProgram> {
    let mut name = program.to_owned();
    if let Found::File(script) = startup.mounts.find(program) {
        if !startup.mounts.is_executable(program) && !has_mode(startup, program) {
            return Some(MissingProgram { name, absence: Absence::NotExecutable });
        }
        let mut interpreter = script.text.lines().next()?.strip_prefix("#!")?.split_whitespace();
        interpreter.find(|word| base_name(word) != "env")?.clone_into(&mut name);
    }
    let may_be_mounted = if name.contains('/') {
        !name.starts_with('/') || startup.mounts.mount(&name).is_some()
    } else {
        let folders = ["/bin", "/sbin", "/usr/bin", "/usr/sbin", "/usr/local/bin", "/usr/local/sbin"];
        startup.environment.contains_key("PATH")
            || folders.iter().any(|folder| startup.mounts.mount(&format!("{folder}/{name}")).is_some())
    };
    if !may_be_mounted && lacks_program(text(startup.container, "/image"), &name) {
        let is_installed = may_be_made(startup, start_commands, &format!("/usr/local/bin/{}", base_name(&name)));
        return (!is_installed).then_some(MissingProgram { name, absence: Absence::NotInImage });
    }
    find_file(startup, start_commands, &name)
}

/// Returns true if the volume of a file sets any mode. YAML 1.1 and 1.2 read `0755` differently, so the value of a mode
/// proves nothing.
fn has_mode(startup: &Startup, path: &str) -> bool {
    let volume = startup.mounts.mount(path).and_then(|(_, mount, _)| startup.pod.volume(text(mount, "/name")));
    volume.is_none_or(|volume| {
        let mode = &volume["configMap"]["defaultMode"];
        // The API server defaults `defaultMode` to 0644, so that value counts as unset.
        (!mode.is_null() && *mode != 0o644)
            || list(volume, "/configMap/items").iter().any(|item| !item["mode"].is_null())
    })
}

pub(super) fn find_file(startup: &Startup, start_commands: &[StartCommand], path: &str) -> Option<MissingProgram> {
    Some(MissingProgram { name: path.to_owned(), absence: find_absence(startup, start_commands, path)? })
}

/// Finds a Bitnami script that a chart's start script calls although the container's image lacks it.
pub(super) fn find_bitnami_script(startup: &Startup) -> Option<MissingProgram> {
    for word in said_by(startup.pod, startup.container) {
        let script = match startup.mounts.find(word.trim()) {
            Found::File(source) => source.text.into_owned(),
            _ => word,
        };
        // An indented line may be in a branch that tests for the file.
        for line in script.lines().filter(|line| !line.contains("||")) {
            let command = line.trim_start_matches(". ").trim_start_matches("source ").trim_start_matches("exec ");
            let path = command.split([' ', ';']).next().unwrap_or_default();
            if path.starts_with(BITNAMI_SCRIPTS)
                && let Some(missing) = find_file(startup, &[], path)
            {
                return Some(missing);
            }
        }
    }
    None
}
