//! Rulesets, which are the numbered versions of Plimsoll's behaviour that a user opts into.
//!
//! A rule declares the ruleset that introduced it, and so does a finding that is newer than its rule. Whatever else
//! can newly deny, patch or fail a run has a gate here: a function that takes the ruleset which the user has configured,
//! and returns true if the behaviour is on. Wording needs no gate.

use std::fmt;
use std::str::FromStr;

const LATEST: &str = "latest";

/// A function that returns true if the configured ruleset (`None` if the user set none) turns a behaviour on.
pub(crate) type RulesetGate = fn(Option<Ruleset>) -> bool;

/// A version of Plimsoll's rules and behaviour that a user opts into, as a major and a minor number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ruleset(pub(crate) (u16, u16));

impl Ruleset {
    /// The ruleset of the first release, which applies to a policy that sets no ruleset.
    pub(crate) const FIRST: Self = Self((0, 1));
    pub(crate) const V0_2: Self = Self((0, 2));
    pub(crate) const V0_3: Self = Self((0, 3));
    pub(crate) const V0_4: Self = Self((0, 4));
    /// Ruleset 0.6 follows 0.4, because version 0.5 introduced no ruleset.
    pub(crate) const V0_6: Self = Self((0, 6));
    pub(crate) const V0_7: Self = Self((0, 7));
    pub(crate) const V0_8: Self = Self((0, 8));
    pub(crate) const V0_9: Self = Self((0, 9));
    /// There is no 0.10, because YAML reads that number as 0.1 unless it is quoted.
    pub(crate) const V0_11: Self = Self((0, 11));
    /// The newest ruleset. No behaviour may depend on this constant, or a new release would change what an older
    /// ruleset does.
    pub(crate) const CURRENT: Self = Self((0, 12));
    /// The ruleset with which Plimsoll's Helm chart installs the webhook by default.
    pub(crate) const HELM_CHART_DEFAULT: Self = Self::V0_2;
    /// The ruleset under which `check --before` judges a change, as if the user had configured it.
    pub(crate) const FOR_CHECK_BEFORE: Self = Self::V0_4;
    /// The newest ruleset whose findings affect the exit code even if the user has not opted into it.
    pub(crate) const NEWEST_COUNTED_BY_DEFAULT: Self = Self::V0_2;

    /// The rulesets that a user must opt into before their rules deny or patch, oldest first.
    pub(crate) const AFTER_FIRST: [Self; 8] =
        [Self::V0_2, Self::V0_3, Self::V0_4, Self::V0_6, Self::V0_7, Self::V0_8, Self::V0_9, Self::V0_11];

    /// Parses the `since` field of an entry in the built-in data on images, such as a known vulnerability. An invalid
    /// value counts as the newest ruleset, so that the entry causes no unexpected denial.
    pub(crate) fn parse_or_default_to_current(since: &str) -> Self {
        since.parse().unwrap_or(Self::CURRENT)
    }

    /// Parses a ruleset number or `latest`. The webhook's settings use [`FromStr`] instead, which accepts only numbers.
    pub(crate) fn parse_number_or_latest(text: &str) -> Result<Self, RulesetParseError> {
        if text == LATEST { Ok(Self::CURRENT) } else { text.parse() }
    }

    /// Returns the ruleset that applies under a pin, or under none.
    pub(crate) fn in_force(pin: Option<Self>) -> Self {
        pin.map_or(Self::CURRENT, |pin| pin.clamp(Self::V0_11, Self::CURRENT))
    }

    /// Returns a warning if this version of Plimsoll has no such ruleset. This is not an error, because another version
    /// may have written the number.
    pub(crate) fn format_warning_if_unknown(self) -> Option<String> {
        let (in_force, newest) = (Self::in_force(Some(self)), Self::CURRENT);
        if self > in_force {
            return Some(format!("ruleset {self} is newer than this version of Plimsoll, and acts as {newest}"));
        }
        (self < in_force).then(|| format!("ruleset {self} acts as {in_force}; write {newest}, or remove the setting"))
    }

    /// Returns the oldest ruleset for which `gate` returns true.
    pub(crate) fn oldest_that_enables(gate: RulesetGate) -> Self {
        Self::AFTER_FIRST.into_iter().find(|ruleset| gate(Some(*ruleset))).unwrap_or(Self::CURRENT)
    }
}

/// Returns true if `check` and `audit` fail when they find a Redis that they could not judge.
pub(crate) fn should_fail_on_unjudged_redis(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a finding is enforced even when it depends on a configuration file behind a symbolic link.
pub(crate) fn should_enforce_findings_behind_symlinks(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the paths of an `[[ignore]]` entry in `plimsoll.toml` also match the file that a finding points at,
/// such as a Kustomize base.
pub(crate) fn should_match_ignore_paths_against_finding_file(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `check` and `audit` print findings in the brief form unless the user asks for details.
pub(crate) fn should_print_brief_findings(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the webhook's warnings summarise its changes, their costs and the minor findings, and mention each
/// cause only once.
pub(crate) fn should_shorten_webhook_messages(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if two findings have low severity: a CPU limit on a small server, and a memory request that an
/// autoscaler sets.
pub(crate) fn should_rate_minor_cpu_and_memory_findings_low(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the finding on a server without a metrics exporter has low severity.
pub(crate) fn should_rate_missing_exporter_low(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `fix --suggested` only prints the YAML for a metrics exporter, and does not write it.
pub(crate) fn should_print_exporter_fix_without_applying(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a Helm chart is rendered even though values that the deployment pipeline would pass are missing.
pub(crate) fn should_render_charts_with_missing_values(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `check` and `fix` skip the files and charts of a repository that are not deployed.
pub(crate) fn should_skip_undeployed_manifests(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `--fail-on deny` counts every finding that the policy denies, including findings that show only in
/// files and not at admission.
pub(crate) fn should_fail_on_denials_found_only_in_files(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `--fail-on` counts the webhook's warnings about Services other than a workload's governing Service.
pub(crate) fn should_fail_on_non_governing_service_findings(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if unknown facts of a Dragonfly server affect the exit code.
pub(crate) fn should_fail_on_unknown_facts_of_non_redis_servers(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a policy that sets no profile, ruleset or `writeTo` inherits them from the installation.
pub(crate) fn should_policies_inherit_install_defaults(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the commands `try`, `audit` and `adopt` use the ruleset and the profile from `plimsoll.toml`.
pub(crate) fn should_use_settings_file_in_try_audit_and_adopt(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a server's purpose is inferred, and older rules and their fixes take the purpose into account.
pub(crate) fn should_infer_and_respect_server_purpose(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if, under `derive: resilient`, a user's maxmemory is compared with the resilient derivation's own
/// threshold, not only with the allowed ratio of the memory limit.
pub(crate) fn should_check_maxmemory_against_resilient_threshold(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a user's maxmemory is never denied while it is within the allowed ratio of the memory limit, even
/// above the threshold of `derive: resilient`.
pub(crate) fn should_admit_maxmemory_within_limit_ratio(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the output buffers of Pub/Sub clients are limited only when the maxmemory derivation or the policy's
/// `rules` require it.
pub(crate) fn should_limit_pubsub_buffers_only_if_configured(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `save ""` is neither applied nor advised for a server that explicitly sets `noeviction`.
pub(crate) fn should_keep_snapshots_under_noeviction(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the webhook denies a ConfigMap with a directive that makes a server exit or outgrow its memory
/// limit.
pub(crate) fn should_deny_config_maps_that_crash_servers(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `audit` and `adopt` default to the settings of the installed webhook, which has this ruleset.
pub(crate) fn should_cli_default_to_webhook_settings(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the webhook denies a new server that it can't give a maxmemory, because the server's ConfigMap is
/// missing or because its volume might already contain data.
pub(crate) fn should_deny_new_server_if_maxmemory_cannot_be_set(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the webhook denies every edit of a ConfigMap after which a server would start without a maxmemory,
/// or fail to start.
pub(crate) fn should_deny_all_harmful_config_map_edits(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the mark records the denied findings of each rollout, so that a problem which a ConfigMap adds later
/// does not pass as an existing one.
pub(crate) fn should_record_denied_findings_in_mark(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if each answer of the webhook can be read by itself: it names Plimsoll, puts the worst first, and shows
/// the lines to write. A denial then comes without warnings.
pub(crate) fn should_use_self_contained_answers(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a cache gets `save ""` under every profile, and is never denied because it could lose its data.
pub(crate) fn should_exempt_caches_from_data_loss_denials(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a finding is enforced even when it depends on a file in a projected volume that also has a Secret.
pub(crate) fn should_read_projected_volumes_with_secrets(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if probes must allow time for loading an append-only file, however small the data set is.
pub(crate) fn should_probes_wait_for_aof_load(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the webhook keeps an operator from copying Plimsoll's annotations from a custom resource into its
/// Pod templates.
pub(crate) fn should_keep_annotations_out_of_operator_pods(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the mark records the memory limits with which a custom resource was created, for operators that
/// increment the resource's `generation` themselves.
pub(crate) fn should_record_initial_memory_limits(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `check --before` fails for a change that restarts a Redis Cluster whose nodes lose their
/// `nodes.conf`.
pub(crate) fn should_report_restart_that_loses_nodes_conf(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `fix - --suggested` withholds the same restart-causing changes on standard input as in files. This
/// needs a ruleset, because Helm pipes a release through the command at every upgrade, so newly withholding a change
/// would itself restart the server.
pub(crate) fn should_withhold_restarting_fixes_on_stdin(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `check --before` fails when a change adds a first memory limit that is small or below the old memory
/// request.
pub(crate) fn should_report_low_first_memory_limit(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the finding on a maxmemory that a profile allows, but does not advise, has low severity.
pub(crate) fn should_rate_allowed_maxmemory_finding_low(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if Plimsoll renders the releases of a helmfile that uses no templating.
pub(crate) fn should_render_helmfiles(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `fix --suggested` writes a missing readinessProbe of Dragonfly.
pub(crate) fn should_write_dragonfly_readiness_probe(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `adopt` also bounds a server without a memory limit, and the webhook gives the adopted values to
/// replacement Pods and to the next rollout. All commands then size a first limit alike.
pub(crate) fn should_bound_adopted_servers(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `fix --workload … --memory …` also raises a lower memory limit.
pub(crate) fn should_fix_resize_named_workloads(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a server that is created over a volume with data gets a maxmemory, and a claim that is merely bound
/// waives no denial.
pub(crate) fn should_bound_servers_over_old_volumes(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a first memory limit is at least the default memory, also for a server with a smaller request.
pub(crate) fn should_use_default_memory_as_floor(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if an applied ConfigMap may have a line that only a newer image accepts.
pub(crate) fn should_admit_config_map_for_newer_image(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a Pod that an autoscaler has resized gets back the limit that Plimsoll's values cost it, and a
/// maxmemory within the allowed ratio.
pub(crate) fn should_protect_autoscaled_pods(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the webhook reads other workloads, to leave their rollouts room in a quota and to compare a replica
/// with its master.
pub(crate) fn should_consider_other_workloads(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if plain `fix` holds back a restart that shares a data folder or may leave no master, and leaves a single
/// Pod its Service. On standard input, `--suggested` then holds back all that it does in files.
pub(crate) fn should_fix_hold_back_harmful_restarts(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if an advised claim also holds the snapshots that a chart turns on with it.
pub(crate) fn should_size_claim_for_chart_snapshots(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a values file is reported as not judged because its keys are those of the repository's Redis chart.
pub(crate) fn should_report_values_that_fit_a_redis_chart(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a limit below the data is also denied in a rollback, and for a server whose maxmemory was adopted.
pub(crate) fn should_deny_rollback_below_data(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if Terraform's `kubernetes_manifest` gets no new fix, and is refused if it needs one.
pub(crate) fn should_leave_terraform_unpatched(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a new server gets no maxmemory that its backlog or its empty databases would mostly fill.
pub(crate) fn should_demand_room_beside_reserved_memory(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a startup probe that gives up during a load is reported in place of the liveness probe, and fixed.
pub(crate) fn should_judge_startup_probe_first(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a server with an unread file is denied for its missing limit, however that file is mounted.
pub(crate) fn should_demand_limit_beside_unread_mount(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if a Valkey whose flags variable comes from another object gets new directives in `args`.
pub(crate) fn should_write_args_before_later_flags(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if an update is denied after which Plimsoll's maxmemory has no place.
pub(crate) fn should_deny_update_without_place_for_maxmemory(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the Pods of an operator's resource decide whether a limit below the data is denied.
pub(crate) fn should_deny_resource_below_data_while_ready(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `adopt` bounds an operator's servers, and the webhook gives their Pods a start value.
pub(crate) fn should_bound_operators_servers(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the share of the limit that an operator's resource asks for becomes its maxmemory.
pub(crate) fn should_write_share_of_resource(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if an object without a namespace gets that of the Argo CD Application which deploys it.
pub(crate) fn should_take_namespace_of_application(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if the mark's record may deny a lower limit although the old ConfigMap is gone.
pub(crate) fn should_deny_by_record_alone(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `--live-secrets` sends `$REDISCLI_AUTH` only to a workload that the user names.
pub(crate) fn should_keep_variable_password_to_named_workload(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// Returns true if `fix --workload` writes nothing when the name fits several servers.
pub(crate) fn should_fix_refuse_ambiguous_workload(ruleset: Option<Ruleset>) -> bool {
    Ruleset::in_force(ruleset) >= Ruleset::V0_11
}

/// The error for a string that is not a ruleset number.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RulesetParseError {
    #[error("write a number, such as {}, or `latest`", Ruleset::CURRENT)]
    Unknown,
}

impl FromStr for Ruleset {
    type Err = RulesetParseError;

    fn from_str(text: &str) -> Result<Self, RulesetParseError> {
        if text == LATEST || text.is_empty() {
            return Ok(Self::CURRENT);
        }
        let (major, minor) = text.split_once('.').ok_or(RulesetParseError::Unknown)?;
        parse_version_component(major).zip(parse_version_component(minor)).map(Self).ok_or(RulesetParseError::Unknown)
    }
}

fn parse_version_component(text: &str) -> Option<u16> {
    text.parse().ok().filter(|_| text.len() <= 4 && text.bytes().all(|byte| byte.is_ascii_digit()))
}

impl fmt::Display for Ruleset {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.0.0, self.0.1)
    }
}

impl serde::Serialize for Ruleset {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
