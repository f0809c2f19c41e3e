//! Finds the timeout inside a mounted script that a probe runs, such as `timeout $1 redis-cli ping`.

use serde_json::Value;

use super::probe_timeout::{
    CommandToken, InnerTimeout, MAX_BYTES, TimeoutPlace, find_duration_argument, has_shell_loop,
    is_bitnami_ping_script, split_probe_command_into_shell_words,
};
use super::probes::Probes;
use super::start::filesystem::{ContainerMounts, MountedPathContent};
use crate::kubernetes::{Pointer, json, json_member, strings_at};
use crate::shell::base_name;

/// The maximum number of scripts that are read for one probe, including scripts called by other scripts.
const MAX_SCRIPTS: usize = 8;
/// The work charged to the budget for each byte of a script that is split into words.
const WORK_PER_BYTE: usize = 16;

/// The duration that a probe's script passes to the program `timeout`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ScriptTimeout {
    /// The duration comes from the script's positional parameter with this number, such as 1 for `timeout $1`.
    Argument(usize),
    Seconds(i64),
}

/// Records in each probe the shortest `timeout` in the mounted scripts that it runs, unless its own command has a
/// shorter one.
pub(super) fn record_mounted_script_timeouts_in_probes(probes: &mut Probes, mounts: &ContainerMounts) {
    for probe in [&mut probes.liveness, &mut probes.readiness, &mut probes.startup].into_iter().flatten() {
        let command = strings_at(&probe.declared, "/exec/command");
        let tokens = tokenize_command_unless_over_byte_limit(&command);
        let mut reader = ProbeScriptReader { mounts, remaining_scripts: MAX_SCRIPTS };
        for (index, path) in list_token_index_and_path_of_called_scripts(&tokens) {
            for limit in reader.list_timeouts_in_script_and_called_scripts(path) {
                let timeout = match limit {
                    ScriptTimeout::Argument(number) => nth_argument_of_program(&tokens, index, number)
                        .and_then(|token| token.parse_as_timeout_duration(&command, &probe.at.join("exec/command"))),
                    ScriptTimeout::Seconds(seconds) => {
                        Some(InnerTimeout { seconds, place: TimeoutPlace::Script(path.to_owned()) })
                    }
                };
                let shortest = probe.inner.as_ref().map_or(i64::MAX, |inner| inner.seconds);
                if timeout.as_ref().is_some_and(|timeout| (1..shortest).contains(&timeout.seconds)) {
                    probe.inner = timeout;
                    probe.script_unknown = false;
                }
            }
        }
    }
}

/// Returns true if a probe of `container` differs from its version in `previous` and runs a script, whose timeout then
/// has to be read again.
pub(super) fn has_changed_probe_that_runs_script(previous: &Probes, container: &Value) -> bool {
    previous.declared().any(|(field, probe)| {
        let Some(current) = json_member(container, field).filter(|current| !json::equal(current, &probe.declared))
        else {
            return false;
        };
        list_token_index_and_path_of_called_scripts(&tokenize_command_unless_over_byte_limit(&strings_at(
            current,
            "/exec/command",
        )))
        .next()
        .is_some()
    })
}

fn tokenize_command_unless_over_byte_limit(command: &[String]) -> Vec<CommandToken<'_>> {
    let bytes: usize = command.iter().map(|word| 1 + word.len()).sum();
    if bytes > MAX_BYTES { Vec::new() } else { split_probe_command_into_shell_words(command) }
}

/// Returns the token index and path of each script that a command runs by an absolute path. Bitnami's ping scripts are
/// skipped, since they are recognised by name without a look-up.
fn list_token_index_and_path_of_called_scripts<'t, 'a>(
    tokens: &'t [CommandToken<'a>],
) -> impl Iterator<Item = (usize, &'a str)> + 't {
    let programs = (0..tokens.len()).filter_map(|index| Some((index, token_text_if_run_as_program(tokens, index)?)));
    programs.filter(|(_, path)| {
        path.starts_with('/') && !is_shell_program(path) && !is_bitnami_ping_script(base_name(path))
    })
}

/// Returns the text of the token at `index` if it is executed, either as a command or as a shell's script file; `None`
/// if it is only an argument.
fn token_text_if_run_as_program<'a>(tokens: &[CommandToken<'a>], index: usize) -> Option<&'a str> {
    let token = tokens.get(index)?;
    let before = index.checked_sub(1).and_then(|before| tokens.get(before));
    (token.is_command || before.is_some_and(|before| is_shell_program(before.text))).then_some(token.text)
}

fn is_shell_program(path: &str) -> bool {
    matches!(base_name(path), "sh" | "bash" | "dash" | "ash")
}

/// Returns the argument at `position`, counted from 1, of the program at `program_index`.
fn nth_argument_of_program<'t, 'a>(
    tokens: &'t [CommandToken<'a>],
    program_index: usize,
    position: usize,
) -> Option<&'t CommandToken<'a>> {
    tokens.iter().skip(program_index + 1).take_while(|token| !token.is_command).nth(position.checked_sub(1)?)
}

struct ProbeScriptReader<'m, 'a> {
    mounts: &'m ContainerMounts<'a>,
    remaining_scripts: usize,
}

impl ProbeScriptReader<'_, '_> {
    /// Returns the durations passed to `timeout` in a mounted script and in the scripts of the same folder that it
    /// calls; empty if the script is unreadable or has a loop.
    fn list_timeouts_in_script_and_called_scripts(&mut self, path: &str) -> Vec<ScriptTimeout> {
        let Some(text) = self.read_mounted_script_text_within_limits(path) else { return Vec::new() };
        let command = [text];
        let [text] = &command;
        let tokens = split_probe_command_into_shell_words(&command);
        if has_shell_loop(&tokens) {
            return Vec::new();
        }
        // Inside a function, and after `shift`, `$1` is no longer the script's first argument.
        let keeps_arguments =
            !text.contains("()") && !tokens.iter().any(|token| matches!(token.text, "shift" | "function"));
        let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
        let mut limits = Vec::new();
        for (index, token) in tokens.iter().enumerate() {
            let Some(program) = token_text_if_run_as_program(&tokens, index) else { continue };
            let following = tokens.get(index + 1..).unwrap_or_default();
            if base_name(token.text) == "timeout" {
                let limit =
                    find_duration_argument(following).and_then(|duration| parse_timeout_duration(duration, &command));
                // A `timeout` with a fixed duration counts as the probe's timeout only if it wraps a Redis client.
                // Otherwise it may limit a DNS query or a clean-up.
                let runs_client =
                    following.iter().take_while(|next| !next.is_command).any(|next| next.text.ends_with("-cli"));
                limits.extend(limit.filter(|limit| runs_client || matches!(limit, ScriptTimeout::Argument(_))));
            } else if program.contains('/') && program.ends_with(".sh") {
                for limit in
                    self.list_timeouts_in_script_and_called_scripts(&format!("{folder}/{}", base_name(program)))
                {
                    limits.extend(match limit {
                        ScriptTimeout::Argument(number) => nth_argument_of_program(&tokens, index, number)
                            .and_then(|argument| parse_timeout_duration(argument, &command)),
                        ScriptTimeout::Seconds(_) => Some(limit),
                    });
                }
            }
        }
        limits.retain(|limit| keeps_arguments || matches!(limit, ScriptTimeout::Seconds(_)));
        limits
    }

    /// Returns the text of a mounted script, with continued lines joined; `None` if it is not mounted or exceeds a
    /// size, count or budget limit.
    fn read_mounted_script_text_within_limits(&mut self, path: &str) -> Option<String> {
        self.remaining_scripts = self.remaining_scripts.checked_sub(1)?;
        let MountedPathContent::File(source) = self.mounts.look_up_path(path) else { return None };
        let fits = source.text.len() <= MAX_BYTES && self.mounts.pod.meter.work(WORK_PER_BYTE * source.text.len());
        fits.then(|| source.text.replace("\\\n", " "))
    }
}

/// Parses the duration given to `timeout`: a literal, a positional parameter, or a variable that the script assigns
/// once.
fn parse_timeout_duration(token: &CommandToken, script: &[String; 1]) -> Option<ScriptTimeout> {
    if let Some(timeout) = token.parse_as_timeout_duration(script, &Pointer::root()) {
        return Some(ScriptTimeout::Seconds(timeout.seconds));
    }
    let [text] = script;
    let name = parse_shell_parameter_name(text.get(token.start..)?)?;
    if let Ok(number) = name.parse() {
        return Some(ScriptTimeout::Argument(number));
    }
    let assignment = format!("{name}=");
    let mut values = text.split_whitespace().filter_map(|word| word.strip_prefix(&assignment));
    let (Some(value), None) = (values.next(), values.next()) else { return None };
    let value = value.trim_matches(['"', ';']);
    match parse_shell_parameter_name(value) {
        Some(number) => number.parse().ok().map(ScriptTimeout::Argument),
        None => value.parse().ok().map(ScriptTimeout::Seconds),
    }
}

/// Returns the name of the shell parameter at the start of `text`: `1` for `$1`, `${1}` and `${1:-5}`.
fn parse_shell_parameter_name(text: &str) -> Option<&str> {
    let rest = text.strip_prefix('$')?;
    let rest = rest.strip_prefix('{').unwrap_or(rest);
    rest.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').next().filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use crate::kubernetes::Snapshot;
    use crate::workload::Workload;

    /// Returns the timeout of a probe that runs `command`, with `script` mounted as `/health/ready.sh`, and the
    /// argument with that timeout raised to 5 s.
    fn read_probe_timeout(command: &[&str], script: &str) -> Option<(i64, String)> {
        let data = json!({"ready.sh": script, "local.sh": "timeout $2 redis-cli -p $1 ping"});
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "h"}, "data": data});
        let container = json!({
            "name": "redis", "image": "redis:7.4", "readinessProbe": {"exec": {"command": command}},
            "volumeMounts": [{"name": "h", "mountPath": "/health"}],
        });
        let spec = json!({"containers": [container], "volumes": [{"name": "h", "configMap": {"name": "h"}}]});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": spec});
        let mut workload = Workload::read(&pod, &Snapshot::complete([&Arc::new(map)]))?;
        let inner = workload.containers.remove(0).probes.readiness?.inner?;
        Some((
            inner.seconds,
            inner.mounted_script_path().map_or_else(|| inner.raised(5).unwrap().1, |path| format!("in {path}")),
        ))
    }

    #[test]
    fn finds_the_argument_that_the_script_passes_to_timeout() {
        let command = ["sh", "-c", "/health/ready.sh 1 2"];
        let [first, second] = [(1, "/health/ready.sh 5 2"), (2, "/health/ready.sh 1 5")].map(Some);
        for (script, expected) in [
            ("#!/bin/bash\nanswer=$(timeout -s 3 $1 redis-cli ping)", first),
            ("answer=$(\n  timeout -s 15 \\\n  \"${2}\" \\\n  redis-cli ping\n)", second),
            ("LIMIT=\"${1:-5}\"\ntimeout \"$LIMIT\" valkey-cli ping", first),
            ("dir=$(dirname \"$0\")\n\"$dir/local.sh\" 6379 $1 || exit 1", first),
            ("timeout 3 redis-cli ping", Some((3, "in /health/ready.sh"))),
            ("timeout 1 getent hosts a\nredis-cli ping", None),
            ("# timeout $1\nredis-cli -n $1 ping", None),
            ("shift\ntimeout $1 redis-cli ping", None),
            ("ask() {\n timeout $1 redis-cli ping\n}\nask 9", None),
            ("timeout $3 redis-cli ping", None),
            ("timeout $0 redis-cli ping", None),
            ("/health/ready.sh $1\n", None),
        ] {
            let expected = expected.map(|(seconds, raised)| (seconds, raised.to_owned()));
            assert_eq!(read_probe_timeout(&command, script), expected, "{script}");
        }
    }

    #[test]
    fn finds_a_script_run_directly_or_by_a_shell() {
        let script = "timeout $1 redis-cli ping";
        for command in [&["/health/ready.sh", "2"][..], &["/bin/bash", "/health/ready.sh", "2"]] {
            assert_eq!(read_probe_timeout(command, script), Some((2, "5".to_owned())), "{command:?}");
        }
        assert_eq!(read_probe_timeout(&["/other/ready.sh", "2"], script), None);
    }
}
