//! Reads files, folders and standard input into sets of Kubernetes objects, and renders Kustomize overlays and Helm
//! charts (`render/`). The objects of a cluster form the same kind of set.
//!
//! Bad input is not an internal error: input that can't be read becomes a diagnostic, and the rest is still processed.
//! A file is parsed one YAML document at a time, so that a broken document does not affect the others. Neither texts
//! nor spans are kept in memory: [`locate_places`] rereads the files that have findings.

mod assumption;
mod base_checkout;
mod batches;
mod boundary;
mod chart_entry;
mod clients;
mod definitions;
mod document;
mod excludes;
mod files;
mod judge;
mod keep;
mod labels;
mod large_lists;
mod lists;
mod locate;
mod misplaced;
mod name_index;
mod namespaces;
mod nearest;
mod parallel;
mod parse;
mod purposes;
mod read;
mod read_bounded;
mod read_result;
mod relevance;
mod remotes;
mod render;
mod repository;
mod resource;
mod set;
mod signs;
mod slips;
mod subchart;
mod test_data;
mod typos;
mod unjudged;
mod unjudged_inputs;
mod unseen;
mod workload;
mod wrong_types;

pub(crate) use self::base_checkout::{BaseCheckout, make_relative_if_under_working_dir};
pub(crate) use self::boundary::{PathBoundary, find_repository_root, find_symlink_leaving_repository};
pub(crate) use self::chart_entry::{SettingsChartEntry, quote_toml_string};
pub(crate) use self::document::ManifestDocument;
pub(crate) use self::excludes::Excludes;
pub(crate) use self::files::parent_folder;
pub(crate) use self::judge::judge_workloads;
pub(crate) use self::labels::{
    add_namespace_name_label, read_namespace_name_and_labels, report_policies_needing_unknown_namespace_labels,
};
pub(crate) use self::locate::locate_places;
pub(crate) use self::misplaced::report_misplaced_cpu_and_memory_fields;
pub(crate) use self::parallel::{
    ProgressItem, map_in_parallel, map_in_parallel_batches, read_finished_and_queued_progress_counters,
};
pub(crate) use self::purposes::declaration_matches_any_workload;
pub(crate) use self::read::STDIN;
pub(crate) use self::read_bounded::{
    read_file_unless_too_large, read_start_of_file, read_stdin_unless_too_large, set_max_file_size,
};
pub(crate) use self::read_result::Manifests;
pub(crate) use self::relevance::summarize_unrelated_notes;
pub(crate) use self::remotes::RemoteNames;
pub(crate) use self::render::{
    AffectedWorkloads, ChangedFiles, SuggestedSetting, UncheckedRedisInput, UnpairedValues, describe_skipped_folders,
    find_sources_skipping_undeployed_folders, read_new_and_old_project,
};
pub(crate) use self::render::{
    Capabilities, ChartStore, Project, ProjectSources, RenderOptions, UserChartValues, find_all_as_plain_files,
    find_manifests_overlays_and_charts, normalize_path_lexically, run_as_helm_wrapper_if_requested,
};
pub(crate) use self::render::{ChartFolder, HelmRelease, HelmReleases, ReleaseEdits, ValuesKind, ValuesSource};
pub(crate) use self::render::{
    DeployerIgnoreAnnotations, DocumentKeyPath, DownloadSettings, EditedFileContents, FragmentKind, KustomizeOverlay,
    OverlayFragment, OverlayFragments, PatchInsertionPoint, ProjectOverlays, YamlAddress,
    is_flux_kustomization_or_application, is_used_by_kustomization_in_ancestor_folder, read_project,
};
pub(crate) use self::render::{DeployingObject, DeployingObjects, InstalledRelease};
pub(crate) use self::repository::add_namespaces_purposes_and_clients_to_policies;
pub(crate) use self::resource::is_owning_resource_in_inventory;
pub(crate) use self::set::{DocumentId, ManifestSet};
pub(crate) use self::signs::find_reason_not_to_trust_text;
pub(crate) use self::subchart::list_subcharts_in_template_path;
pub(crate) use self::test_data::is_test_data_folder;
pub(crate) use self::unjudged::describe_unjudged_objects;
pub(crate) use self::unjudged_inputs::{MessageLevel, UnjudgedInput};
pub(crate) use self::unseen::UnseenClusterObjects;
pub(crate) use self::workload::{
    ManifestWorkload, locate_places_in_manifests, locate_single_line_values_in_plain_files,
    report_namespace_labels_missing_for_workloads, with_shared_models,
};
pub(crate) use self::wrong_types::report_non_strings_in_string_fields;

#[cfg(test)]
mod tests;
