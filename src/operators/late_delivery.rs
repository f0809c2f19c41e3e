//! Describes an operator that sends its live fields only to running servers, so that a server starts without them.

use crate::workload::{is_known_server_or_sentinel_image, split_repository_and_tag};

/// The ways in which the servers of such an operator can get a directive at their start.
#[derive(Debug)]
pub(crate) struct LateDelivery {
    /// `None` if the server's Pod takes a directive as any other Pod does.
    pub(crate) file: Option<StartFile>,
    /// The JSON pointer to the resource's annotations that the operator copies into the servers' Pod template.
    pub(crate) pod_annotations: &'static str,
    /// The place in the resource that a server reads at its start, for messages.
    pub(crate) place_read_at_start: &'static str,
}

/// A file that the server's configuration includes last, if it exists.
#[derive(Debug)]
pub(crate) struct StartFile {
    /// The environment variable that names the file.
    pub(crate) variable: &'static str,
    pub(crate) default_path: &'static str,
    /// The init container that writes the configuration, if the Pod has it.
    pub(crate) init_container: &'static str,
    /// The environment variable from which that container writes a maxmemory before it includes the file.
    pub(crate) maxmemory_variable: &'static str,
    /// The environment variable that makes that container expand `${NAME}` in the file, but not in those it includes.
    pub(crate) expansion_variable: &'static str,
    /// A part of the name of the operator's own images, whose entrypoint writes the configuration.
    pub(crate) image: &'static str,
    /// The operator's feature gate that adds the init container.
    pub(crate) gate: &'static str,
    /// The cost of a maxmemory in the live field if the Pods can't get this file.
    pub(crate) cost_without: &'static str,
    /// The same cost if the image reads no file at all.
    pub(crate) cost_without_reader: &'static str,
}

impl StartFile {
    /// Returns true for the operator's image, and for what may be a mirror of it. A tag that begins with a digit is taken
    /// for a copy of a public image, since the operator's versions begin with `v`.
    pub(crate) fn may_be_read_by_image(&self, image: &str) -> bool {
        let (_, tag) = split_repository_and_tag(image);
        let has_public_tag = tag.is_some_and(|tag| tag.starts_with(|letter: char| letter.is_ascii_digit()));
        image.contains(self.image) || !(has_public_tag || is_known_server_or_sentinel_image(image))
    }
}
