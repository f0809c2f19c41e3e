//! The requests of one connection on their way to the router, and the answer that ends the connection.
//!
//! The API server speaks HTTP/1.1 to a Service, and HTTP/2 only to loopback (`k8s.io/apiserver`, `pkg/util/webhook/client.go`).
//! HTTP/1.1 has no GOAWAY, and a review that crosses the close of an idle connection is not sent again. So such a connection
//! is ended by `Connection: close` in an answer, and an idle one is left for the client to close.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::{BoxError, Router};
use futures_util::future::BoxFuture;
use hyper::body::Incoming;
use hyper::header::{CONNECTION, HeaderValue};
use hyper::service::Service;
use hyper::{Request, Response, Version};
use hyper_util::service::TowerToHyperService;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::lent_body::{LentBody, discard_body};
use crate::admission::limits::connections::Connection;
use crate::admission::limits::open_requests::{Charge, OpenRequests};

/// How far a server is with its shutdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    Serving,
    /// It still accepts and answers, and asks its clients to connect elsewhere.
    Leaving,
    Stopped,
}

/// Answers the requests of one connection.
#[derive(Clone)]
pub(crate) struct ConnectionService {
    pub(crate) router: Router,
    pub(crate) connection: Arc<Connection>,
    pub(crate) requests: Arc<OpenRequests>,
    pub(crate) phase: watch::Receiver<Phase>,
    /// When the connection is too old.
    pub(crate) expiry: Instant,
    /// How long the rest of a refused body is read, and how many bytes of it.
    pub(crate) body_timeout: Duration,
    pub(crate) max_body_bytes: usize,
}

impl Service<Request<Incoming>> for ConnectionService {
    type Response = Response<Body>;
    /// The handler panicked.
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Response<Body>, BoxError>>;

    fn call(&self, request: Request<Incoming>) -> Self::Future {
        let (service, charge) = (self.clone(), self.requests.open(&self.connection));
        if request.version() == Version::HTTP_2 {
            return Box::pin(async move { Ok(service.route(request.map(Body::new), charge).await) });
        }
        // In a task of its own, as hyper runs a stream of HTTP/2: the connection's task may hold the slow lane. The set ends the
        // task when the client is gone.
        let mut task = JoinSet::new();
        task.spawn(service.answer_http1(request, charge));
        Box::pin(async move { Ok(task.join_next().await.ok_or("the task of the request is gone")??) })
    }
}

impl ConnectionService {
    async fn answer_http1(self, request: Request<Incoming>, charge: Charge) -> Response<Body> {
        let (head, body) = request.into_parts();
        let (body, mut unread) = LentBody::new(body);
        let mut response = self.route(Request::from_parts(head, Body::new(body)), charge).await;
        let unread = unread.try_recv().ok();
        if unread.is_some() || Instant::now() >= self.expiry || *self.phase.borrow() != Phase::Serving {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        if let Some(unread) = unread {
            tokio::spawn(timeout(self.body_timeout, discard_body(unread, self.max_body_bytes)));
        }
        response
    }

    async fn route(&self, mut request: Request<Body>, charge: Charge) -> Response<Body> {
        request.extensions_mut().insert(Arc::clone(&self.connection));
        let Ok(response) = TowerToHyperService::new(self.router.clone()).call(request).await;
        let (head, body) = response.into_parts();
        self.connection.set_answered(head.status.is_success());
        Response::from_parts(head, charge.count_answer(body).await)
    }
}
