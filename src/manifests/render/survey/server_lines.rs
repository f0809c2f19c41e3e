//! Finds the line that defines a Redis on Kubernetes, in a text of any language. Like a sign, it only decides what is named.

use regex::Regex;

use crate::manifests::render::sources::signs::is_server;

/// Words in the names of images and charts that only work with a server.
const CLIENT_WORDS: [&str; 8] = ["backup", "benchmark", "cli", "client", "dump", "metrics", "tools", "ui"];
/// The number of lines from an image on in which its container's command is expected.
const COMMAND_LINES: usize = 8;

/// The way in which a text defines a server.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// As a workload, or a resource of an operator.
    Object,
    /// As a release in a configuration or program.
    Release,
    /// By a command of Helm or kubectl.
    Command,
}

pub(super) struct ServerLine {
    /// From 1.
    pub(super) number: usize,
    pub(super) form: Form,
    /// With its continuation lines, in lower case.
    pub(super) text: String,
}

/// Patterns over text in lower case. The first group of one, if it has any, holds the name of a program.
pub(super) struct Patterns {
    workload: Regex,
    programs: Vec<Regex>,
    start: Regex,
    resource: Regex,
    charts: Vec<Regex>,
    commands: Vec<Regex>,
    client: Regex,
}

impl Patterns {
    pub(super) fn new() -> Result<Self, regex::Error> {
        let compile = |patterns: &[&str]| patterns.iter().map(|pattern| Regex::new(pattern)).collect::<Result<_, _>>();
        Ok(Self {
            workload: Regex::new(concat!(
                r#"kind["']? *[:=] *["']?(deployment|statefulset|daemonset|replicaset|replicationcontroller|rollout|pod\b)"#,
                r"|(deployment|statefulset|daemonset)(\.new *\(|\(|::| *& *\{| *\{)|containers_?\+? *[:=]",
            ))?,
            programs: compile(&[
                r#"(?:image|repository)["']? *(?:\+?:+|=|\() *([^,;#]+)"#,
                r#"["']([a-z0-9./_-]+):(?:v?[0-9]{1,2}[."'-]|latest|alpine|%s)"#,
                r"container(?:\.new)?\(([^)]+)",
            ])?,
            start: Regex::new(r#"(redis|valkey|keydb)-server["' ,]+(-|/|\])|container_?port["']? *[:=] *6379"#)?,
            resource: Regex::new(
                r#"kind["']? *[:=] *["']?(redis|valkey|dragonfly)(cluster|replication|failover|sentinel|enterprisecluster)?\b"#,
            )?,
            charts: compile(&[
                r#"chart(?:_ref|_?name)?["']? *[:=] *["']?([a-z][a-z0-9./:_-]+)"#,
                r"helm\.template\([^,]+,([^,]+)",
            ])?,
            commands: compile(&[
                r#"helm +(?:install|upgrade)(?: .*)? ["']?((?:oci://[^ ]+|[a-z0-9-]+)/(?:redis|valkey|keydb|dragonfly)[a-z-]*)(?:["' ]|$)"#,
                r"kubectl .*create +deploy.*--image[= ]([^ ]+)",
            ])?,
            client: Regex::new(r"-cli\W+[hu]\b|-cli\W+cluster")?,
        })
    }

    /// Lists the lines that define a server. `is_for_kubernetes` says that the language shows it, and the text need not.
    pub(super) fn find(&self, text: &str, is_for_kubernetes: bool) -> Vec<ServerLine> {
        let lines: Vec<&str> = text.lines().map(without_comment).collect();
        let has_api = ["apiversion", "kubernetes", "k8s"].iter().any(|word| text.contains(word));
        let has_workload = is_for_kubernetes || (has_api && lines.iter().any(|line| self.workload.is_match(line)));
        let has_helm = is_for_kubernetes || text.contains("helm");
        let mut servers = Vec::new();
        let mut index = 0;
        while let Some(rest) = lines.get(index..).filter(|rest| !rest.is_empty()) {
            let length = 1 + rest.iter().take_while(|line| line.ends_with('\\')).count();
            let text = rest.get(..length).unwrap_or(rest).join(" ");
            let number = index + 1;
            index += length;
            let form = if names_server(&self.commands, &text) {
                Form::Command
            } else if has_helm && names_server(&self.charts, &text) {
                Form::Release
            } else if (has_api && self.resource.is_match(&text)) || (has_workload && self.starts_server(&text, rest)) {
                Form::Object
            } else {
                continue;
            };
            servers.push(ServerLine { number, form, text });
        }
        servers
    }

    /// Returns true for the image or command of a server. `rest` holds the lines from this one on.
    fn starts_server(&self, line: &str, rest: &[&str]) -> bool {
        if !names_server(&self.programs, line) {
            return self.start.is_match(line);
        }
        let container = rest.get(..COMMAND_LINES).unwrap_or(rest).join(" ");
        !self.client.is_match(container.split("probe").next().unwrap_or_default())
    }
}

fn without_comment(line: &str) -> &str {
    let line = line.trim();
    let is_comment =
        ["# ", "##", "//", "/*", "* ", "-- ", "{#", "echo ", "@echo "].iter().any(|mark| line.starts_with(mark));
    // A definition of CUE begins with `#` too.
    if is_comment || (line.starts_with('#') && !line.ends_with('{')) { "" } else { line }
}

fn names_server(patterns: &[Regex], line: &str) -> bool {
    for captures in patterns.iter().flat_map(|pattern| pattern.captures_iter(line)) {
        let name = captures.get(1).map_or("", |name| name.as_str());
        let mut words = name.split(|letter: char| !letter.is_ascii_alphabetic());
        if is_server(name) && !words.any(|word| CLIENT_WORDS.contains(&word)) {
            return true;
        }
    }
    false
}
