//! `plimsoll size`: computes the memory, storage and CPU that Redis needs for a data set.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, ValueEnum};

use super::args::cluster_settings::ClusterSettingsArgs;
use super::args::diagnostics::print_note;
use super::args::running::AccessArgs;
use super::args::settings::{SETTINGS_FILE_NAME, Settings};
use super::args::text_file;
use super::failure::CliError;
use super::output::{print_bytes, print_yaml_document};
use crate::engine::set_ignore_annotation;
use crate::kubernetes::is_dns_label;
use crate::policy::{MemorySize, PROFILE_NAMES};
use crate::purpose::Purpose;
use crate::rules::maxmemory::first_limit::FirstLimit;
use crate::rules::{FIRST_BOUND_RULE, IGNORE, advise_annotation};
use crate::sizing::{
    self, CommentedDocument, Load, LoadInput, PersistenceKind, RecommendedSizes, SizingProfile, TopologyKind,
};

const EVICTION_POLICIES: [&str; 8] = [
    "noeviction",
    "allkeys-lru",
    "allkeys-lfu",
    "allkeys-random",
    "volatile-lru",
    "volatile-lfu",
    "volatile-random",
    "volatile-ttl",
];

#[derive(Debug, Args)]
pub(crate) struct SizeCommand {
    #[command(flatten)]
    settings: ClusterSettingsArgs,

    /// The memory that the data set takes in Redis, over all shards, such as 4Gi or 500mb.
    #[arg(long, visible_alias = "data-set", value_name = "SIZE", value_parser = sizing::parse_data_size)]
    data: Option<u64>,
    /// The use of the server: cache, queue or store. It chooses the persistence and the eviction policy.
    #[arg(long, value_name = "PURPOSE")]
    purpose: Option<Purpose>,
    /// The profile that the sizes are for [default: that of plimsoll.toml, else bounded].
    #[arg(long, value_name = "NAME", value_enum)]
    profile: Option<SizingProfile>,
    /// Room for growth on top of that, in percent [default: 25].
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u16).range(0..=1000))]
    growth: Option<u16>,
    /// Writes a second at the busiest time, over all shards [default: 200 for each master].
    #[arg(long, visible_alias = "writes-per-second", value_name = "RATE")]
    writes: Option<u32>,
    /// All commands a second, for the CPU request [default: the writes].
    #[arg(long, value_name = "RATE")]
    commands: Option<u32>,
    /// The time that a snapshot takes [default: twice as long as maxmemory at 100 MB/s].
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..))]
    snapshot_seconds: Option<u32>,
    /// How the data set is written to disk [default: aof; for a cache none, or rdb with replication or Sentinel under bounded,
    /// production and resilient].
    #[arg(long, value_name = "KIND", value_enum)]
    persistence: Option<PersistenceKind>,
    /// How the servers belong together [default: standalone].
    #[arg(long, value_name = "KIND", value_enum)]
    topology: Option<TopologyKind>,
    /// The masters of a cluster [default: 3].
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(..=1000))]
    shards: Option<u16>,
    /// The replicas of each master [default: 1; with Sentinel 2].
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(..=100))]
    replicas: Option<u16>,
    /// The eviction policy [default: noeviction; for a cache, or with neither purpose nor persistence, allkeys-lru].
    #[arg(long, value_name = "POLICY", value_parser = EVICTION_POLICIES)]
    maxmemory_policy: Option<String>,
    /// How the sizes are printed [default: text; with --chart values].
    #[arg(short, long, value_name = "FORMAT", value_enum)]
    output: Option<Output>,
    /// The Helm chart whose values are printed, such as bitnami-redis or redis-ha; a wrong name lists all.
    #[arg(long, value_name = "NAME", required_if_eq("output", "values"))]
    chart: Option<String>,
    /// The name of the StatefulSet in a manifest.
    #[arg(long, value_name = "NAME", default_value = "redis")]
    name: String,
    /// Measure the server whose `redis-cli info` is in this file; `-` for standard input. Options win over it.
    #[arg(long, value_name = "FILE", conflicts_with = "live_address", help_heading = "Running servers")]
    info: Option<PathBuf>,
    /// Measure the server at this address, with commands that change nothing. Options win over it.
    #[arg(long, value_name = "HOST:PORT", help_heading = "Running servers")]
    live_address: Option<String>,
    #[command(flatten)]
    access: AccessArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Output {
    /// For people, with the sum.
    Text,
    /// For programs.
    Json,
    /// A fragment of a StatefulSet.
    Manifest,
    /// A whole manifest of one server, with its Service, probes and budget.
    Deploy,
    /// Values of the chart in --chart.
    Values,
}

impl SizeCommand {
    pub(crate) fn run(&self) -> Result<ExitCode, CliError> {
        if self.chart.is_some() && self.output.is_some_and(|output| output != Output::Values) {
            return Err(CliError::Usage("--chart prints values; leave out --output".to_owned()));
        }
        if !is_dns_label(&self.name) {
            return Err(CliError::Usage("--name: write lower-case letters, digits and dashes".to_owned()));
        }
        let settings = self.settings.read_settings_file_if_applicable();
        let profile = self.choose_profile(settings.as_ref())?.unwrap_or_default();
        let given = self.collect_sizing_options(profile);
        let load = Load::validate_and_fill_defaults(given.fill_unset_fields_from_measured(self.measure_server_load()?))
            .map_err(|error| CliError::Usage(error.to_string()))?;
        let sizes = RecommendedSizes::for_load(load, find_floors(profile, settings.as_ref()));
        match (&self.chart, self.output) {
            (Some(chart), _) => {
                print_document_with_comments(
                    &sizing::build_chart_values(&sizes, &chart.replace('/', "-"), &self.name)
                        .map_err(|error| CliError::Usage(error.to_string()))?,
                )?;
            }
            (None, Some(Output::Manifest)) => {
                let mut fragment = sizing::build_stateful_set_fragment(&sizes, &self.name);
                if self.sizes_running_queue_or_store() {
                    set_ignore_annotation(&mut fragment.body, FIRST_BOUND_RULE);
                    let remark = format!("{IGNORE} lets a first limit pass `check --before`.");
                    fragment.comments.push(remark);
                }
                print_document_with_comments(&fragment)?;
            }
            (None, Some(Output::Deploy)) => {
                let advice =
                    "-o deploy makes one server; for this topology name a chart, as in `--chart cloudpirates-redis`";
                let documents = sizing::build_all_manifests_if_standalone(&sizes, &self.name)
                    .ok_or(CliError::Usage(advice.to_owned()))?;
                documents.iter().try_for_each(print_document_with_comments)?;
            }
            (None, Some(Output::Json)) => {
                print_bytes(format!("{:#}\n", sizing::format_sizes_as_json(&sizes)).as_bytes())?;
            }
            (None, _) => print_bytes(sizing::format_sizes_as_text(&sizes).as_bytes())?,
        }
        if self.sizes_running_queue_or_store() && !matches!(self.output, Some(Output::Manifest | Output::Json)) {
            let advice = advise_annotation(FIRST_BOUND_RULE);
            print_note(format!("if this is its first limit, `check --before` fails until you {advice}"));
        }
        Ok(ExitCode::SUCCESS)
    }

    fn sizes_running_queue_or_store(&self) -> bool {
        let is_measured = self.info.is_some() || self.live_address.is_some();
        is_measured && self.purpose.is_some_and(|purpose| purpose != Purpose::Cache)
    }

    fn choose_profile(&self, settings: Option<&Settings>) -> Result<Option<SizingProfile>, CliError> {
        if self.profile.is_some() {
            return Ok(self.profile);
        }
        let Some(settings) = settings else { return Ok(None) };
        let Some((name, path)) = settings.file.profile.as_ref().zip(settings.display_path_of_settings_file()) else {
            return Ok(None);
        };
        print_note(format!("using profile {name} ({path})"));
        match SizingProfile::from_str(name, false) {
            Ok(profile) => Ok(Some(profile)),
            Err(_) => Err(CliError::Usage(format!(
                "{SETTINGS_FILE_NAME}: unknown profile; write one of {}",
                PROFILE_NAMES.join(", ")
            ))),
        }
    }

    fn collect_sizing_options(&self, profile: SizingProfile) -> LoadInput {
        LoadInput {
            data_bytes: self.data,
            purpose: self.purpose,
            profile,
            growth_percent: self.growth,
            writes_per_second: self.writes,
            commands_per_second: self.commands,
            snapshot_seconds: self.snapshot_seconds,
            persistence: self.persistence,
            topology: self.topology,
            shards: self.shards,
            replicas: self.replicas,
            eviction_policy: self.maxmemory_policy.clone(),
            notes: Vec::new(),
        }
    }

    /// Returns the load measured from `--info` or `--live-address`; an empty load if neither option is given.
    fn measure_server_load(&self) -> Result<LoadInput, CliError> {
        let (source, answers) = match (&self.info, &self.live_address) {
            (Some(path), _) => {
                let (name, text) = text_file::read_text_file(path, "the output of `redis-cli info`")?;
                sizing::reject_info_output_of_several_servers(&text)
                    .map_err(|error| CliError::Usage(format!("{name}: {error}")))?;
                (name, sizing::parse_info_output(&text))
            }
            (None, Some(address)) => (address.clone(), self.access.query_single_server(address, &["save"])?),
            (None, None) => return Ok(LoadInput::default()),
        };
        sizing::estimate_load_from_info(&answers, self.shards)
            .map_err(|error| CliError::Usage(format!("{source}: {error}")))
    }
}

/// Returns the floors of a first limit, which apply with a plimsoll.toml or under a profile with a default memory.
fn find_floors(profile: SizingProfile, settings: Option<&Settings>) -> Option<FirstLimit> {
    let of_profile = profile.reserves_for_full_fork_and_limits_buffers().then_some(MemorySize::DEFAULT);
    let named = settings.and_then(|settings| settings.file.default_memory);
    let default_memory = named.map_or(of_profile, |named| named.0).map(MemorySize::bytes);
    (settings.is_some() || default_memory.is_some()).then_some(FirstLimit { default_memory, ..FirstLimit::default() })
}

fn print_document_with_comments(document: &CommentedDocument) -> Result<(), CliError> {
    for comment in &document.comments {
        print_bytes(format!("# {comment}\n").as_bytes())?;
    }
    print_yaml_document(&document.body)
}
