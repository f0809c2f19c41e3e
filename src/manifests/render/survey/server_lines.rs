//! Finds the lines that define a Redis server on Kubernetes, in a text of any language. This heuristic only decides
//! which files are reported as not judged, and never a finding.

use regex::Regex;

use crate::manifests::render::sources::signs::is_redis_server_name;

/// The words that mark an image or chart name as a Redis client or tool, and not a server.
const CLIENT_WORDS: [&str; 8] = ["backup", "benchmark", "cli", "client", "dump", "metrics", "tools", "ui"];
/// The number of lines, starting at a container's image, that are searched for the container's command.
const COMMAND_SEARCH_LINES: usize = 8;

/// The kind of construct with which a text defines a Redis server.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerDefinitionKind {
    /// The text defines a Kubernetes workload, or the custom resource of an operator.
    Object,
    /// A Helm release in a configuration file or a program.
    Release,
    /// A `helm` or `kubectl` command line.
    Command,
}

pub(super) struct RedisDefinitionLine {
    /// The 1-based number of the line that defines the Redis server.
    pub(super) number: usize,
    pub(super) form: ServerDefinitionKind,
    /// The line joined with its continuation lines, in lower case.
    pub(super) text: String,
}

/// The regular expressions that find Redis servers in lower-case text. In `programs`, `charts` and `commands`, the
/// first capture group is the name of the image or chart.
pub(super) struct RedisDefinitionPatterns {
    workload: Regex,
    programs: Vec<Regex>,
    start: Regex,
    resource: Regex,
    charts: Vec<Regex>,
    commands: Vec<Regex>,
    client: Regex,
}

impl RedisDefinitionPatterns {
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

    /// Lists the lines that define a Redis server as a workload, a Helm release or a command. If
    /// `language_implies_kubernetes` is true, as for Jsonnet, the text need not mention Kubernetes or Helm.
    pub(super) fn find_redis_workloads_releases_and_commands(
        &self,
        text: &str,
        language_implies_kubernetes: bool,
    ) -> Vec<RedisDefinitionLine> {
        let lines: Vec<&str> = text.lines().map(trim_or_blank_if_comment_or_echo).collect();
        let has_api = ["apiversion", "kubernetes", "k8s"].iter().any(|word| text.contains(word));
        let has_workload =
            language_implies_kubernetes || (has_api && lines.iter().any(|line| self.workload.is_match(line)));
        let has_helm = language_implies_kubernetes || text.contains("helm");
        let mut servers = Vec::new();
        let mut index = 0;
        while let Some(rest) = lines.get(index..).filter(|rest| !rest.is_empty()) {
            let length = 1 + rest.iter().take_while(|line| line.ends_with('\\')).count();
            let text = rest.get(..length).unwrap_or(rest).join(" ");
            let number = index + 1;
            index += length;
            let form = if captures_redis_server_name(&self.commands, &text) {
                ServerDefinitionKind::Command
            } else if has_helm && captures_redis_server_name(&self.charts, &text) {
                ServerDefinitionKind::Release
            } else if (has_api && self.resource.is_match(&text))
                || (has_workload && self.is_server_image_or_command(&text, rest))
            {
                ServerDefinitionKind::Object
            } else {
                continue;
            };
            servers.push(RedisDefinitionLine { number, form, text });
        }
        servers
    }

    /// Returns true if `line` has the image or command of a Redis server. `following_lines` begins with `line` itself.
    fn is_server_image_or_command(&self, line: &str, following_lines: &[&str]) -> bool {
        if !captures_redis_server_name(&self.programs, line) {
            return self.start.is_match(line);
        }
        let container = following_lines.get(..COMMAND_SEARCH_LINES).unwrap_or(following_lines).join(" ");
        !self.client.is_match(container.split("probe").next().unwrap_or_default())
    }
}

fn trim_or_blank_if_comment_or_echo(line: &str) -> &str {
    let line = line.trim();
    let is_comment =
        ["# ", "##", "//", "/*", "* ", "-- ", "{#", "echo ", "@echo "].iter().any(|mark| line.starts_with(mark));
    // A CUE definition also begins with `#`, and is not a comment.
    if is_comment || (line.starts_with('#') && !line.ends_with('{')) { "" } else { line }
}

fn captures_redis_server_name(patterns: &[Regex], line: &str) -> bool {
    for captures in patterns.iter().flat_map(|pattern| pattern.captures_iter(line)) {
        let name = captures.get(1).map_or("", |name| name.as_str());
        let mut words = name.split(|letter: char| !letter.is_ascii_alphabetic());
        if is_redis_server_name(name) && !words.any(|word| CLIENT_WORDS.contains(&word)) {
            return true;
        }
    }
    false
}
