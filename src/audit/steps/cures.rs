//! Formats the actions that recover a server as one shell command line. The line contains no password: the shell
//! expands passwords when the line runs.

use super::commands::{LocalPasswordSource, SuggestedCommandBuilder};
use crate::diagnosis::{ContainerCli, PasswordSource, RecoveryCommand, ServerEndpoint};
use crate::kubernetes::quote_for_shell;

/// The use of a `redis-cli` command's standard input.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ClientStdin {
    Unused,
    Piped,
}

impl SuggestedCommandBuilder {
    pub(super) fn format_actions_as_shell_line(&self, actions: &[RecoveryCommand]) -> String {
        let mut commands: Vec<String> = Vec::new();
        for command in actions.iter().map(|action| self.format_action_as_shell_command(action)) {
            if !commands.contains(&command) {
                commands.push(command);
            }
        }
        commands.join(" && ")
    }

    fn format_action_as_shell_command(&self, action: &RecoveryCommand) -> String {
        match action {
            RecoveryCommand::Run(command) => self.printer.format(command),
            RecoveryCommand::Send { to, words } => {
                self.format_redis_cli_command(to, &format_shell_quoted_arguments(words), ClientStdin::Unused)
            }
            RecoveryCommand::SendPassword { to, words, of } => {
                let send = self.format_redis_cli_command(
                    to,
                    &format!(" -x{}", format_shell_quoted_arguments(words)),
                    ClientStdin::Piped,
                );
                format!("{} | {send}", self.format_command_printing_password(of))
            }
            RecoveryCommand::KeepCopy { of } => {
                let directory = of.console.as_ref().and_then(|console| console.directory.as_deref()).unwrap_or(".");
                let start = format!("{directory}/replaced-{}-{}-", of.port, of.host);
                // The file name includes the time, so that a second run can't overwrite the backup.
                self.format_redis_cli_command(
                    of,
                    &format!(" --rdb {}$(date +%s).rdb", quote_for_shell(&start)),
                    ClientStdin::Unused,
                )
            }
            RecoveryCommand::ReturnSlots { node, peers } => self.format_slot_takeover_command(node, peers),
            RecoveryCommand::WaitWhile { on, line } => {
                format!(
                    "for second in $(seq 600); do {} | grep -q '^{line}' || break; sleep 1; done",
                    self.format_redis_cli_command(on, " INFO", ClientStdin::Unused)
                )
            }
            RecoveryCommand::FailOver { sentinel, name } => {
                let send = self.format_redis_cli_command(
                    sentinel,
                    &format!(" SENTINEL FAILOVER {}", quote_for_shell(name)),
                    ClientStdin::Unused,
                );
                format!("for try in 1 2 3 4 5; do {send} | grep NOGOODSLAVE || break; sleep 3; done")
            }
            RecoveryCommand::AssignSlots { node } => {
                let host = if node.console.is_some() { "127.0.0.1" } else { node.host.as_str() };
                let arguments = format!(" --cluster fix {}", quote_for_shell(&format!("{host}:{}", node.port)));
                format!("yes yes | {}", self.format_redis_cli_command(node, &arguments, ClientStdin::Piped))
            }
            RecoveryCommand::Kubectl { verb, object, arguments } => {
                format!("{}{}", self.printer.format_kubectl(verb, object), format_shell_quoted_arguments(arguments))
            }
            RecoveryCommand::Debug { pod, image, fields, script, peer } => {
                let (debug, script) = (self.printer.format_kubectl("debug", pod), quote_for_shell(script));
                let (fields, image) = (quote_for_shell(&fields.to_string()), quote_for_shell(image));
                let debug = format!(
                    "echo {fields} | {debug} --image {image} --profile baseline --custom /dev/stdin --attach -- sh -c {script}"
                );
                match peer {
                    Some(peer) => {
                        format!("nodes=$({}) && {debug} sh \"$nodes\"", self.format_cluster_nodes_command(peer))
                    }
                    None => debug,
                }
            }
        }
    }

    /// Returns a command that gives `node` the slots of the failed master, and then makes `peers` forget that master.
    /// The peers forget it only if `node` has exactly its slots, since joining the cluster would otherwise drop keys.
    fn format_slot_takeover_command(&self, node: &ServerEndpoint, peers: &[ServerEndpoint]) -> String {
        const ADD: &str = r#"{for (i = 9; i <= NF; i++) {n = split($i, r, "-"); for (s = r[1]; s <= r[n]; s++) print "CLUSTER ADDSLOTS " s}}"#;
        let (table, own) =
            (self.format_cluster_nodes_command(peers.first().unwrap_or(node)), self.format_cluster_nodes_command(node));
        let mut commands = vec![
            // `grep` stops the command if the peer has not noticed the loss yet.
            format!("lost=$({table} | awk '$3 ~ /fail|noaddr/ && NF > 8' | grep .)"),
            format!(
                r#"echo "$lost" | awk '{ADD}' | {} >/dev/null"#,
                self.format_redis_cli_command(node, "", ClientStdin::Piped)
            ),
            format!(r#"[ "$({own} | cut -d ' ' -f 9-)" = "$(echo "$lost" | cut -d ' ' -f 9-)" ]"#),
        ];
        for peer in peers {
            commands.push(format!(
                r#"printf %s "${{lost%% *}}" | {}"#,
                self.format_redis_cli_command(peer, " -x CLUSTER FORGET", ClientStdin::Piped)
            ));
        }
        commands.join(" && ")
    }

    fn format_cluster_nodes_command(&self, node: &ServerEndpoint) -> String {
        self.format_redis_cli_command(node, " CLUSTER NODES", ClientStdin::Unused)
    }

    fn format_redis_cli_command(&self, target: &ServerEndpoint, arguments: &str, stdin: ClientStdin) -> String {
        let Some(console) = &target.console else {
            let is_logged_in = !target.needs_password || matches!(self.password, LocalPasswordSource::Variable);
            let login = if is_logged_in {
                String::new()
            } else {
                format!("REDISCLI_AUTH={} ", self.format_local_password_shell_expansion())
            };
            let insecure = if target.has_expired_certificate { " --insecure" } else { "" };
            return format!(
                "{login}redis-cli -h {} -p {}{}{insecure}{arguments}",
                quote_for_shell(&target.host),
                target.port,
                self.tls_options
            );
        };
        let port = if target.port == 6379 { String::new() } else { format!(" -p {}", target.port) };
        let client = format!("{}{port}{}", console.program, format_shell_quoted_arguments(&console.options));
        let flags = if stdin == ClientStdin::Piped { " -i" } else { "" };
        match &console.password {
            Some(source) if target.needs_password => {
                let script = format!("REDISCLI_AUTH={} {client}{arguments}", format_password_shell_expansion(source));
                self.format_kubectl_exec_command(console, flags, &format!("sh -c {}", quote_for_shell(&script)))
            }
            // The password is sent on standard input, since an argument of `kubectl exec` would reach the API server's
            // log.
            None if target.needs_password => {
                let rest = if stdin == ClientStdin::Piped { " cat;" } else { "" };
                let script = format!("IFS= read -r p; REDISCLI_AUTH=\"$p\" {client}{arguments}");
                let exec =
                    self.format_kubectl_exec_command(console, " -i", &format!("sh -c {}", quote_for_shell(&script)));
                format!("{{ printf '%s\\n' {};{rest} }} | {exec}", self.format_local_password_shell_expansion())
            }
            _ => self.format_kubectl_exec_command(console, flags, &format!("{client}{arguments}")),
        }
    }

    fn format_kubectl_exec_command(&self, console: &ContainerCli, flags: &str, command: &str) -> String {
        format!(
            "{} -c {}{flags} -- {command}",
            self.printer.format_kubectl("exec", &console.pod),
            quote_for_shell(&console.container)
        )
    }

    fn format_command_printing_password(&self, target: &ServerEndpoint) -> String {
        match &target.console {
            Some(console @ ContainerCli { password: Some(source), .. }) => self.format_kubectl_exec_command(
                console,
                "",
                &format!(
                    "sh -c {}",
                    quote_for_shell(&format!("printf %s {}", format_password_shell_expansion(source)))
                ),
            ),
            _ => format!("printf %s {}", self.format_local_password_shell_expansion()),
        }
    }

    fn format_local_password_shell_expansion(&self) -> String {
        match &self.password {
            LocalPasswordSource::File(path) => format!("\"$(head -n 1 {})\"", quote_for_shell(path)),
            LocalPasswordSource::Variable | LocalPasswordSource::Unknown => {
                "\"${REDISCLI_AUTH:?set it to the password}\"".to_owned()
            }
        }
    }
}

fn format_password_shell_expansion(source: &PasswordSource) -> String {
    match source {
        PasswordSource::Variable(name) => format!("\"${name}\""),
        PasswordSource::File(path) => format!("\"$(cat {})\"", quote_for_shell(path)),
    }
}

fn format_shell_quoted_arguments(words: &[String]) -> String {
    words.iter().map(|word| format!(" {}", quote_unless_plain_option(word))).collect()
}

/// Quotes an argument for a shell. `shlex` quotes every `=`, which an option such as `--limits=memory=1Gi` does not need.
fn quote_unless_plain_option(word: &str) -> String {
    let is_plain = word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-=".contains(&byte));
    if is_plain && word.starts_with("--") { word.to_owned() } else { quote_for_shell(word) }
}
