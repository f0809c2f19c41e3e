//! Passes the requests of one connection to the router, and decides which response closes the connection.
//!
//! The API server uses HTTP/1.1 for a Service, and HTTP/2 only for loopback (`k8s.io/apiserver`,
//! `pkg/util/webhook/client.go`). HTTP/1.1 has no GOAWAY frame, and the API server does not retry a request that it
//! sent just as the webhook closed the idle connection. So the webhook ends an HTTP/1.1 connection with
//! `Connection: close` in a response, and leaves an idle connection for the client to close.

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

use super::recoverable_body::{RecoverableBody, discard_body};
use crate::admission::limits::connections::Connection;
use crate::admission::limits::open_requests::{MemoryReservation, OpenRequests};

/// The progress of a server's graceful shutdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ShutdownPhase {
    Serving,
    /// The server still accepts connections and answers requests, but sends `Connection: close` so that clients
    /// reconnect to another replica.
    ShuttingDown,
    Stopped,
}

/// Marks a response that ends its connection, so that the request's next try can reach another replica.
#[derive(Clone)]
pub(super) struct CloseConnection;

/// The hyper service that answers the requests of one connection.
#[derive(Clone)]
pub(crate) struct ConnectionService {
    pub(crate) router: Router,
    pub(crate) connection: Arc<Connection>,
    pub(crate) requests: Arc<OpenRequests>,
    pub(crate) phase: watch::Receiver<ShutdownPhase>,
    /// The time at which the connection reaches its maximum age.
    pub(crate) expires_at: Instant,
    /// The timeout for reading and discarding the unread rest of a rejected request's body.
    pub(crate) body_timeout: Duration,
    /// The maximum number of bytes that are read and discarded from a rejected request's body.
    pub(crate) max_body_bytes: usize,
}

impl Service<Request<Incoming>> for ConnectionService {
    type Response = Response<Body>;
    /// An error means that the request handler panicked.
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Response<Body>, BoxError>>;

    fn call(&self, request: Request<Incoming>) -> Self::Future {
        let (service, reservation) = (self.clone(), self.requests.reserve_request_memory(&self.connection));
        if request.version() == Version::HTTP_2 {
            return Box::pin(async move { Ok(service.route_request(request.map(Body::new), reservation).await) });
        }
        // The request runs in a separate task, as hyper does for HTTP/2 streams, because the connection's task may have
        // locked the `SlowLane` mutex. Dropping the `JoinSet` aborts the request's task when the client disconnects.
        let mut task = JoinSet::new();
        task.spawn(service.handle_http1_request(request, reservation));
        Box::pin(async move { Ok(task.join_next().await.ok_or("the task of the request is gone")??) })
    }
}

impl ConnectionService {
    async fn handle_http1_request(self, request: Request<Incoming>, reservation: MemoryReservation) -> Response<Body> {
        let (head, body) = request.into_parts();
        let (body, mut unread_body) = RecoverableBody::new(body);
        let mut response = self.route_request(Request::from_parts(head, Body::new(body)), reservation).await;
        let unread_body = unread_body.try_recv().ok();
        if unread_body.is_some()
            || response.extensions().get::<CloseConnection>().is_some()
            || Instant::now() >= self.expires_at
            || *self.phase.borrow() != ShutdownPhase::Serving
        {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        if let Some(unread_body) = unread_body {
            tokio::spawn(timeout(self.body_timeout, discard_body(unread_body, self.max_body_bytes)));
        }
        response
    }

    async fn route_request(&self, mut request: Request<Body>, reservation: MemoryReservation) -> Response<Body> {
        request.extensions_mut().insert(Arc::clone(&self.connection));
        let Ok(response) = TowerToHyperService::new(self.router.clone()).call(request).await;
        let (head, body) = response.into_parts();
        self.connection.set_last_request_succeeded(head.status.is_success());
        Response::from_parts(head, reservation.transfer_to_response(body).await)
    }
}
