//! Reports Redis servers that are in no rendering: in helmfile and Terraform releases, in charts that disable Redis by
//! default, in unused values files, and in other text files. Each message includes a command with which the server
//! would be judged.

mod command;
mod hcl;
mod helmfile;
mod inventory;
mod lone_values;
mod other_files;
mod server_lines;
mod terraform;
mod turned_off;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use self::inventory::Inventory;
use super::helm::chart::Chart;
use super::options::RenderOptions;
use super::project::Project;
use super::sources::find::Sources;
use crate::manifests::files::{CHART, folder_of};
use crate::manifests::unjudged_inputs::UnjudgedInput;
use crate::rules::Ruleset;

/// The sources that are searched for unrendered Redis servers once rendering is done.
pub(super) struct Survey {
    charts: Vec<Chart>,
    /// The helmfile and Terraform files.
    tool_files: Vec<PathBuf>,
    unread_files: Vec<PathBuf>,
}

impl Survey {
    pub(super) fn new(sources: &Sources) -> Self {
        Self {
            charts: sources.charts.clone(),
            tool_files: sources.tool_files.clone(),
            unread_files: sources.unread_files.clone(),
        }
    }

    /// Searches for unrendered Redis servers and adds them to `project.unjudged`. Also adds to `project.releases` the
    /// helmfile and Terraform releases that install a chart of the repository.
    pub(super) fn add_to(self, project: &mut Project, options: &RenderOptions) {
        let paths = [self.tool_files, std::mem::take(&mut project.plain.other_files)].concat();
        let mut context = Inventory::new(project, options, &self.charts, &paths);
        let mut unrelated = BTreeSet::new();
        // The helmfile and Terraform searches run first, because they mark the values files that they use.
        let mut diagnostics = helmfile::name_releases(&mut context, &mut unrelated);
        let helmfile_count = diagnostics.len();
        diagnostics.extend(terraform::name_releases(&mut context));
        let tool_count = diagnostics.len();
        let (mut unpaired, mut turned_off, mut entries) = (Vec::new(), Vec::new(), BTreeMap::new());
        if !options.is_off {
            turned_off = turned_off::name_charts(&context);
            diagnostics.extend(lone_values::name_files(&context, &mut unpaired, &mut entries));
        }
        let others = other_files::name_files(&context, &self.unread_files, &diagnostics);
        let Inventory { local_chart_releases: readers, tool_values, .. } = context;
        project.tool_values = tool_values.0;
        project.unpaired = unpaired;
        project.releases.all.extend(readers);
        for (index, note) in diagnostics.into_iter().enumerate() {
            let file = note.file.as_deref();
            let is_reached = if index < helmfile_count {
                let changed = options.changed.as_ref().zip(file);
                changed.is_none_or(|(changed, file)| changed.reach_tool_without(Path::new(file), &unrelated))
            } else if index < tool_count {
                options.reaches_tool(file)
            } else {
                file.is_none_or(|file| is_changed(options, Path::new(file)))
            };
            let entry = file.and_then(|file| entries.remove(file));
            project
                .unjudged
                .add(UnjudgedInput { entry, ..UnjudgedInput::unsupported(note, Ruleset::V0_3) }, is_reached);
        }
        for input in turned_off {
            let is_reached = input.diagnostic.file.as_deref().is_none_or(|file| is_changed(options, Path::new(file)));
            project.unjudged.add(input, is_reached);
        }
        for note in others {
            let is_reached = options.reaches_tool(note.file.as_deref());
            project.unjudged.add(UnjudgedInput::unsupported(note, Ruleset::V0_4), is_reached);
        }
        if options.follows_deployments() {
            project.unjudged.skip_clients();
        }
    }
}

/// Returns true if `file` has changed. For a `Chart.yaml`, any change in the chart's folder counts.
fn is_changed(options: &RenderOptions, file: &Path) -> bool {
    match (&options.changed, std::fs::canonicalize(folder_of(file))) {
        (Some(changed), Ok(folder)) if file.ends_with(CHART) => changed.reach_folders(&[folder]),
        _ => options.is_changed(file),
    }
}
