//! Whether running servers are asked, how they are reached, and with which rights.

use std::path::{Path, PathBuf};

use clap::Args;

use super::cluster::{ClusterArgs, Timeout, block_on, parse_timeout};
use crate::cli::failure::Failure;
use crate::kubernetes::{ObjectRef, referencing_rollout};
use crate::live::{Access, Asker, Password, Refusal, Route, RunningPods, ServerToAsk, TlsAccess};
use crate::manifests::{ManifestWorkload, read_file};
use crate::workload::{Answers, Workload};

/// Where redis-cli looks for a password too.
const PASSWORD_VARIABLE: &str = "REDISCLI_AUTH";

/// Which running servers are asked, and as whom. Nothing is sent to them that changes anything.
#[derive(Debug, Args)]
#[command(next_help_heading = "Running servers")]
pub(crate) struct RunningArgs {
    /// Ask the running servers and Sentinels too, through port-forwards to their Pods. It changes nothing on them.
    #[arg(long, conflicts_with_all = ["from_dump", "watch"])]
    live: bool,
    /// Ask the server at this address; may be repeated. `shop/cart=localhost:6379` says whose it is.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "watch")]
    live_address: Vec<String>,
    #[command(flatten)]
    access: AccessArgs,
}

/// The credentials for running servers.
#[derive(Debug, Args)]
#[command(next_help_heading = "Running servers")]
#[expect(clippy::struct_field_names, reason = "the fields are the names of the flags")]
pub(crate) struct AccessArgs {
    /// The ACL user of the servers.
    #[arg(long, value_name = "NAME")]
    live_user: Option<String>,
    /// A file with the password of the servers; without one that in `$REDISCLI_AUTH` counts.
    #[arg(long, value_name = "FILE")]
    live_password_file: Option<PathBuf>,
    /// Connect to the servers over TLS, and trust the CA in this file.
    #[arg(long, value_name = "FILE")]
    live_ca: Option<PathBuf>,
    /// The client certificate that the servers want.
    #[arg(long, value_name = "FILE", requires = "live_ca", requires = "live_key")]
    live_cert: Option<PathBuf>,
    /// The key of the client certificate.
    #[arg(long, value_name = "FILE", requires = "live_cert")]
    live_key: Option<PathBuf>,
    /// How long one server may take for all its answers, such as 5s or 2m.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_timeout)]
    live_timeout: Timeout,
}

/// An address, and whose server is there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ServerAddress {
    /// `KIND/NAMESPACE/NAME`, `NAMESPACE/NAME` or a name alone; nothing for a standalone server.
    workload: Option<String>,
    address: String,
}

impl RunningArgs {
    /// Whether nothing is asked but servers that belong to no workload: then no cluster has to be read.
    pub(crate) fn are_standalone(&self) -> bool {
        let mut addresses = self.live_address.iter();
        !self.live && !self.live_address.is_empty() && addresses.all(|address| !address.contains('='))
    }

    /// The addresses that are asked. A wrong one may hold a password, so it is not quoted.
    pub(crate) fn addresses(&self) -> Result<Vec<ServerAddress>, Failure> {
        let addresses = self.live_address.iter().map(|text| ServerAddress::parse(text));
        let addresses: Option<Vec<ServerAddress>> = addresses.collect();
        addresses.ok_or_else(|| {
            let what = "write HOST:PORT, or NAMESPACE/NAME=HOST:PORT for the server of a workload";
            Failure::Usage(format!("--live-address: {what}; a password goes into a file (--live-password-file)"))
        })
    }

    /// Asks the servers of workloads, which learn what they say. Those that belong to none come back as workloads. Without a
    /// cluster, nobody knows more of Pods than the workloads do.
    pub(crate) fn ask(
        &self,
        cluster: Option<&ClusterArgs>,
        workloads: &mut [ManifestWorkload],
    ) -> Result<Vec<Workload>, Failure> {
        if !self.live && self.live_address.is_empty() {
            return Ok(Vec::new());
        }
        let (access, mut addresses) = (self.access.read()?, self.addresses()?);
        for address in &mut addresses {
            address.resolve_resource(workloads);
        }
        let rollouts = find_rollouts(workloads);
        let alone = addresses.iter().filter(|address| address.workload.is_none());
        let mut alone: Vec<Workload> = alone.map(|address| Workload::of_address(&address.address)).collect();
        let of_objects = workloads.iter_mut().map(|workload| &mut *workload.workload);
        let mut workloads: Vec<&mut Workload> = of_objects.chain(&mut alone).collect();
        let mut targets = vec![Vec::new(); workloads.len()];
        for address in &addresses {
            let index = address.find(&workloads)?;
            if let Some((workload, targets)) = workloads.get(index).zip(targets.get_mut(index)) {
                targets.push(address.target(workload));
            }
        }
        let names_workloads = addresses.iter().any(|address| address.workload.is_some());
        block_on(async {
            let reader = match cluster.filter(|_| self.live || names_workloads) {
                Some(cluster) => Some(cluster.connect().await?.reader),
                None => None,
            };
            let asker = Asker { access, cluster: reader.clone() };
            if let Some(reader) = reader {
                match RunningPods::list(&reader, &workloads, rollouts).await {
                    Ok(pods) => {
                        pods.give_limits(&mut targets);
                        if self.live {
                            pods.add_servers(&asker.access, &mut workloads, &mut targets);
                        }
                    }
                    Err(error) if self.live => return Err(Failure::Run(format!("can't list Pods: {error}"))),
                    Err(_) => {} // The limits that are declared count.
                }
            }
            asker.ask_all(&mut workloads, targets).await;
            Ok(())
        })?;
        Ok(alone)
    }
}

impl AccessArgs {
    /// Asks the server at an address for its `INFO` and these directives. A refused directive is left out.
    pub(crate) fn ask_one(&self, address: &str, directives: &[&str]) -> Result<Answers, Failure> {
        // A wrong address may hold a password, so it is not quoted.
        if ServerAddress::parse(address).is_none_or(|parsed| parsed.workload.is_some()) {
            let hint = "write HOST:PORT; a password goes into a file (--live-password-file)";
            return Err(Failure::Usage(format!("--live-address: {hint}")));
        }
        let mut target = ServerToAsk::new(Route::Address(address.to_owned()), address, None, None);
        target.directives = directives.iter().map(|name| (*name).to_owned()).collect();
        let asker = Asker { access: self.read()?, cluster: None };
        let (server, refusals) = block_on(async { Ok(asker.ask(target).await) })?;
        match refusals.first() {
            Some(Refusal::Unreachable(why)) => Err(Failure::Run(format!("can't reach {address}: {why}"))),
            Some(refusal) if server.answers == Answers::default() => {
                Err(Failure::Run(format!("measuring {address} requires {refusal}")))
            }
            _ => Ok(server.answers),
        }
    }

    fn read(&self) -> Result<Access, Failure> {
        let password = match &self.live_password_file {
            Some(path) => Some(read_password(path)?),
            None => std::env::var(PASSWORD_VARIABLE).ok().filter(|password| !password.is_empty()),
        };
        Ok(Access {
            user: self.live_user.clone(),
            password: password.map(Password::from),
            tls: self.tls()?,
            timeout: self.live_timeout.0,
        })
    }

    fn tls(&self) -> Result<Option<TlsAccess>, Failure> {
        let Some(authority) = &self.live_ca else { return Ok(None) };
        let authority = read(authority)?;
        let client = match (&self.live_cert, &self.live_key) {
            (Some(certificate), Some(key)) => Some((read(certificate)?, read(key)?)),
            _ => None,
        };
        let client = client.as_ref().map(|(certificate, key)| (certificate.as_slice(), key.as_slice()));
        let tls = TlsAccess::new(&authority, client).map_err(|error| Failure::Usage(format!("--live-ca: {error}")))?;
        Ok(Some(tls))
    }
}

impl ServerAddress {
    fn parse(text: &str) -> Option<Self> {
        let (workload, address) = match text.rsplit_once('=') {
            Some((workload, address)) => (Some(workload.to_owned()), address),
            None => (None, text),
        };
        let (host, port) = address.rsplit_once(':')?;
        let is_address = !host.is_empty() && !host.contains(['/', '@']) && port.parse::<u16>().is_ok();
        (is_address && workload.as_deref() != Some("")).then(|| Self { workload, address: address.to_owned() })
    }

    /// Replaces the name of an operator's resource by that of its first component, which runs its servers.
    fn resolve_resource(&mut self, workloads: &[ManifestWorkload]) {
        let mut named = workloads.iter().filter(|workload| workload.is_first() && self.names(workload.name()));
        if let (Some(workload), None) = (named.next(), named.next()) {
            let ObjectRef { kind, namespace, name, .. } = &workload.workload.object;
            self.workload = Some(format!("{kind}/{namespace}/{name}"));
        }
    }

    fn is_of(&self, workload: &Workload) -> bool {
        let is_alone = self.workload.is_none() && workload.containers.is_empty();
        self.names(&workload.object) || (is_alone && workload.object.name == self.address)
    }

    fn names(&self, object: &ObjectRef) -> bool {
        let Some(name) = &self.workload else { return false };
        let mut parts = name.rsplit('/');
        parts.next() == Some(&object.name)
            && parts.next().is_none_or(|namespace| namespace == object.namespace)
            && parts.next().is_none_or(|kind| kind.eq_ignore_ascii_case(&object.kind))
            && parts.next().is_none()
    }

    /// The place of its workload in the list.
    fn find(&self, workloads: &[&mut Workload]) -> Result<usize, Failure> {
        let mut found = (0..workloads.len()).filter(|index| workloads.get(*index).is_some_and(|of| self.is_of(of)));
        let name = self.workload.as_deref().unwrap_or_default();
        match (found.next(), found.next()) {
            (Some(index), None) => Ok(index),
            (None, _) => Err(Failure::Usage(format!("--live-address: no Redis workload is called {name}"))),
            _ => Err(Failure::Usage(format!(
                "--live-address: several workloads are called {name}; write KIND/NAMESPACE/NAME=HOST:PORT"
            ))),
        }
    }

    fn target(&self, workload: &Workload) -> ServerToAsk {
        let container = workload.servers().next().or_else(|| workload.redis_containers().next());
        ServerToAsk::new(Route::Address(self.address.clone()), &self.address, container, None)
    }
}

/// Lists the Rollouts that run the template of a Deployment, each with the index of that.
fn find_rollouts(workloads: &[ManifestWorkload]) -> Vec<(ObjectRef, usize)> {
    let mut rollouts = Vec::new();
    for (index, workload) in workloads.iter().enumerate() {
        let rollout = referencing_rollout(workload.object(), workload.inventory());
        rollouts.extend(rollout.map(|rollout| (ObjectRef::of(rollout), index)));
    }
    rollouts
}

fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    read_file(path).map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))
}

/// The first line: editors end it, and no password does.
fn read_password(path: &Path) -> Result<String, Failure> {
    let text = String::from_utf8(read(path)?);
    let text = text.map_err(|_| Failure::Usage(format!("{}: the password is not UTF-8", path.display())))?;
    Ok(text.lines().next().unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_may_say_whose_server_it_is() {
        let parse = |text: &str| ServerAddress::parse(text).map(|parsed| (parsed.workload, parsed.address));
        assert_eq!(parse("localhost:6379"), Some((None, "localhost:6379".to_owned())));
        assert_eq!(parse("shop/cart=[::1]:6379"), Some((Some("shop/cart".to_owned()), "[::1]:6379".to_owned())));
        for wrong in
            ["localhost", "localhost:redis", ":6379", "=a:1", "redis://:secret@host:6379", ":secret@host:1", ""]
        {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
