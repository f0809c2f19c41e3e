//! `plimsoll exception create`: a `RedisPolicyException` as YAML, to be read, committed or piped into kubectl.

use std::io::Write as _;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::failure::CliError;
use super::output::{print_yaml_document, stderr};
use crate::kubernetes::Kind;
use crate::policy::{EXCEPTION_DAYS, MAX_EXCEPTION_DAYS, Policies};

/// Let the findings of some rules on one workload through, for a time.
#[derive(Debug, Args)]
pub(crate) struct ExceptionCommand {
    #[command(subcommand)]
    what: ExceptionSubcommand,
}

#[derive(Debug, Subcommand)]
enum ExceptionSubcommand {
    /// Print a RedisPolicyException, to be read, committed or piped into kubectl.
    ///
    /// It counts only in the namespace of the webhook's --exceptions-in, and in those that the workload's policy names
    /// (`spec.exceptions.namespaces`).
    Create(CreateExceptionArgs),
}

#[derive(Debug, Args)]
struct CreateExceptionArgs {
    /// The workload: `sts/NAME`, `deploy/NAME`, `ds/NAME`, `pod/NAME`, `redisfailover/NAME`, or with --api-version any KIND/NAME.
    #[arg(value_name = "KIND/NAME")]
    workload: String,
    /// The workload's namespace.
    #[arg(short, long, value_name = "NAMESPACE", default_value = "default")]
    namespace: String,
    /// The group and version of another kind.
    #[arg(long, value_name = "GROUP/VERSION")]
    api_version: Option<String>,
    /// The id of a rule to let through; may be repeated.
    #[arg(long = "rule", value_name = "ID", required = true)]
    rules: Vec<String>,
    /// For how long: `4h`, `14d` or `2w`. Days and weeks end at the following midnight UTC. A policy honours 90 days
    /// unless it says otherwise (`spec.exceptions.maxDays`).
    #[arg(long = "for", value_name = "TIME", value_parser = parse_lifetime, allow_hyphen_values = true)]
    lifetime: ExceptionLifetime,
    /// Why it is made, for those who read it later.
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// The namespace of the exception; without it the one that kubectl applies it to.
    #[arg(long = "in", value_name = "NAMESPACE")]
    home: Option<String>,
    /// The name of the exception; made from the workload and its end where unset.
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
}

/// The value of `--for`: the time until the exception expires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ExceptionLifetime {
    Hours(u16),
    Days(u16),
}

impl ExceptionCommand {
    /// Prints the `RedisPolicyException` as YAML, and any warning to standard error.
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        match self.what {
            ExceptionSubcommand::Create(create) => {
                print_yaml_document(&create.build_exception(Timestamp::now())?)?;
                if let Some(warning) = create.format_lifetime_warning() {
                    let _ = writeln!(stderr(), "plimsoll: warning: {warning}");
                }
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

impl CreateExceptionArgs {
    /// Builds the `RedisPolicyException`. Fails if the webhook would reject that object.
    fn build_exception(&self, now: Timestamp) -> Result<Value, CliError> {
        let (api_version, kind, workload) = self.parse_workload_reference()?;
        let expires = self.lifetime.format_expiry(now).map_err(|error| CliError::Usage(error.to_string()))?;
        let until = expires.replace(':', "").to_lowercase();
        let name = self.name.clone().unwrap_or_else(|| format!("{}-{workload}-until-{until}", self.namespace));
        let mut metadata = json!({"name": name});
        if let Some(home) = &self.home {
            metadata["namespace"] = json!(home);
        }
        let mut object = json!({
            "apiVersion": "plimsoll.dev/v1alpha1",
            "kind": "RedisPolicyException",
            "metadata": metadata,
            "spec": {
                "workload": {"apiVersion": api_version, "kind": kind, "namespace": self.namespace, "name": workload},
                "rules": self.rules,
                "reason": self.reason,
                "expires": expires,
            },
        });
        let exception = object.clone();
        object["metadata"]["namespace"] = json!(self.home.as_deref().unwrap_or("default"));
        let policies = Policies::profile("baseline").map_err(|error| CliError::Run(error.to_string()))?;
        let diagnostics: Vec<String> = policies.review(&object).diagnostics.iter().map(ToString::to_string).collect();
        if diagnostics.is_empty() { Ok(exception) } else { Err(CliError::Usage(diagnostics.join("\n"))) }
    }

    /// Returns a warning if `--for` is longer than the time for which a policy honours an exception by default.
    fn format_lifetime_warning(&self) -> Option<String> {
        let message = format!(
            "it may end sooner: a policy honours an exception for {EXCEPTION_DAYS} days from its creation, unless its \
             spec.exceptions.maxDays says otherwise ({MAX_EXCEPTION_DAYS} at most)"
        );
        (self.lifetime.duration() > ExceptionLifetime::Days(EXCEPTION_DAYS).duration()).then_some(message)
    }

    /// Returns the API version, the kind and the name of the workload.
    fn parse_workload_reference(&self) -> Result<(&str, &str, &str), CliError> {
        let Some((kind, name)) = self.workload.split_once('/').filter(|(_, name)| !name.is_empty()) else {
            let message = format!("`{}` does not name a workload; write it as sts/NAME", self.workload);
            return Err(CliError::Usage(message));
        };
        let known_kind =
            Kind::find_workload_kind_by_name_preferring_group(kind, self.api_version.as_deref().unwrap_or_default());
        match (&self.api_version, known_kind) {
            (Some(api_version), Some(known_kind)) if known_kind.is_of(api_version) => {
                Ok((api_version, known_kind.name, name))
            }
            (Some(api_version), _) => Ok((api_version, kind, name)),
            (None, Some(known_kind)) => Ok((known_kind.api_version, known_kind.name, name)),
            (None, None) => Err(CliError::Usage(format!(
                "the kind `{kind}` takes --api-version GROUP/VERSION; without it, write sts/NAME, deploy/NAME, ds/NAME or \
                 pod/NAME"
            ))),
        }
    }
}

impl ExceptionLifetime {
    fn duration(self) -> SignedDuration {
        match self {
            Self::Hours(hours) => SignedDuration::from_hours(i64::from(hours)),
            Self::Days(days) => SignedDuration::from_hours(24 * i64::from(days)),
        }
    }

    /// Returns the value of `expires`: the exact end for a lifetime in hours, or the date after the last day for a
    /// lifetime in days.
    fn format_expiry(self, now: Timestamp) -> Result<String, jiff::Error> {
        let end = now.checked_add(self.duration())?;
        match self {
            Self::Hours(_) => Ok(format!("{end:.0}")),
            Self::Days(_) => Ok(Offset::UTC.to_datetime(end).date().tomorrow()?.to_string()),
        }
    }
}

/// An invalid value of `--for`.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum LifetimeError {
    #[error("write it as 4h, 14d or 2w")]
    Syntax,
    #[error("an exception holds for an hour at least; write it as 4h, 14d or 2w")]
    TooShort,
    #[error("that is too long: no policy honours an exception for more than {MAX_EXCEPTION_DAYS} days")]
    TooLong,
}

fn parse_lifetime(text: &str) -> Result<ExceptionLifetime, LifetimeError> {
    let unit = text.chars().last().ok_or(LifetimeError::Syntax)?;
    let number = text.strip_suffix(['h', 'd', 'w']).ok_or(LifetimeError::Syntax)?;
    let digits = number.strip_prefix('-').unwrap_or(number);
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(LifetimeError::Syntax);
    }
    if number.starts_with('-') || digits.bytes().all(|byte| byte == b'0') {
        return Err(LifetimeError::TooShort);
    }
    let count: u16 = number.parse().map_err(|_| LifetimeError::TooLong)?;
    match unit {
        'h' => Ok(ExceptionLifetime::Hours(count)),
        'd' => Ok(ExceptionLifetime::Days(count)),
        _ => count.checked_mul(7).map(ExceptionLifetime::Days).ok_or(LifetimeError::TooLong),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;

    #[derive(Debug, clap::Parser)]
    struct Alone {
        #[command(flatten)]
        create: CreateExceptionArgs,
    }

    fn create(arguments: &str) -> Result<Value, String> {
        let now = Timestamp::from_second(1_802_734_200).map_err(|error| error.to_string())?; // 2027-02-15T23:30:00Z
        let parsed = Alone::try_parse_from(std::iter::once("create").chain(arguments.split(' ')));
        parsed.map_err(|error| error.to_string())?.create.build_exception(now).map_err(|failure| failure.to_string())
    }

    #[test]
    fn builds_a_valid_exception() {
        let written =
            create("sts/ledger -n shop --rule maxmemory-missing --for 2w --reason migration --in platform").unwrap();
        insta::assert_snapshot!(serde_saphyr::to_string(&written).unwrap(), @r#"
        apiVersion: plimsoll.dev/v1alpha1
        kind: RedisPolicyException
        metadata:
          name: shop-ledger-until-2027-03-02
          namespace: platform
        spec:
          workload:
            apiVersion: apps/v1
            kind: StatefulSet
            namespace: shop
            name: ledger
          rules:
          - maxmemory-missing
          reason: migration
          expires: "2027-03-02"
        "#);
    }

    #[test]
    fn does_not_round_a_lifetime_in_hours_to_midnight() {
        let written = create("sts/ledger --rule maxmemory-missing --for 4h --reason outage").unwrap();
        assert_eq!(written["spec"]["expires"], "2027-02-16T03:30:00Z");
    }

    #[test]
    fn rejects_invalid_rules_workloads_and_lifetimes() {
        let wrong = |arguments: &str| create(arguments).unwrap_err();
        let rest = "--for 14d --reason x";
        assert!(wrong(&format!("sts/x --rule maxmemory-mising {rest}")).contains("did you mean `maxmemory-missing`?"));
        assert!(wrong(&format!("Garnet/x --rule maxmemory-missing {rest}")).contains("--api-version"));
        assert!(wrong(&format!("x --rule maxmemory-missing {rest}")).contains("sts/NAME"));
        assert!(wrong("sts/x --rule maxmemory-missing --for 0d --reason x").contains("an hour at least"));
        assert!(wrong("sts/x --rule maxmemory-missing --for ü --reason x").contains("14d or 2w"));
        assert!(wrong(&format!("sts/x {rest}")).contains("--rule"));
        let other = create(&format!("RedisFailover/x --rule maxmemory-missing {rest}"));
        assert_eq!(other.unwrap()["spec"]["workload"]["kind"], "RedisFailover");
    }

    #[test]
    fn resolves_the_kind_and_rejects_invalid_names() {
        let rest = "--rule maxmemory-missing --for 14d --reason x";
        let workload = |text: &str| create(&format!("{text} {rest}")).map(|object| object["spec"]["workload"].clone());
        assert_eq!(workload("sts/x --api-version apps/v1").unwrap()["kind"], "StatefulSet");
        let pod = workload("pod/x").unwrap();
        assert_eq!((&pod["kind"], &pod["apiVersion"]), (&json!("Pod"), &json!("v1")));
        assert!(workload("sts/x --api-version v1").unwrap_err().contains("write apps/v1"));
        assert!(workload("sts/redis-*").unwrap_err().contains("`redis-*` is not a valid name of a StatefulSet"));
        assert!(workload("sts/x -n Shop").unwrap_err().contains("`Shop` is not a valid name of a namespace"));
        assert!(workload("cronjob/x").unwrap_err().contains("write sts/NAME, deploy/NAME, ds/NAME or pod/NAME"));
        assert!(create(&format!("sts/x {rest} --name My_Name")).unwrap_err().contains("metadata.name: `My_Name`"));
        assert!(
            create("sts/x --rule custom/payments/* --for 14d --reason x").unwrap_err().contains("custom/POLICY/NAME")
        );
    }

    #[test]
    fn explains_why_a_lifetime_is_invalid() {
        assert_eq!(
            parse_lifetime("-3d").unwrap_err().to_string(),
            "an exception holds for an hour at least; write it as 4h, 14d or 2w"
        );
        assert_eq!(
            parse_lifetime("99999999d").unwrap_err().to_string(),
            "that is too long: no policy honours an exception for more than 3650 days"
        );
        assert_eq!(parse_lifetime("99999w").unwrap_err(), parse_lifetime("99999999d").unwrap_err());
        for wrong in ["", "d", "14", "d14", "1.5d", "--1d", "14m", "14 d"] {
            assert_eq!(parse_lifetime(wrong).unwrap_err().to_string(), "write it as 4h, 14d or 2w", "{wrong}");
        }
        let parsed = Alone::try_parse_from(["create", "sts/x", "--for", "-3d", "--rule", "a", "--reason", "x"]);
        assert!(parsed.unwrap_err().to_string().contains("an hour at least"));
    }

    #[test]
    fn warns_of_a_lifetime_above_the_default_maximum() {
        let warning = |time: &str| {
            let arguments = ["create", "sts/x", "--for", time, "--rule", "maxmemory-missing", "--reason", "x"];
            Alone::try_parse_from(arguments).unwrap().create.format_lifetime_warning()
        };
        assert_eq!(warning("90d"), None);
        assert!(warning("4000d").unwrap().contains("for 90 days from its creation"));
    }
}
