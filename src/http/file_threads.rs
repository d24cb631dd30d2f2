//! File threads: serves files on the client port, without using the threads of the chat.
//!
//! A connection moves to the file threads with its first request for a file, and stays there. So
//! they also do its encryption and its system calls. The handlers of its other requests run on the
//! thread that has accepted the connection, and so does a WebSocket.

use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use futures_util::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tower::Service;

/// Routes for files, with their threads.
#[derive(Debug)]
pub struct FileService {
    /// Returns whether a path belongs to `routes`.
    pub has_path: fn(&str) -> bool,
    /// Uploads and downloads.
    pub routes: Router,
    /// Threads with a lower priority.
    pub threads: Handle,
}

/// File service of a listener. Empty while the node starts, and if it runs without files.
pub type FileServiceSlot = Arc<OnceLock<FileService>>;

/// Choice of routes and threads for one connection.
#[derive(Clone)]
pub(super) struct Dispatcher {
    files: FileServiceSlot,
    /// Runtime that has accepted the connection.
    accepted_on: Handle,
    /// File threads, from the first request for a file on.
    moved_to: watch::Sender<Option<Handle>>,
}

impl Dispatcher {
    pub(super) fn new(files: FileServiceSlot) -> Self {
        Self { files, accepted_on: Handle::current(), moved_to: watch::Sender::new(None) }
    }

    /// Runs a connection to its end, and moves it when it asks for a file.
    pub(super) async fn run(self, mut connection: BoxFuture<'static, ()>) {
        let mut moved = self.moved_to.subscribe();
        tokio::select! {
            biased;
            _ = moved.changed() => {}
            () = &mut connection => return,
        }
        run_on(&self.threads(), connection).await;
    }

    /// Returns the present threads of the connection.
    pub(super) fn threads(&self) -> Handle {
        self.moved_to.borrow().as_ref().unwrap_or(&self.accepted_on).clone()
    }

    /// Returns the file service, if a path belongs to it.
    pub(super) fn files_at(&self, path: &str) -> Option<&FileService> {
        self.files.get().filter(|files| (files.has_path)(path))
    }

    /// Answers a request with the file service, or else with `routes`.
    pub(super) fn call(
        &self,
        routes: &Router,
        request: Request,
    ) -> impl Future<Output = Response> + Send + use<> {
        let files = self.files_at(request.uri().path());
        let (mut routes, threads) = if let Some(files) = files {
            self.moved_to.send_replace(Some(files.threads.clone()));
            (files.routes.clone(), Some(files.threads.clone()))
        } else {
            let has_moved = self.moved_to.borrow().is_some();
            (routes.clone(), has_moved.then(|| self.accepted_on.clone()))
        };
        // No `poll_ready` is needed: a router is always ready.
        let answer = async move { routes.call(request).await.into_response() };
        async move {
            let Some(threads) = threads else { return answer.await };
            let answered = run_on(&threads, answer).await;
            answered.unwrap_or_else(|| StatusCode::SERVICE_UNAVAILABLE.into_response())
        }
    }
}

/// Runs a task on other threads, and cancels it when dropped. `None` if it has ended without result.
async fn run_on<T: Send + 'static>(
    threads: &Handle,
    task: impl Future<Output = T> + Send + 'static,
) -> Option<T> {
    let mut tasks = JoinSet::new();
    tasks.spawn_on(task, threads);
    tasks.join_next().await?.ok()
}
