//! Describes an operator that sends its live fields only to running servers, so that a server starts without them.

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
    /// A part of the name of each image whose entrypoint writes the configuration.
    pub(crate) image: &'static str,
    /// The cost of a maxmemory in the live field if the Pods can't get this file.
    pub(crate) cost_without: &'static str,
}
