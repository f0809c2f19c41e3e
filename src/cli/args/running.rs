//! The `--live` arguments, which select the running Redis servers to query, and the credentials for them.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use serde_json::Value;

use super::cluster::{ClusterArgs, Timeout, block_on, parse_timeout};
use crate::audit::{LiveQueryResults, LiveQuerySettings, LocalPasswordSource, SuggestedCommandBuilder};
use crate::cli::failure::CliError;
use crate::cli::output::stderr;
use crate::cli::progress;
use crate::command::Printer;
use crate::engine::OwnerRelation;
use crate::kubernetes::{quote_for_shell, to_printable_line};
use crate::live::{
    ConnectionSettings, LastLogin, QueryError, RedisLogin, RedisPassword, ServerAddress, ServerCredentials,
    ServerQuerier, ServerQuery, ServerRoute, ServerSurvey, SurveyResult, TlsClientConfigs, WorkloadQuery,
    is_host_and_port,
};
use crate::manifests::{ManifestWorkload, read_file_unless_too_large};
use crate::workload::{Answers, Workload};

/// The variable that redis-cli reads its password from.
const PASSWORD_VARIABLE: &str = "REDISCLI_AUTH";

/// Which running servers are queried. Only read-only commands are sent.
#[derive(Debug, Args)]
#[command(next_help_heading = "Running servers")]
pub(crate) struct RunningArgs {
    /// Also query the running servers and Sentinels, through port-forwards to their Pods. It changes nothing on them.
    #[arg(long, conflicts_with = "from_dump")]
    live: bool,
    /// Read a server's password from the Secret that its Pod names, and send it to that Pod alone. `$REDISCLI_AUTH` is tried
    /// last, and only if you name one workload.
    #[arg(long, requires = "live", conflicts_with = "watch")]
    live_secrets: bool,
    /// Query the server at this address; may be repeated. `shop/cart=localhost:6379` names its workload.
    #[arg(long, value_name = "HOST:PORT")]
    live_address: Vec<String>,
    /// With --watch, the pause between two rounds of queries, such as 30s or 5m.
    #[arg(long, value_name = "TIME", default_value = "1m", requires = "watch", value_parser = parse_interval)]
    live_interval: Duration,
    #[command(flatten)]
    access: AccessArgs,
}

/// The credentials for running servers.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Running servers")]
#[expect(clippy::struct_field_names, reason = "the fields are the names of the flags")]
pub(crate) struct AccessArgs {
    /// The ACL user of the servers.
    #[arg(long, value_name = "NAME")]
    live_user: Option<String>,
    /// A file with a password that every queried server gets; the default for one named workload or address is `$REDISCLI_AUTH`.
    #[arg(long, value_name = "FILE")]
    live_password_file: Option<PathBuf>,
    /// A YAML file with a user and password for each namespace, workload or address (docs/audit.md). `$REDISCLI_AUTH` is
    /// ignored then.
    #[arg(long, value_name = "FILE")]
    live_credentials: Option<PathBuf>,
    /// The CA of the servers that use TLS. With it, every --live-address is reached over TLS.
    #[arg(long, value_name = "FILE")]
    live_ca: Option<PathBuf>,
    /// The client certificate for servers that require one.
    #[arg(long, value_name = "FILE", requires = "live_ca", requires = "live_key")]
    live_cert: Option<PathBuf>,
    /// The key of the client certificate.
    #[arg(long, value_name = "FILE", requires = "live_cert")]
    live_key: Option<PathBuf>,
    /// How long one server may take for all its answers, such as 5s or 2m.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_timeout)]
    live_timeout: Timeout,
}

impl RunningArgs {
    /// Returns true if only `--live-address` servers without a workload are queried, so that no cluster has to be read.
    pub(crate) fn queries_only_addresses_without_workload(&self) -> bool {
        let mut addresses = self.live_address.iter();
        !self.live && !self.live_address.is_empty() && addresses.all(|address| !address.contains('='))
    }

    /// Returns true if servers are queried through port-forwards.
    pub(crate) fn uses_port_forwards(&self) -> bool {
        self.live
    }

    /// Parses the `--live-address` values. An invalid value is not quoted in the error, because it may contain a
    /// password.
    pub(crate) fn parse_server_addresses(&self) -> Result<Vec<ServerAddress>, CliError> {
        let addresses = self.live_address.iter().map(|text| ServerAddress::parse(text));
        let addresses: Option<Vec<ServerAddress>> = addresses.collect();
        addresses.ok_or_else(|| {
            let hint = "write HOST:PORT, or NAMESPACE/NAME=HOST:PORT for the server of a workload";
            CliError::Usage(format!("--live-address: {hint}; a password goes into a file (--live-password-file)"))
        })
    }

    /// Queries the running servers, and adds their answers to `workloads`. Each address without a workload is returned
    /// as a workload of its own.
    pub(crate) fn query_running_servers(
        &self,
        cluster: Option<&ClusterArgs>,
        workloads: &mut [ManifestWorkload],
        is_workload_named: bool,
    ) -> Result<LiveQueryResults, CliError> {
        if !self.should_query_servers() {
            return Ok(LiveQueryResults::default());
        }
        let addresses = self.parse_server_addresses()?;
        let mut recipients: BTreeSet<String> = addresses.iter().map(name_recipient).collect();
        if self.live {
            // An address with a workload's name belongs to one of the workloads.
            recipients = addresses.iter().filter(|address| address.workload.is_none()).map(name_recipient).collect();
            recipients.extend(workloads.iter().map(|workload| workload.name().to_string()));
        }
        let has_one_recipient = recipients.len() <= 1 && (is_workload_named || !self.live);
        let (mut access, mut credentials) = self.access.load_tls_and_credentials(has_one_recipient)?;
        if self.live_secrets {
            access.last_login = self.access.read_secrets_with(&mut credentials);
        }
        let mut queries: Vec<WorkloadQuery> = workloads.iter().map(build_live_query).collect();
        for address in &addresses {
            address
                .add_to_query_of_named_workload(&mut queries)
                .map_err(|error| CliError::Usage(format!("--live-address: {error}")))?;
        }
        let mut alone = Vec::new();
        for address in addresses.iter().filter(|address| address.workload.is_none()) {
            alone.push(Workload::of_address(&address.address));
            queries.push(WorkloadQuery::for_standalone_address(&address.address));
        }
        let dump = workloads.first().filter(|_| cluster.is_none()).map(ManifestWorkload::manifest_set);
        let saved: Vec<&Value> = dump.into_iter().flat_map(|dump| dump.objects_of_kind("Pod")).collect();
        let SurveyResult { observations, verdicts } = block_on(async {
            let cluster = match cluster.filter(|_| !self.queries_only_addresses_without_workload()) {
                Some(cluster) => Some(cluster.connect().await?.reader),
                None => None,
            };
            let survey = ServerSurvey {
                querier: ServerQuerier { settings: access.clone(), cluster },
                credentials,
                uses_port_forwards: self.live,
            };
            survey
                .query_and_diagnose_servers(&queries, &saved)
                .await
                .map_err(|error| CliError::Run(format!("can't list Pods: {error}")))
        })?;
        print_recipients_of_variable(&access);
        let models = workloads.iter_mut().map(|workload| &mut *workload.workload);
        for (workload, observation) in models.chain(&mut alone).zip(observations) {
            observation.add_to_model_unless_dragonfly(workload);
        }
        Ok(LiveQueryResults { servers_without_workload: alone, verdicts })
    }

    /// Returns the options with which suggested commands log in to the servers as this audit did.
    pub(crate) fn login_options_for_suggested_commands(&self) -> SuggestedCommandBuilder {
        let access = &self.access;
        let mut tls = Vec::new();
        for (option, path) in
            [("--tls --cacert", &access.live_ca), ("--cert", &access.live_cert), ("--key", &access.live_key)]
        {
            tls.extend(path.iter().map(|path| format!(" {option} {}", quote_for_shell(&path.to_string_lossy()))));
        }
        let password = match &access.live_password_file {
            // Suggested commands don't reuse the audit's own ACL user, which may not change anything.
            _ if access.live_user.is_some() || access.live_credentials.is_some() => LocalPasswordSource::Unknown,
            Some(path) if path.is_file() => LocalPasswordSource::File(path.to_string_lossy().into_owned()),
            Some(_) => LocalPasswordSource::Unknown,
            None => LocalPasswordSource::Variable,
        };
        let secrets = if self.live_secrets { " --live-secrets" } else { "" };
        let (login, addresses) = (format!("{secrets}{}", access.format_as_cli_options()), self.live_address.clone());
        SuggestedCommandBuilder {
            printer: Printer { login, ..Printer::default() },
            has_login: self.live_secrets || access.live_password_file.is_some() || access.live_credentials.is_some(),
            live_addresses: addresses,
            tls_options: tls.concat(),
            password,
            ..SuggestedCommandBuilder::default()
        }
    }

    /// Returns the query settings for `--watch`; `None` if no server is queried.
    pub(crate) fn query_settings_for_watch(&self) -> Result<Option<LiveQuerySettings>, CliError> {
        if !self.should_query_servers() {
            return Ok(None);
        }
        let addresses = self.parse_server_addresses()?;
        if addresses.iter().any(|address| address.workload.is_none()) {
            let hint = "--watch reports on workloads, so write NAMESPACE/NAME=HOST:PORT";
            return Err(CliError::Usage(format!("--live-address: {hint}")));
        }
        let has_one_recipient = !self.live && addresses.iter().map(name_recipient).collect::<BTreeSet<_>>().len() == 1;
        let (files, (access, credentials)) =
            (self.access.clone(), self.access.load_tls_and_credentials(has_one_recipient)?);
        let reload = move || {
            files
                .can_reread_credential_files()
                .then(|| files.load_quietly(has_one_recipient).map_err(|error| error.to_string()))
        };
        let (forwards, interval) = (self.live, self.live_interval);
        Ok(Some(LiveQuerySettings {
            uses_port_forward: forwards,
            addresses,
            interval,
            access,
            credentials,
            reload: Box::new(reload),
        }))
    }

    pub(crate) fn should_query_servers(&self) -> bool {
        self.live || !self.live_address.is_empty()
    }
}

pub(crate) fn print_recipients_of_variable(settings: &ConnectionSettings) {
    let pods = settings.last_login.as_ref().map(LastLogin::list_recipients).unwrap_or_default();
    if !pods.is_empty() {
        let note = format!(
            "note: ${PASSWORD_VARIABLE} was sent to {}, since no Secret had a password that works",
            pods.join(", ")
        );
        print_note(&note);
    }
}

fn print_note(note: &str) {
    progress::hide_bar_while(|| drop(writeln!(stderr(), "{}", to_printable_line(note))));
}

/// Returns the workload of an address, or else the address itself.
fn name_recipient(address: &ServerAddress) -> String {
    address.workload.as_ref().unwrap_or(&address.address).clone()
}

fn build_live_query(workload: &ManifestWorkload) -> WorkloadQuery {
    let query = WorkloadQuery::new(&workload.workload, workload.object(), workload.inventory())
        .with_owning_operator_resource(workload.name(), workload.is_plain_or_first_component());
    // Its server is queried with its workload.
    if workload.owner_relation == OwnerRelation::ShrunkPod { query.without_servers() } else { query }
}

fn parse_interval(text: &str) -> Result<Duration, String> {
    let interval = parse_timeout(text).map_err(|error| error.to_string())?.0;
    interval.filter(|interval| interval.as_secs() >= 1).ok_or_else(|| "the interval must be at least 1s".to_owned())
}

impl AccessArgs {
    /// Formats the login options for a suggested command. Each option starts with a space.
    pub(crate) fn format_as_cli_options(&self) -> String {
        let mut options = Vec::new();
        options.extend(self.live_user.iter().map(|user| format!(" --live-user {}", quote_for_shell(user))));
        for (name, path) in [
            ("password-file", &self.live_password_file),
            ("credentials", &self.live_credentials),
            ("ca", &self.live_ca),
            ("cert", &self.live_cert),
            ("key", &self.live_key),
        ] {
            options
                .extend(path.iter().map(|path| format!(" --live-{name} {}", quote_for_shell(&path.to_string_lossy()))));
        }
        options.concat()
    }

    /// Queries the server at `address` for its `INFO` and the values of `directives`. Directives that the server
    /// refuses are omitted.
    pub(crate) fn query_single_server(&self, address: &str, directives: &[&str]) -> Result<Answers, CliError> {
        // An invalid address is not quoted in the error, because it may contain a password.
        if !is_host_and_port(address) {
            let hint = "write HOST:PORT; a password goes into a file (--live-password-file)";
            return Err(CliError::Usage(format!("--live-address: {hint}")));
        }
        let (access, credentials) = self.load_tls_and_credentials(true)?;
        let directives: Vec<String> = directives.iter().map(|name| (*name).to_owned()).collect();
        let route = ServerRoute::Address(address.to_owned());
        let target = ServerQuery {
            route,
            login: credentials.login_for_standalone_address(address),
            secrets: None,
            directives: &directives,
        };
        let asker = ServerQuerier { settings: access, cluster: None };
        let (answers, refusals) = block_on(async { Ok(asker.query_answers_and_errors(&target).await) })?;
        match refusals.first() {
            Some(QueryError::ConnectionRefused(reason) | QueryError::Unreachable(reason)) => {
                Err(CliError::Run(format!("can't reach {address}: {reason}")))
            }
            Some(refusal) if answers == Answers::default() || answers.is_at_maxclients => {
                Err(CliError::Run(format!("measuring the server requires {}", refusal.describe_missing_input(address))))
            }
            _ => Ok(answers),
        }
    }

    /// Loads the files of the options. `$REDISCLI_AUTH` counts only if the user has named the one workload or address
    /// that is queried: it is often left over from another server, and any Pod can claim to be a Redis.
    pub(crate) fn load_tls_and_credentials(
        &self,
        has_one_recipient: bool,
    ) -> Result<(ConnectionSettings, ServerCredentials), CliError> {
        if !has_one_recipient && self.read_password_variable().is_some() {
            print_note(&format!(
                "note: ${PASSWORD_VARIABLE} was not used, since it goes only to one named workload or address. For more \
                 servers, pass --live-secrets, --live-credentials FILE or --live-password-file FILE"
            ));
        }
        self.load_quietly(has_one_recipient)
    }

    fn load_quietly(&self, has_one_recipient: bool) -> Result<(ConnectionSettings, ServerCredentials), CliError> {
        Ok((
            ConnectionSettings { tls: self.load_tls_settings()?, timeout: self.live_timeout.0, last_login: None },
            self.load_credentials(has_one_recipient)?,
        ))
    }

    /// Returns `$REDISCLI_AUTH`, unless a file gives the passwords.
    fn read_password_variable(&self) -> Option<RedisPassword> {
        if self.live_password_file.is_some() || self.live_credentials.is_some() {
            return None;
        }
        std::env::var(PASSWORD_VARIABLE).ok().filter(|password| !password.is_empty()).map(RedisPassword::from)
    }

    /// Applies `--live-secrets`. Returns the login of `$REDISCLI_AUTH`, which a Pod may then get only last.
    pub(crate) fn read_secrets_with(&self, credentials: &mut ServerCredentials) -> Option<LastLogin> {
        credentials.read_secrets(self.live_password_file.is_none())
    }

    /// Returns false if any credential file is a pipe, which would be empty on a second read.
    fn can_reread_credential_files(&self) -> bool {
        let files = [&self.live_password_file, &self.live_credentials, &self.live_ca, &self.live_cert, &self.live_key];
        files.into_iter().flatten().all(|path| path.is_file() || !path.exists())
    }

    fn load_credentials(&self, has_one_recipient: bool) -> Result<ServerCredentials, CliError> {
        let password = match &self.live_password_file {
            Some(path) => Some(read_password(path)?),
            None if has_one_recipient => self.read_password_variable(),
            None => None,
        };
        let default = RedisLogin { user: self.live_user.clone(), password };
        let Some(path) = &self.live_credentials else { return Ok(ServerCredentials::with_same_login_for_all(default)) };
        let folder = path.parent().unwrap_or(Path::new(""));
        ServerCredentials::parse_credentials_file(&read_file_bytes(path)?, default, &|file: &Path| {
            read_file_unless_too_large(&folder.join(file))
        })
        .map_err(|error| CliError::Usage(format!("{}: {error}", path.display())))
    }

    fn load_tls_settings(&self) -> Result<Option<TlsClientConfigs>, CliError> {
        let Some(authority) = &self.live_ca else { return Ok(None) };
        let authority = read_file_bytes(authority)?;
        let client = match (&self.live_cert, &self.live_key) {
            (Some(certificate), Some(key)) => Some((read_file_bytes(certificate)?, read_file_bytes(key)?)),
            _ => None,
        };
        let client = client.as_ref().map(|(certificate, key)| (certificate.as_slice(), key.as_slice()));
        TlsClientConfigs::from_pem(&authority, client).map(Some).map_err(|error| CliError::Usage(error.to_string()))
    }
}

fn read_file_bytes(path: &Path) -> Result<Vec<u8>, CliError> {
    read_file_unless_too_large(path).map_err(|error| CliError::Usage(format!("{}: {error}", path.display())))
}

fn read_password(path: &Path) -> Result<RedisPassword, CliError> {
    let text = String::from_utf8(read_file_bytes(path)?);
    let text = text.map_err(|_| CliError::Usage(format!("{}: the password is not UTF-8", path.display())))?;
    Ok(RedisPassword::from_first_line_of_file(&text))
}
