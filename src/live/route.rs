//! How a server is reached, and one question to it from the connection to the last answer.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::access::Access;
use super::answers::ask_server;
use super::refusal::Refusal;
use super::session::{Session, Stream};
use crate::cluster::ClusterReader;
use crate::workload::{LiveServer, Needs, Workload};

/// Servers that are asked at the same time.
const AT_ONCE: usize = 8;

/// The way to a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Route {
    /// Straight, at `host:port`.
    Address(String),
    /// Through the API server to a port of a Pod.
    Pod { namespace: String, name: String, port: u16 },
}

/// A server that is to be asked.
#[derive(Debug, Clone)]
pub(crate) struct ServerToAsk {
    pub(crate) route: Route,
    /// What is known of it before it says anything.
    pub(crate) server: LiveServer,
    /// The directives whose values are wanted.
    pub(crate) directives: Vec<String>,
}

/// Asks servers.
pub(crate) struct Asker {
    pub(crate) access: Access,
    /// Who leads to Pods.
    pub(crate) cluster: Option<ClusterReader>,
}

impl Asker {
    /// Asks the servers of workloads, several at the same time. Each workload learns what its own say, and what it would take
    /// to hear more.
    pub(crate) async fn ask_all(&self, workloads: &mut [&mut Workload], targets: Vec<Vec<ServerToAsk>>) {
        let mut questions = Vec::new();
        for (index, targets) in targets.into_iter().enumerate() {
            questions.extend(targets.into_iter().map(|target| async move { (index, self.ask(target).await) }));
        }
        let mut refusals: BTreeMap<(usize, Refusal), Vec<String>> = BTreeMap::new();
        let mut answers = stream::iter(questions).buffered(AT_ONCE);
        while let Some((index, (server, refused))) = answers.next().await {
            for refusal in refused {
                refusals.entry((index, refusal)).or_default().push(server.name.clone());
            }
            if let Some(workload) = workloads.get_mut(index) {
                workload.live.push(server);
            }
        }
        for ((index, refusal), mut servers) in refusals {
            servers.dedup();
            if let Some(workload) = workloads.get_mut(index) {
                workload.add_unasked(Needs::Reported(format!("{refusal} on {}", servers.join(", ")).into()));
            }
        }
    }

    /// Asks one server, and returns its answers with whatever it refused.
    pub(crate) async fn ask(&self, target: ServerToAsk) -> (LiveServer, Vec<Refusal>) {
        let ServerToAsk { route, mut server, directives } = target;
        let asked = async {
            let stream = self.connect(&route).await?;
            let answers = ask_server(&mut Session::open(stream, &self.access).await?, &directives).await;
            answers.map_err(|refusal| match refusal {
                Refusal::Unreachable(_) if self.access.tls.is_none() => Refusal::Closed,
                refusal => refusal,
            })
        };
        let asked = match self.access.timeout {
            Some(timeout) => tokio::time::timeout(timeout, asked).await.unwrap_or(Err(Refusal::Late(timeout))),
            None => asked.await,
        };
        match asked {
            Ok((answers, refused)) => {
                server.answers = answers;
                (server, refused)
            }
            Err(refusal) => (server, vec![refusal]),
        }
    }

    async fn connect(&self, route: &Route) -> Result<Box<dyn Stream>, Refusal> {
        match route {
            Route::Address(address) => {
                let stream = TcpStream::connect(address).await?;
                let Some(tls) = &self.access.tls else { return Ok(Box::new(stream)) };
                let host = address.rsplit_once(':').map_or(address.as_str(), |(host, _)| host);
                start_tls(Box::new(stream), &tls.named, host.trim_matches(['[', ']'])).await
            }
            Route::Pod { namespace, name, port } => {
                let cluster = self.cluster.as_ref().ok_or_else(|| Refusal::Unreachable("no cluster".to_owned()))?;
                let forwarded = cluster.forward(namespace, name, *port).await;
                let stream = forwarded.map_err(|error| Refusal::Unreachable(error.to_string()))?;
                let Some(tls) = &self.access.tls else { return Ok(Box::new(stream)) };
                start_tls(Box::new(stream), &tls.forwarded, name).await
            }
        }
    }
}

async fn start_tls(
    stream: Box<dyn Stream>,
    config: &Arc<ClientConfig>,
    host: &str,
) -> Result<Box<dyn Stream>, Refusal> {
    let name = ServerName::try_from(host.to_owned()).map_err(|error| Refusal::Unreachable(error.to_string()))?;
    let stream = TlsConnector::from(Arc::clone(config)).connect(name, stream).await?;
    Ok(Box::new(stream))
}
