//! Formats the actions that recover a server as one shell command line. The line contains no password: the shell
//! expands passwords when the line runs.

use super::commands::{Commands, OwnPassword};
use crate::diagnosis::{Action, Console, PasswordSource, Target};
use crate::kubernetes::quote_for_shell;

/// The use of a `redis-cli` command's standard input.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Input {
    Unused,
    Piped,
}

impl Commands {
    pub(super) fn write(&self, actions: &[Action]) -> String {
        let mut commands: Vec<String> = Vec::new();
        for command in actions.iter().map(|action| self.action(action)) {
            if !commands.contains(&command) {
                commands.push(command);
            }
        }
        commands.join(" && ")
    }

    fn action(&self, action: &Action) -> String {
        match action {
            Action::Send { to, words } => self.client(to, &quote_all(words), Input::Unused),
            Action::SendPassword { to, words, of } => {
                let send = self.client(to, &format!(" -x{}", quote_all(words)), Input::Piped);
                format!("{} | {send}", self.print_password(of))
            }
            Action::KeepCopy { of } => {
                let directory = of.console.as_ref().and_then(|console| console.directory.as_deref()).unwrap_or(".");
                let start = format!("{directory}/replaced-{}-{}-", of.port, of.host);
                // The file name includes the time, so that a second run can't overwrite the backup.
                self.client(of, &format!(" --rdb {}$(date +%s).rdb", quote_for_shell(&start)), Input::Unused)
            }
            Action::ReturnSlots { node, peers } => self.return_slots(node, peers),
            Action::WaitWhile { on, line } => {
                format!("while {} | grep -q '^{line}'; do sleep 1; done", self.client(on, " INFO", Input::Unused))
            }
            Action::FailOver { sentinel, name } => {
                let send =
                    self.client(sentinel, &format!(" SENTINEL FAILOVER {}", quote_for_shell(name)), Input::Unused);
                format!("for try in 1 2 3 4 5; do {send} | grep NOGOODSLAVE || break; sleep 3; done")
            }
            Action::AssignSlots { node } => {
                let host = if node.console.is_some() { "127.0.0.1" } else { node.host.as_str() };
                let arguments = format!(" --cluster fix {}", quote_for_shell(&format!("{host}:{}", node.port)));
                format!("yes yes | {}", self.client(node, &arguments, Input::Piped))
            }
            Action::Kubectl { verb, object, arguments } => {
                format!("{}{}", self.kubectl(verb, object), quote_all(arguments))
            }
            Action::Debug { pod, image, fields, script, peer } => {
                let debug = format!(
                    "echo {} | {} --image {} --profile baseline --custom /dev/stdin --attach -- sh -c {}",
                    quote_for_shell(&fields.to_string()),
                    self.kubectl("debug", pod),
                    quote_for_shell(image),
                    quote_for_shell(script)
                );
                match peer {
                    Some(peer) => format!("nodes=$({}) && {debug} sh \"$nodes\"", self.list_nodes(peer)),
                    None => debug,
                }
            }
        }
    }

    /// Returns a command that gives `node` the slots of the failed master, and then makes `peers` forget that master.
    /// The peers forget it only if `node` has exactly its slots, since joining the cluster would otherwise drop keys.
    fn return_slots(&self, node: &Target, peers: &[Target]) -> String {
        const ADD: &str = r#"{for (i = 9; i <= NF; i++) {n = split($i, r, "-"); for (s = r[1]; s <= r[n]; s++) print "CLUSTER ADDSLOTS " s}}"#;
        let (table, own) = (self.list_nodes(peers.first().unwrap_or(node)), self.list_nodes(node));
        let mut commands = vec![
            format!("lost=$({table} | awk '$3 ~ /fail|noaddr/ && NF > 8')"),
            format!(r#"echo "$lost" | awk '{ADD}' | {} >/dev/null"#, self.client(node, "", Input::Piped)),
            format!(r#"[ "$({own} | cut -d ' ' -f 9-)" = "$(echo "$lost" | cut -d ' ' -f 9-)" ]"#),
        ];
        for peer in peers {
            commands.push(format!(
                r#"printf %s "${{lost%% *}}" | {}"#,
                self.client(peer, " -x CLUSTER FORGET", Input::Piped)
            ));
        }
        commands.join(" && ")
    }

    fn list_nodes(&self, node: &Target) -> String {
        self.client(node, " CLUSTER NODES", Input::Unused)
    }

    fn client(&self, target: &Target, arguments: &str, stdin: Input) -> String {
        let Some(console) = &target.console else {
            let is_logged_in = !target.needs_password || matches!(self.password, OwnPassword::Variable);
            let login = if is_logged_in { String::new() } else { format!("REDISCLI_AUTH={} ", self.own_password()) };
            let insecure = if target.has_expired_certificate { " --insecure" } else { "" };
            return format!(
                "{login}redis-cli -h {} -p {}{}{insecure}{arguments}",
                quote_for_shell(&target.host),
                target.port,
                self.tls
            );
        };
        let port = if target.port == 6379 { String::new() } else { format!(" -p {}", target.port) };
        let client = format!("{}{port}{}", console.program, quote_all(&console.options));
        let flags = if stdin == Input::Piped { " -i" } else { "" };
        match &console.password {
            Some(source) if target.needs_password => {
                let script = format!("REDISCLI_AUTH={} {client}{arguments}", expand(source));
                self.exec(console, flags, &format!("sh -c {}", quote_for_shell(&script)))
            }
            // The password is sent on standard input, since an argument of `kubectl exec` would reach the API server's
            // log.
            None if target.needs_password => {
                let rest = if stdin == Input::Piped { " cat;" } else { "" };
                let script = format!("IFS= read -r p; REDISCLI_AUTH=\"$p\" {client}{arguments}");
                let exec = self.exec(console, " -i", &format!("sh -c {}", quote_for_shell(&script)));
                format!("{{ printf '%s\\n' {};{rest} }} | {exec}", self.own_password())
            }
            _ => self.exec(console, flags, &format!("{client}{arguments}")),
        }
    }

    fn exec(&self, console: &Console, flags: &str, command: &str) -> String {
        format!("{} -c {}{flags} -- {command}", self.kubectl("exec", &console.pod), quote_for_shell(&console.container))
    }

    fn print_password(&self, target: &Target) -> String {
        match &target.console {
            Some(console @ Console { password: Some(source), .. }) => {
                self.exec(console, "", &format!("sh -c {}", quote_for_shell(&format!("printf %s {}", expand(source)))))
            }
            _ => format!("printf %s {}", self.own_password()),
        }
    }

    fn own_password(&self) -> String {
        match &self.password {
            OwnPassword::File(path) => format!("\"$(head -n 1 {})\"", quote_for_shell(path)),
            OwnPassword::Variable | OwnPassword::Unknown => "\"${REDISCLI_AUTH:?set it to the password}\"".to_owned(),
        }
    }
}

fn expand(source: &PasswordSource) -> String {
    match source {
        PasswordSource::Variable(name) => format!("\"${name}\""),
        PasswordSource::File(path) => format!("\"$(cat {})\"", quote_for_shell(path)),
    }
}

fn quote_all(words: &[String]) -> String {
    words.iter().map(|word| format!(" {}", quote_for_shell(word))).collect()
}
