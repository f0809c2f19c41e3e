//! Proves that a command can't be run.

use super::image::{image_lacks_program, is_official_server_image_with_official_tag};
use super::paths::{AbsenceReason, may_startup_create_path, prove_path_absent};
use crate::kubernetes::{array_at, strings_at, text_at};
use crate::redis::has_placeholder;
use crate::shell::base_name;
use crate::workload::start::Startup;
use crate::workload::start::filesystem::{MountedPathContent, PROGRAM_FOLDERS};
use crate::workload::start::pod_scripts::read_command_and_args;
use crate::workload::start::way::StartCommand;

const BITNAMI_SCRIPTS: &str = "/opt/bitnami/scripts/";

/// A program or script that can't be run.
pub(super) struct MissingProgram {
    /// The program's name or path. It is empty for [`AbsenceReason::NoProgramName`], since a command line may contain a
    /// password.
    pub(super) name: String,
    pub(super) absence: AbsenceReason,
}

/// Returns the program or script that a container's `command` or `args` runs but that provably can't run; `None` if
/// there is none.
pub(super) fn find_unrunnable_program_in_command_or_args(startup: &Startup) -> Option<MissingProgram> {
    let command = [strings_at(startup.container, "/command"), strings_at(startup.container, "/args")].concat();
    let first = command.first()?;
    if array_at(startup.container, "/command").is_empty() {
        // The image's entrypoint passes options and `.conf` files to the server, and executes any other first argument.
        let is_for_server = first.starts_with('-') || (first.ends_with(".conf") && !first.contains(' '));
        if is_for_server || !is_official_server_image_with_official_tag(text_at(startup.container, "/image")) {
            return None;
        }
    }
    find_missing_program_in_command(startup, &[], &command)
}

/// Returns the program or file that `command` needs but that is provably missing after the container's start scripts
/// have run; `None` if there is none.
pub(super) fn find_missing_program_in_command(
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
    let has_blank = program.contains(char::is_whitespace)
        && !matches!(startup.mounts.look_up_path(program), MountedPathContent::File(_));
    if has_blank || program.starts_with('-') || program.contains(['=', ';', '|']) {
        return Some(MissingProgram { name: String::new(), absence: AbsenceReason::NoProgramName });
    }
    if let Some(missing) = prove_program_cannot_run(startup, start_commands, program) {
        return Some(missing);
    }
    let is_shell = matches!(base_name(program), "sh" | "bash" | "ash" | "dash");
    match arguments {
        [option, script, ..] if is_shell && matches!(option.as_str(), "-c" | "-ec" | "-ce") => {
            find_missing_program_in_command(startup, start_commands, &first_two_words_of_single_command_script(script))
        }
        [file, ..] if is_shell || base_name(program) == "cp" => {
            to_missing_program_if_path_provably_absent(startup, start_commands, file)
        }
        _ => None,
    }
}

/// Returns the first two words of a script that is a single command, optionally piped into a search for `PONG`; empty
/// for any other script. Stops at the first word that a shell would expand or unquote.
fn first_two_words_of_single_command_script(script: &str) -> Vec<String> {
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
pub(super) fn prove_program_cannot_run(
    startup: &Startup,
    start_commands: &[StartCommand],
    program: &str,
) -> Option<MissingProgram> {
    let mut name = program.to_owned();
    if let MountedPathContent::File(script) = startup.mounts.look_up_path(program) {
        if !startup.mounts.is_executable_or_not_from_config_map(program)
            && !volume_may_set_custom_file_mode(startup, program)
        {
            return Some(MissingProgram { name, absence: AbsenceReason::NotExecutable });
        }
        let mut interpreter = script.text.lines().next()?.strip_prefix("#!")?.split_whitespace();
        interpreter.find(|word| base_name(word) != "env")?.clone_into(&mut name);
    }
    let may_be_mounted = if name.contains('/') {
        !name.starts_with('/') || startup.mounts.find_mount_index_json_and_relative_path(&name).is_some()
    } else {
        startup.environment.declares_variable("PATH")
            || PROGRAM_FOLDERS.iter().any(|folder| {
                startup.mounts.find_mount_index_json_and_relative_path(&format!("{folder}/{name}")).is_some()
            })
    };
    if !may_be_mounted && image_lacks_program(text_at(startup.container, "/image"), &name) {
        let is_installed =
            may_startup_create_path(startup, start_commands, &format!("/usr/local/bin/{}", base_name(&name)));
        return (!is_installed).then_some(MissingProgram { name, absence: AbsenceReason::NotInImage });
    }
    to_missing_program_if_path_provably_absent(startup, start_commands, &name)
}

/// Returns true if the volume that contains `path` may set a file mode other than the default 0644. YAML 1.1 and 1.2
/// read `0755` differently, so such a mode can't prove that the file is not executable.
fn volume_may_set_custom_file_mode(startup: &Startup, path: &str) -> bool {
    let volume = startup
        .mounts
        .find_mount_index_json_and_relative_path(path)
        .and_then(|(_, mount, _)| startup.pod.volume_by_name(text_at(mount, "/name")));
    volume.is_none_or(|volume| {
        let mode = &volume["configMap"]["defaultMode"];
        // The API server defaults `defaultMode` to 0644, so that value counts as unset.
        (!mode.is_null() && *mode != 0o644)
            || array_at(volume, "/configMap/items").iter().any(|item| !item["mode"].is_null())
    })
}

pub(super) fn to_missing_program_if_path_provably_absent(
    startup: &Startup,
    start_commands: &[StartCommand],
    path: &str,
) -> Option<MissingProgram> {
    Some(MissingProgram { name: path.to_owned(), absence: prove_path_absent(startup, start_commands, path)? })
}

/// Finds a Bitnami script that a chart's start script calls although the container's image lacks it.
pub(super) fn find_called_bitnami_script_that_image_lacks(startup: &Startup) -> Option<MissingProgram> {
    for word in read_command_and_args(startup.pod, startup.container) {
        let script = match startup.mounts.look_up_path(word.trim()) {
            MountedPathContent::File(source) => source.text.into_owned(),
            _ => word,
        };
        // Only an unindented call of a Bitnami script counts, since an indented call may be in a branch that first
        // tests whether the script exists.
        for line in script.lines().filter(|line| !line.contains("||")) {
            let command = line.trim_start_matches(". ").trim_start_matches("source ").trim_start_matches("exec ");
            let path = command.split([' ', ';']).next().unwrap_or_default();
            if path.starts_with(BITNAMI_SCRIPTS)
                && let Some(missing) = to_missing_program_if_path_provably_absent(startup, &[], path)
            {
                return Some(missing);
            }
        }
    }
    None
}
