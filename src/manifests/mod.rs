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
mod purposes;
mod read;
mod read_bounded;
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

pub(crate) use self::base_checkout::{BaseCheckout, name_from_here};
pub(crate) use self::boundary::{Boundary, find_link_out, find_repository};
pub(crate) use self::chart_entry::{ChartEntry, quote_toml};
pub(crate) use self::document::Document;
pub(crate) use self::excludes::Excludes;
pub(crate) use self::files::folder_of;
pub(crate) use self::labels::{find_missing_labels, namespace_labels, with_name_label};
pub(crate) use self::locate::locate_places;
pub(crate) use self::misplaced::find_misplaced;
pub(crate) use self::parallel::{count_parallel_work, map_in_batches, map_in_parallel};
pub(crate) use self::purposes::is_declared_in;
pub(crate) use self::read::{Manifests, STDIN};
pub(crate) use self::read_bounded::{read_file, read_head, read_stdin, set_max_file_size};
pub(crate) use self::render::{
    Address, DeployedIgnores, Downloads, Drafts, Form, Hop, Overlay, Overlays, PatchList, Piece, Pieces, is_deployer,
    is_in_kustomization, read_project,
};
pub(crate) use self::render::{
    Capabilities, ChartStore, ChartValues, Project, RenderOptions, Sources, answer_as_helm,
    find_manifests_overlays_and_charts, list_sources, normalize,
};
pub(crate) use self::render::{
    ChangedFiles, Gap, ReachedWorkloads, Settlement, UnpairedValues, find_deployed, name_undeployed, read_both,
};
pub(crate) use self::render::{ChartFolder, HelmRelease, HelmReleases, ReleaseEdits, ValuesKind, ValuesSource};
pub(crate) use self::render::{InstalledRelease, Owner, Owners};
pub(crate) use self::repository::complete_policies;
pub(crate) use self::resource::has_resource;
pub(crate) use self::set::{DocumentId, ManifestSet};
pub(crate) use self::subchart::list_subcharts;
pub(crate) use self::test_data::is_test_data;
pub(crate) use self::unjudged::name_unjudged;
pub(crate) use self::unjudged_inputs::{MessageLevel, UnjudgedInput};
pub(crate) use self::unseen::Unseen;
pub(crate) use self::workload::{
    ManifestWorkload, find_labels_to_give, judge_workloads, locate_in_manifests, locate_values_in_manifests,
};
pub(crate) use self::wrong_types::find_wrong_types;

#[cfg(test)]
mod tests;
