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

use self::inventory::UnrenderedRedisSearch;
use super::helm::chart::LocalChart;
use super::options::RenderOptions;
use super::project::Project;
use super::sources::find::ProjectSources;
use crate::manifests::files::{CHART, parent_folder};
use crate::manifests::unjudged_inputs::UnjudgedInput;

/// The sources that are searched for unrendered Redis servers once rendering is done.
pub(super) struct UnrenderedRedisSurvey {
    charts: Vec<LocalChart>,
    /// The helmfile and Terraform files that are not YAML.
    tool_files: Vec<PathBuf>,
    unread_files: Vec<PathBuf>,
}

impl UnrenderedRedisSurvey {
    pub(super) fn new(sources: &ProjectSources) -> Self {
        Self {
            charts: sources.charts.clone(),
            tool_files: sources.tool_files.clone(),
            unread_files: sources.unread_files.clone(),
        }
    }

    /// Searches for unrendered Redis servers and adds them to `project.unjudged`. Also adds to `project.releases` the
    /// helmfile and Terraform releases that install a chart of the repository.
    pub(super) fn search_and_add_results_to_project(self, project: &mut Project, options: &RenderOptions) {
        let paths = [self.tool_files, std::mem::take(&mut project.plain.other_files)].concat();
        let mut context = UnrenderedRedisSearch::new(project, options, &self.charts, &paths);
        let mut unrelated = BTreeSet::new();
        // The helmfile and Terraform searches run first, because they mark the values files that they use.
        let mut diagnostics = helmfile::report_unrendered_helmfile_releases(&mut context, &mut unrelated);
        let helmfile_count = diagnostics.len();
        diagnostics.extend(terraform::report_redis_in_terraform(&mut context));
        let tool_count = diagnostics.len();
        let (mut unpaired, mut turned_off, mut entries) = (Vec::new(), Vec::new(), BTreeMap::new());
        if !options.is_rendering_disabled {
            turned_off = turned_off::report_charts_with_redis_off_by_default(&context);
            diagnostics.extend(lone_values::report_unused_redis_values_files(&context, &mut unpaired, &mut entries));
        }
        let others = other_files::report_redis_in_scripts_and_templates(&context, &self.unread_files, &diagnostics);
        let UnrenderedRedisSearch { local_chart_releases: readers, tool_values, .. } = context;
        project.tool_values = tool_values.0;
        project.unpaired = unpaired;
        project.releases.all.extend(readers);
        for (index, note) in diagnostics.into_iter().enumerate() {
            let file = note.file.as_deref();
            let is_reached = if index < helmfile_count {
                let changed = options.changed.as_ref().zip(file);
                changed.is_none_or(|(changed, file)| {
                    changed.affects_deploy_tool_file_ignoring(Path::new(file), &unrelated)
                })
            } else if index < tool_count {
                options.may_changes_affect_deploy_tool_file(file)
            } else {
                file.is_none_or(|file| is_file_or_chart_changed(options, Path::new(file)))
            };
            let entry = file.and_then(|file| entries.remove(file));
            project
                .unjudged
                .add(UnjudgedInput { entry, ..UnjudgedInput::for_redis_in_unsupported_format(note) }, is_reached);
        }
        for input in turned_off {
            let is_reached =
                input.diagnostic.file.as_deref().is_none_or(|file| is_file_or_chart_changed(options, Path::new(file)));
            project.unjudged.add(input, is_reached);
        }
        for note in others {
            let is_reached = options.may_changes_affect_deploy_tool_file(note.file.as_deref());
            project.unjudged.add(UnjudgedInput::for_redis_in_unsupported_format(note), is_reached);
        }
        project.unjudged.exclude_redis_clients_from_reports();
    }
}

/// Returns true if `file` has changed. For a `Chart.yaml`, any change in the chart's folder counts.
fn is_file_or_chart_changed(options: &RenderOptions, file: &Path) -> bool {
    match (&options.changed, std::fs::canonicalize(parent_folder(file))) {
        (Some(changed), Ok(folder)) if file.ends_with(CHART) => {
            changed.has_non_documentation_change_in_folders(&[folder])
        }
        _ => options.is_path_changed_or_changes_unknown(file),
    }
}
