//! Finds the Helm releases and Kubernetes workloads in Terraform files that may run Redis.

use std::sync::Arc;

use serde_json::{Value, json};

use super::command::{PIPE, describe, quote};
use super::hcl::{Block, read_blocks, read_literal};
use super::inventory::{Inventory, ToolRelease, parse_values};
use crate::manifests::files::has_ending;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::trace::layer::Layer;
use crate::yaml::{Diagnostic, Location, Position, Span};

/// The maximum number of Terraform variables and locals that are followed to resolve one expression.
const MAX_STEPS: usize = 4;
/// The extensions of values files and their templates.
const VALUES: [&str; 6] = ["yaml", "yml", "tpl", "tftpl", "tmpl", "template"];
/// The resource types of Terraform's Kubernetes provider that run Pods, each with its kind for `kubectl get`.
const WORKLOADS: [(&str, &str); 2] =
    [("kubernetes_deployment", "deployment"), ("kubernetes_stateful_set", "statefulset")];

/// A Terraform module: the top-level blocks of one folder, each with its file.
struct Module<'a> {
    blocks: Vec<(&'a Named, Block)>,
}

pub(super) fn name_releases(context: &mut Inventory) -> Vec<Diagnostic> {
    let (mut diagnostics, mut used) = (Vec::new(), Vec::new());
    let mut readers = Vec::new();
    let mut files: Vec<&Named> = context.files.iter().filter(|file| has_ending(&file.name, &["tf", "tofu"])).collect();
    files.sort_by(|first, second| first.name.parent().cmp(&second.name.parent()));
    for module_files in files.chunk_by(|first, second| first.name.parent() == second.name.parent()) {
        let mut module = Module { blocks: Vec::new() };
        for file in module_files {
            module.blocks.extend(read_blocks(&file.read().unwrap_or_default()).into_iter().map(|block| (*file, block)));
        }
        for (file, block) in &module.blocks {
            let start = Position { line: block.line, ..Position::START };
            let location = Location { file: file.label(), span: Span::at(start) };
            let (command, release) = match module.read_release(context, file, block) {
                Some(release) => (module.write_command(context, block, &release), Some(release)),
                None => (module.read_workload(block).unwrap_or_default(), None),
            };
            let address = block.labels.join(".").replacen("resource.", "", 1);
            if let Some(release) = &release {
                readers.extend(context.find_reader(release, address.clone(), location.clone()));
            }
            let is_suspect = match &release {
                Some(release) => context.is_suspect(release),
                None => !command.is_empty(),
            };
            if is_suspect {
                used.extend(release.iter().flat_map(|release| &release.files).map(|values| values.real.clone()));
                if let Some(release) = &release {
                    context.tool_values.add(release);
                }
                let message = format!("{address} may run Redis and is not judged: Plimsoll does not run Terraform");
                diagnostics.push(describe(&location, message, &format!("{command} {PIPE}")));
            }
        }
    }
    context.readers.extend(readers);
    context.used.extend(used);
    diagnostics
}

impl Module<'_> {
    /// Reads a `helm_release` resource, or a `module` block with a `chart` input; `None` for any other block.
    fn read_release<'a>(&self, context: &Inventory, file: &'a Named, block: &Block) -> Option<ToolRelease<'a>> {
        let is_release = block.labels.get(1).is_some_and(|kind| kind == "helm_release");
        if !block.labels.first().is_some_and(|word| word == "module" || (word == "resource" && is_release)) {
            return None;
        }
        let attributes = block.outline();
        if (!is_release && attributes.get("chart").is_none()) || attributes["count"] == "0" {
            return None;
        }
        let chart = self.resolve(&attributes["chart"]).or_else(|| self.resolve(&attributes["name"]));
        let chart = chart.or_else(|| block.labels.last().cloned())?;
        let folder = context.folder_of(file)?;
        let paths = block.list_strings().filter(|path| has_ending(path.as_ref(), &VALUES));
        let files = paths.filter_map(|path| folder.join(to_relative(path))).collect();
        let mut inline: Vec<Layer> = block.heredocs.iter().flat_map(|text| parse_values(file, text)).collect();
        let mut values = Vec::new();
        collect_values(&attributes, &mut values);
        inline.extend(values.into_iter().map(|value| Layer::new(Arc::new(value), None)));
        let mut release = ToolRelease { file, chart, files, inline, is_literal: false };
        release.is_literal = is_release && self.list_arguments(context, block, &release).is_some();
        Some(release)
    }

    /// Returns the `kubectl get` command that prints a workload of the Kubernetes provider; `None` unless the workload
    /// has a Redis server image.
    fn read_workload(&self, block: &Block) -> Option<String> {
        let [word, resource, _] = block.labels.as_slice() else { return None };
        let (_, kind) = WORKLOADS.iter().find(|(start, _)| word == "resource" && resource.starts_with(start))?;
        let attributes = block.outline();
        let pod = attributes.pointer("/spec/template/spec")?.as_object()?;
        let mut containers = pod.iter().filter(|(key, _)| key.starts_with("container"));
        containers.find(|(_, container)| {
            let image = self.resolve(&container["image"]).unwrap_or_else(|| container["image"].to_string());
            Sign::of_name(image.rsplit('/').next().unwrap_or_default()) == Sign::Server
        })?;
        Some(format!(
            "kubectl get {kind},service,configmap -n {} -o yaml",
            self.name_namespace(&attributes["metadata"])
        ))
    }

    /// Returns a `helm template` command if the Terraform files give all its arguments; otherwise a `helm get manifest`
    /// command.
    fn write_command(&self, context: &Inventory, block: &Block, release: &ToolRelease) -> String {
        let attributes = block.outline();
        let name = self.resolve(&attributes["name"]).map_or_else(|| "NAME".to_owned(), |name| quote(&name));
        // The inputs of a module have no fixed meaning, so they can't be turned into Helm arguments.
        if block.labels.first().is_some_and(|word| word == "module") {
            let namespace = self.resolve(&attributes["namespace"]);
            let namespace = namespace.map_or_else(|| "NAMESPACE".to_owned(), |name| quote(&name));
            return format!("helm get manifest {name} -n {namespace}");
        }
        let namespace = self.name_namespace(&attributes);
        match self.list_arguments(context, block, release) {
            Some(arguments) if name != "NAME" && namespace != "NAMESPACE" => {
                format!("helm template {name} {} -n {namespace}", arguments.join(" "))
            }
            _ => format!("helm get manifest {name} -n {namespace}"),
        }
    }

    /// Lists the Helm arguments for the chart and its values; `None` if Terraform computes any of them.
    fn list_arguments(&self, context: &Inventory, block: &Block, release: &ToolRelease) -> Option<Vec<String>> {
        let (attributes, text) = (block.outline(), block.lines.join("\n"));
        let is_computed = ["templatefile", "encode(", "<<"].iter().any(|word| text.contains(word))
            || attributes.as_object()?.keys().any(|key| key.starts_with("set") || key.starts_with("dynamic"))
            || text.matches("file(").count() != release.files.len()
            || attributes.get("values").is_some() == release.files.is_empty();
        if is_computed {
            return None;
        }
        let chart = self.resolve(&attributes["chart"])?;
        let repository =
            if attributes["repository"].is_null() { String::new() } else { self.resolve(&attributes["repository"])? };
        // A chart URL may contain a password, which must not be printed.
        if chart.contains(['@', '?']) || repository.contains(['@', '?']) {
            return None;
        }
        let mut arguments = if repository.starts_with("http") {
            vec![quote(&chart), "--repo".to_owned(), quote(&repository)]
        } else if repository.starts_with("oci://") {
            vec![quote(&format!("{}/{chart}", repository.trim_end_matches('/')))]
        } else if chart.contains("://") {
            vec![quote(&chart)]
        } else {
            let folder = context.folder_of(release.file)?.join(std::path::Path::new(&repository).join(&chart))?;
            vec![quote(&folder.label())]
        };
        if !attributes["version"].is_null() {
            arguments.push(format!("--version {}", quote(&self.resolve(&attributes["version"])?)));
        }
        arguments.extend(release.files.iter().map(|file| format!("-f {}", quote(&file.label()))));
        Some(arguments)
    }

    fn name_namespace(&self, fields: &Value) -> String {
        match fields.get("namespace") {
            None => "default".to_owned(),
            Some(expression) => self.resolve(expression).map_or_else(|| "NAMESPACE".to_owned(), |name| quote(&name)),
        }
    }

    /// Resolves an expression to a string by following variable defaults, locals and the names of namespace resources.
    fn resolve(&self, expression: &Value) -> Option<String> {
        let mut expression = expression.as_str()?.to_owned();
        for _ in 0..MAX_STEPS {
            if let Some(text) = read_literal(&to_relative(&expression)) {
                return Some(text.to_owned());
            }
            let words: Vec<&str> = expression.split('.').collect();
            let (labels, pointer) = match words.as_slice() {
                ["var", name] => (vec!["variable", *name], "/default".to_owned()),
                ["local", name] => (vec!["locals"], format!("/{name}")),
                [kind, name, ..] if kind.starts_with("kubernetes_namespace") => {
                    (vec!["resource", *kind, *name], "/metadata/name".to_owned())
                }
                _ => return None,
            };
            let mut blocks = self.blocks.iter().filter(|(_, block)| block.labels == labels);
            let next = blocks.find_map(|(_, block)| Some(block.outline().pointer(&pointer)?.as_str()?.to_owned()))?;
            expression = next;
        }
        None
    }
}

fn to_relative(path: &str) -> String {
    path.replace("${path.module}", ".").replace("${path.root}", ".")
}

/// Collects into `values` the chart values of a release block: the maps passed to `yamlencode`, and each `set` block
/// nested under its dotted name.
fn collect_values(attributes: &Value, values: &mut Vec<Value>) {
    for (key, inner) in attributes.as_object().into_iter().flatten().filter(|(_, inner)| inner.is_object()) {
        match (inner["name"].as_str().and_then(read_literal), inner.get("value")) {
            (Some(path), Some(value)) => {
                values.push(path.rsplit('.').fold(value.clone(), |value, key| json!({key: value})));
            }
            _ if key.starts_with("values") || key.contains("encode(") => values.push(inner.clone()),
            _ => {}
        }
    }
}
