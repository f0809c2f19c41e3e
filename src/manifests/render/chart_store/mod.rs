//! Finds the Helm charts that a repository refers to but does not contain: in local folders, in archives, or by
//! download.

pub(super) mod archive;
pub(super) mod archive_limits;
pub(super) mod download;
pub(super) mod remote_chart;
pub(super) mod store;
pub(super) mod version;
