//! Signals: stops a node at SIGTERM, at Ctrl-C, or when its parent process ends, and reloads its
//! settings at SIGHUP.

use std::io::{IsTerminal, Read};
use std::sync::Arc;

use rookery::log_queue;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;

/// Handlers for SIGTERM and SIGINT (Ctrl-C).
pub(crate) struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    /// Installs the handlers. Must be called inside a tokio runtime.
    pub(crate) fn listen() -> std::io::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    /// Waits for one of the signals.
    pub(crate) async fn received(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

/// Starts a thread that reports the first stop signal through the returned channel. A second signal
/// ends the process at once. At each SIGHUP, `reload` runs on a thread of its own, because it reads
/// files.
pub(crate) fn stop_wish(
    exit_with_stdin: bool,
    reload: impl Fn() + Send + Sync + 'static,
) -> std::io::Result<oneshot::Receiver<()>> {
    let (wish, wished) = oneshot::channel();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let (mut signals, hangup) = {
        let _inside = runtime.enter();
        (StopSignals::listen()?, signal(SignalKind::hangup())?)
    };
    let orphaned = if exit_with_stdin { Some(stdin_end()?) } else { None };
    std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
        runtime.block_on(async move {
            tokio::select! {
                () = signals.received() => {}
                () = ended(orphaned) => tracing::warn!("parent process ended: stopping the node"),
                () = terminal_closed(hangup, Arc::new(reload)) => {
                    tracing::warn!("terminal closed: stopping the node");
                }
            }
            let _ = wish.send(());
            signals.received().await;
            tracing::warn!("second stop signal: exiting without waiting for clients");
            log_queue::exit(130);
        });
    })?;
    Ok(wished)
}

/// Reloads at each SIGHUP. A closed terminal sends that signal, too: then this returns.
async fn terminal_closed(mut hangup: Signal, reload: Arc<impl Fn() + Send + Sync + 'static>) {
    let had_terminal = std::io::stderr().is_terminal();
    while hangup.recv().await.is_some() {
        if had_terminal && !std::io::stderr().is_terminal() {
            return;
        }
        let reload = Arc::clone(&reload);
        let thread = std::thread::Builder::new().name("reload".to_owned());
        if let Err(error) = thread.spawn(move || reload()) {
            tracing::error!(%error, "cannot reload: no thread available");
        }
    }
    std::future::pending().await
}

/// Reports the end of standard input. Reads it on a separate thread, because that blocks.
fn stdin_end() -> std::io::Result<oneshot::Receiver<()>> {
    let (end, ended) = oneshot::channel();
    std::thread::Builder::new().name("stdin".to_owned()).spawn(move || {
        let mut stdin = std::io::stdin().lock();
        let mut ignored = [0_u8; 256];
        while matches!(stdin.read(&mut ignored), Ok(read) if read > 0) {}
        let _ = end.send(());
    })?;
    Ok(ended)
}

async fn ended(orphaned: Option<oneshot::Receiver<()>>) {
    match orphaned {
        Some(orphaned) => {
            let _ = orphaned.await;
        }
        None => std::future::pending().await,
    }
}
