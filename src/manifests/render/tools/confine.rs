//! Starts Helm or Kustomize without the user's environment and without network access.

use std::env;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::thread;

/// A proxy address that always fails, because no connection to port 0 succeeds. Go bypasses proxies for loopback
/// addresses, so the seccomp socket filter is the stronger barrier.
const DEAD_PROXY: &str = "http://0.0.0.0:0";
/// The value of `GOGC`. Helm and Kustomize are short-lived, and by default spend a sixth of their time collecting
/// garbage.
const GO_GC_PERCENT: &str = "400";
/// The environment variables that a version manager's shim or a snap needs to find the real program.
const LAUNCHER_VARIABLES: [&str; 3] = ["HOME", "ASDF_DATA_DIR", "MISE_DATA_DIR"];

/// Finds the executable `name` in the absolute folders of `PATH`; `None` if it is not installed there.
pub(crate) fn find_program_on_path(name: &str) -> Option<PathBuf> {
    let name = format!("{name}{}", env::consts::EXE_SUFFIX);
    list_absolute_folders_in_path_variable()
        .into_iter()
        .map(|folder| folder.join(&name))
        .find(|file| is_executable_file(file))
}

/// Starts a command offline, with `temp_root` as its working and home folder. `child_programs` are the programs that
/// the command itself will start.
pub(crate) fn spawn_offline(command: &mut Command, temp_root: &Path, child_programs: &[PathBuf]) -> io::Result<Child> {
    let explicit_variables: Vec<(OsString, OsString)> =
        command.get_envs().filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned()))).collect();
    command.env_clear().envs(explicit_variables).current_dir(temp_root);
    command.env("PATH", env::join_paths(list_absolute_folders_in_path_variable()).unwrap_or_default());
    command.env("HOME", temp_root).env("TMPDIR", temp_root).env("GIT_ALLOW_PROTOCOL", "none");
    command.env("HTTP_PROXY", DEAD_PROXY).env("HTTPS_PROXY", DEAD_PROXY);
    command.env("GOGC", GO_GC_PERCENT);
    let programs = [child_programs, &[PathBuf::from(command.get_program())]].concat();
    let has_snap = programs.iter().any(|program| is_snap_program(program));
    if has_snap || programs.iter().any(|program| is_version_manager_shim(program)) {
        for name in LAUNCHER_VARIABLES {
            command.envs(env::var_os(name).map(|value| (name, value)));
        }
    }
    // A snap starts through a privileged launcher, which can't run under a seccomp filter.
    if has_snap {
        return command.spawn();
    }
    // A seccomp filter stays on the thread that installs it and on that thread's children, so a separate thread starts
    // the command.
    thread::scope(|scope| {
        let starter = thread::Builder::new().spawn_scoped(scope, || {
            let _ = forbid_internet_sockets(); // Without seccomp, the other barriers remain.
            command.spawn()
        })?;
        starter.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Lists the absolute folders of `PATH`. A relative folder could find a program in the checked repository.
fn list_absolute_folders_in_path_variable() -> Vec<PathBuf> {
    env::split_paths(&env::var_os("PATH").unwrap_or_default()).filter(|folder| folder.is_absolute()).collect()
}

fn is_executable_file(file: &Path) -> bool {
    let Ok(metadata) = fs::metadata(file) else { return false };
    #[cfg(unix)]
    if std::os::unix::fs::MetadataExt::mode(&metadata) & 0o111 == 0 {
        return false;
    }
    metadata.is_file()
}

fn is_snap_program(program: &Path) -> bool {
    fs::canonicalize(program).is_ok_and(|real| real.file_name() == Some(OsStr::new("snap")))
}

fn is_version_manager_shim(program: &Path) -> bool {
    program.parent().is_some_and(|folder| folder.ends_with("shims"))
}

#[cfg(target_os = "linux")]
fn forbid_internet_sockets() -> Result<(), seccompiler::Error> {
    use seccompiler::{
        BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter, SeccompRule,
    };

    let local = u64::from(libc::AF_UNIX.unsigned_abs());
    let is_not_local = SeccompCondition::new(0, SeccompCmpArgLen::Dword, SeccompCmpOp::Ne, local)?;
    #[allow(clippy::useless_conversion, reason = "the number has 32 bits on some targets")]
    let rules = [(i64::from(libc::SYS_socket), vec![SeccompRule::new(vec![is_not_local])?])];
    let refusal = SeccompAction::Errno(libc::EACCES.unsigned_abs());
    let filter = SeccompFilter::new(rules.into(), SeccompAction::Allow, refusal, env::consts::ARCH.try_into()?)?;
    seccompiler::apply_filter(&BpfProgram::try_from(filter)?)
}

#[cfg(not(target_os = "linux"))]
fn forbid_internet_sockets() -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}
