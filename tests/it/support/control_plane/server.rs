//! Servers of a run, which end when it does, however it ends.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Sender, channel};
use std::sync::{LazyLock, Mutex};
use std::time::{Duration, Instant};

/// How a server ends when the tests do.
#[derive(Debug, Clone, Copy)]
enum Leash {
    Kill,
    Terminate,
}

/// A server, ended by its own process id when dropped.
#[derive(Debug)]
pub(crate) struct Server {
    name: String,
    child: Child,
    log: PathBuf,
    leash: Leash,
}

impl Server {
    /// Starts `command` with its output in `<dir>/<name>.log`.
    pub(crate) fn start(name: &str, command: &Command, dir: &Path) -> Result<Self, String> {
        Self::start_with(Leash::Kill, name, command, dir)
    }

    /// Likewise, but ended by SIGTERM: for a script that tidies up behind itself.
    pub(crate) fn start_tidy(name: &str, command: &Command, dir: &Path) -> Result<Self, String> {
        Self::start_with(Leash::Terminate, name, command, dir)
    }

    fn start_with(leash: Leash, name: &str, command: &Command, dir: &Path) -> Result<Self, String> {
        let log = dir.join(format!("{name}.log"));
        let file = fs::File::options().create(true).append(true).open(&log);
        let file = file.map_err(|error| format!("{}: {error}", log.display()))?;
        let again = file.try_clone().map_err(|error| error.to_string())?;
        let mut leashed = leashed(leash, command);
        leashed.stdin(Stdio::null()).stdout(file).stderr(again);
        let child = spawn(leashed).map_err(|error| format!("{name}: {error}"))?;
        Ok(Self { name: name.to_owned(), child, log, leash })
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// An error with the end of the log, once the server has ended by itself.
    pub(crate) fn check_alive(&mut self) -> Result<(), String> {
        match self.child.try_wait() {
            Ok(None) => Ok(()),
            Ok(Some(status)) => {
                let log = self.log();
                let tail: Vec<&str> = log.lines().rev().take(8).collect();
                let tail: Vec<&str> = tail.into_iter().rev().collect();
                Err(format!("{} ended with {status}: {}", self.name, tail.join("\n")))
            }
            Err(error) => Err(error.to_string()),
        }
    }

    /// Asks the server to end (SIGTERM) and waits for it.
    pub(crate) fn terminate(&mut self) {
        let pid = self.child.id().to_string();
        let asked = Command::new("kill").args(["-TERM", &pid]).status();
        if asked.is_ok_and(|status| status.success()) {
            let started = Instant::now();
            while started.elapsed() < Duration::from_secs(20) {
                if !matches!(self.child.try_wait(), Ok(None)) {
                    return;
                }
                std::thread::park_timeout(Duration::from_millis(20));
            }
        }
        self.kill();
    }

    fn kill(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        match self.leash {
            Leash::Kill => self.kill(),
            Leash::Terminate => self.terminate(),
        }
    }
}

/// The same command, killed by the kernel when the thread that started it ends. Without setpriv, as on macOS, a
/// shell beside it watches the test process.
fn leashed(leash: Leash, command: &Command) -> Command {
    static SETPRIV: LazyLock<bool> = LazyLock::new(|| {
        Command::new("setpriv").args(["--pdeathsig", "KILL", "true"]).status().is_ok_and(|status| status.success())
    });
    let signal = match leash {
        Leash::Kill => "KILL",
        Leash::Terminate => "TERM",
    };
    let mut leashed = if *SETPRIV {
        let mut leashed = Command::new("setpriv");
        leashed.args(["--pdeathsig", signal, "--"]).arg(command.get_program());
        leashed
    } else {
        let watch = format!("while kill -0 $$; do kill -0 $PPID || kill -{signal} $$; sleep 1; done");
        let mut leashed = Command::new("sh");
        leashed.args(["-c", &format!(r#"({watch}) 2>/dev/null & exec "$@""#), "sh"]).arg(command.get_program());
        leashed
    };
    leashed.args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => leashed.env(name, value),
            None => leashed.env_remove(name),
        };
    }
    leashed
}

type Order = (Command, Sender<std::io::Result<Child>>);

/// Starts a process from a thread that lives as long as the test process: the kernel's signal on a parent's death
/// follows the starting thread, and test threads end with their test.
fn spawn(command: Command) -> std::io::Result<Child> {
    static SPAWNER: LazyLock<Mutex<Sender<Order>>> = LazyLock::new(|| {
        let (sender, orders) = channel::<Order>();
        std::thread::spawn(move || {
            for (mut command, answer) in orders {
                drop(answer.send(command.spawn()));
            }
        });
        Mutex::new(sender)
    });
    let (answer, child) = channel();
    let sender = SPAWNER.lock().unwrap_or_else(std::sync::PoisonError::into_inner).clone();
    sender.send((command, answer)).map_err(|_| std::io::ErrorKind::BrokenPipe)?;
    child.recv().map_err(|_| std::io::ErrorKind::BrokenPipe)?
}
