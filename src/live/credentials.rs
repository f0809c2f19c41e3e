//! Parses the file of `--live-credentials`, and selects the login for each server.
//!
//! Error messages never quote the file, because a mistyped file may have a password anywhere, even as a key or a path.

use std::io;
use std::path::Path;

use serde_json::{Map, Value};

use super::access::{LastLogin, RedisLogin, RedisPassword};
use super::address::is_host_and_port;
use super::query::WorkloadQuery;
use crate::kubernetes::ObjectRef;

const ENTRY_FIELDS: [&str; 7] = ["namespace", "workload", "container", "address", "user", "password", "passwordFile"];

/// A function that reads the file named by an entry's `passwordFile`.
type ReadFile<'a> = &'a dyn Fn(&Path) -> io::Result<Vec<u8>>;

/// The logins that an audit can use for the servers that it queries.
#[derive(Debug, Clone, Default)]
pub(crate) struct ServerCredentials {
    entries: Vec<CredentialsEntry>,
    /// The login for the servers that no entry of the credentials file matches.
    default: RedisLogin,
    /// True if a server that rejects its login is retried with the password from the Secret that its Pod references.
    pub(super) reads_secrets: bool,
    /// The default login of Pods, if it differs from that of addresses.
    default_for_pods: Option<RedisLogin>,
}

/// One entry of the credentials file: a login, with the namespace, workload, container or address that it is for.
#[derive(Debug, Clone)]
struct CredentialsEntry {
    namespace: Option<String>,
    /// The workload that the entry applies to, as `NAME` or `KIND/NAME`.
    workload: Option<String>,
    container: Option<String>,
    address: Option<String>,
    login: RedisLogin,
}

/// An error in a credentials file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CredentialsError {
    #[error("the file is not UTF-8")]
    Encoding,
    #[error("invalid YAML{}; put passwords in single quotes, and give each field once", format_line_number_suffix(*.0))]
    Syntax(Option<u64>),
    #[error("line {0} has {1} where YAML takes only spaces")]
    Blank(usize, &'static str),
    #[error("expected one field, `servers`, with a list of entries")]
    Shape,
    #[error("entry {0} of `servers`: {1}")]
    Entry(usize, EntryError),
}

/// An error in one entry of a credentials file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EntryError {
    #[error("expected a mapping with the fields {}", ENTRY_FIELDS.join(", "))]
    NotMapping,
    #[error("unknown field; the fields are {}", ENTRY_FIELDS.join(", "))]
    UnknownField,
    #[error("`{0}` must be a string that is not empty; put it in single quotes")]
    NotText(&'static str),
    #[error("it selects no servers; add `namespace` or `address`")]
    NoServers,
    #[error("`workload` and `container` require `namespace`")]
    NoNamespace,
    #[error("`{0}` must be an exact name, without wildcards")]
    Wildcard(&'static str),
    #[error("`workload` must be NAME or KIND/NAME")]
    Workload,
    #[error("`address` must be HOST:PORT")]
    Address,
    #[error("give exactly one of `password` and `passwordFile`")]
    Password,
    #[error("`passwordFile` can't be read: {0}")]
    File(io::ErrorKind),
    #[error("`passwordFile` must hold the password on its first line, in UTF-8")]
    FileContent,
}

fn format_line_number_suffix(line: Option<u64>) -> String {
    line.map_or_else(String::new, |line| format!(" at line {line}"))
}

/// Returns an error for the first tab in a line's indentation, or no-break space there or after the line's first colon;
/// `None` if there is neither.
fn find_misplaced_tab_or_no_break_space(text: &str) -> Option<CredentialsError> {
    for (index, line) in text.lines().enumerate() {
        let start = line.trim_start_matches([' ', '-']);
        let value = start.split_once(':').map_or("", |(_, value)| value);
        if start.starts_with('\t') && !start.trim().is_empty() {
            return Some(CredentialsError::Blank(index + 1, "a tab"));
        }
        if start.starts_with('\u{a0}') || value.starts_with('\u{a0}') {
            return Some(CredentialsError::Blank(index + 1, "a no-break space"));
        }
    }
    None
}

impl ServerCredentials {
    /// Gives all servers the same login.
    pub(crate) fn with_same_login_for_all(login: RedisLogin) -> Self {
        Self { entries: Vec::new(), default: login, reads_secrets: false, default_for_pods: None }
    }

    /// Lets each Pod's Secrets be read. If the default password was not given on purpose, Pods no longer get it first,
    /// and it is returned.
    pub(crate) fn read_secrets(&mut self, is_password_from_variable: bool) -> Option<LastLogin> {
        self.reads_secrets = true;
        if !is_password_from_variable || self.default.password.is_none() {
            return None;
        }
        self.default_for_pods = Some(RedisLogin::default());
        Some(LastLogin::new(self.default.clone()))
    }

    /// Parses a credentials file. `default_login` is used for the servers that match no entry.
    ///
    /// # Errors
    /// Fails if the file is malformed, or if a password file can't be read.
    pub(crate) fn parse_credentials_file(
        bytes: &[u8],
        default_login: RedisLogin,
        read_file: ReadFile,
    ) -> Result<Self, CredentialsError> {
        let text = str::from_utf8(bytes).map_err(|_| CredentialsError::Encoding)?;
        // A tab or no-break space may be part of a password, so it is reported only if the file fails to parse.
        Self::parse_credentials_yaml(text, default_login, read_file)
            .map_err(|error| find_misplaced_tab_or_no_break_space(text).unwrap_or(error))
    }

    fn parse_credentials_yaml(
        text: &str,
        default_login: RedisLogin,
        read_file: ReadFile,
    ) -> Result<Self, CredentialsError> {
        let file = serde_saphyr::from_str::<Value>(text);
        let file = file.map_err(|error| CredentialsError::Syntax(error.location().map(|location| location.line())))?;
        let servers = file.as_object().filter(|file| file.len() == 1).and_then(|file| file.get("servers")?.as_array());
        let mut entries = Vec::new();
        for (index, entry) in servers.ok_or(CredentialsError::Shape)?.iter().enumerate() {
            entries.push(
                CredentialsEntry::parse(entry, read_file).map_err(|error| CredentialsError::Entry(index + 1, error))?,
            );
        }
        Ok(Self { entries, default: default_login, reads_secrets: false, default_for_pods: None })
    }

    /// Returns the login of the first credentials entry that matches a server, or else the default login. `address` is
    /// `None` for a port-forward.
    pub(super) fn login_for_container(
        &self,
        query: &WorkloadQuery,
        container_name: &str,
        address: Option<&str>,
    ) -> &RedisLogin {
        let entry = self.entries.iter().find(|entry| entry.matches_server(query, container_name, address));
        let default = match (&self.default_for_pods, address) {
            (Some(for_pods), None) => for_pods,
            _ => &self.default,
        };
        entry.map_or(default, |entry| &entry.login)
    }

    /// Returns the login of a server that belongs to no workload.
    pub(crate) fn login_for_standalone_address(&self, address: &str) -> &RedisLogin {
        self.login_for_container(&WorkloadQuery::for_standalone_address(address), "", Some(address))
    }
}

impl CredentialsEntry {
    fn parse(entry: &Value, read_file: ReadFile) -> Result<Self, EntryError> {
        let fields = entry.as_object().ok_or(EntryError::NotMapping)?;
        if fields.keys().any(|key| !ENTRY_FIELDS.contains(&key.as_str())) {
            return Err(EntryError::UnknownField);
        }
        let password = match (
            read_nonempty_string_field(fields, "password")?,
            read_nonempty_string_field(fields, "passwordFile")?,
        ) {
            (Some(password), None) => RedisPassword::from(password),
            (None, Some(path)) => read_password_file(Path::new(&path), read_file)?,
            _ => return Err(EntryError::Password),
        };
        let entry = Self {
            namespace: read_string_field_and_reject_wildcards(fields, "namespace")?,
            workload: read_string_field_and_reject_wildcards(fields, "workload")?,
            container: read_string_field_and_reject_wildcards(fields, "container")?,
            address: read_string_field_and_reject_wildcards(fields, "address")?,
            login: RedisLogin { user: read_nonempty_string_field(fields, "user")?, password: Some(password) },
        };
        entry.validate_namespace_workload_and_address_fields()?;
        Ok(entry)
    }

    fn validate_namespace_workload_and_address_fields(&self) -> Result<(), EntryError> {
        if self.namespace.is_none() && (self.workload.is_some() || self.container.is_some()) {
            return Err(EntryError::NoNamespace);
        }
        if self.namespace.is_none() && self.address.is_none() {
            return Err(EntryError::NoServers);
        }
        if self.workload.as_ref().is_some_and(|name| name.split('/').count() > 2 || name.split('/').any(str::is_empty))
        {
            return Err(EntryError::Workload);
        }
        if self.address.as_deref().is_some_and(|address| !is_host_and_port(address)) {
            return Err(EntryError::Address);
        }
        Ok(())
    }

    fn matches_server(&self, query: &WorkloadQuery, container_name: &str, address: Option<&str>) -> bool {
        self.namespace.as_ref().is_none_or(|namespace| *namespace == query.object.namespace)
            && self.workload.as_ref().is_none_or(|name| {
                matches_name_with_optional_kind(&query.object, name)
                    || matches_name_with_optional_kind(&query.declared_setup.resource, name)
            })
            && self.container.as_deref().is_none_or(|name| name == container_name)
            && self.address.as_deref().is_none_or(|entry_address| Some(entry_address) == address)
    }
}

fn matches_name_with_optional_kind(object: &ObjectRef, name: &str) -> bool {
    match name.split_once('/') {
        Some((kind, name)) => kind.eq_ignore_ascii_case(&object.kind) && name == object.name,
        None => name == object.name,
    }
}

/// Reads a string field of a credentials entry; `None` if it is absent. Empty strings are rejected. So are numbers and
/// booleans, since YAML would change a password such as `0123`.
fn read_nonempty_string_field(
    fields: &Map<String, Value>,
    field_name: &'static str,
) -> Result<Option<String>, EntryError> {
    match fields.get(field_name) {
        None => Ok(None),
        Some(Value::String(text)) if !text.is_empty() => Ok(Some(text.clone())),
        Some(_) => Err(EntryError::NotText(field_name)),
    }
}

fn read_string_field_and_reject_wildcards(
    fields: &Map<String, Value>,
    field_name: &'static str,
) -> Result<Option<String>, EntryError> {
    match read_nonempty_string_field(fields, field_name)? {
        Some(text) if text.contains('*') => Err(EntryError::Wildcard(field_name)),
        text => Ok(text),
    }
}

fn read_password_file(path: &Path, read_file: ReadFile) -> Result<RedisPassword, EntryError> {
    let bytes = read_file(path).map_err(|error| EntryError::File(error.kind()))?;
    let password = RedisPassword::from_first_line_of_file(str::from_utf8(&bytes).map_err(|_| EntryError::FileContent)?);
    if password.as_bytes().is_empty() { Err(EntryError::FileContent) } else { Ok(password) }
}
