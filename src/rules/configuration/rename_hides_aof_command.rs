//! An update that renames or disables a command that the append-only file may contain.

use crate::redis::{Applied, has_placeholder};
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::before::ChangeHarm;
use crate::rules::scene::{Scene, StartVariant};
use crate::workload::{Container, Persistence};

rule! {
    /// An update renames a command that the append-only file may hold
    ///
    /// ## What it checks
    /// The rule reports an update whose `rename-command` lines change the name of a write command, if the server keeps an
    /// append-only file on a persistent volume.
    ///
    /// ## Why it matters
    /// The file holds commands by the name that clients used. If one of them is unknown at the next start, the server exits
    /// with "Unknown command reading the append only file". One `FLUSHALL` since the last rewrite is enough.
    ///
    /// ## Fails
    /// ```yaml
    /// # before
    /// args: [--appendonly, "yes"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ---
    /// # after
    /// args: [--appendonly, "yes", --rename-command, FLUSHALL, ""]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// # before
    /// args: [--appendonly, "yes"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ---
    /// # after
    /// args: [--appendonly, "yes", --aclfile, /etc/acl/users.acl]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. `BGREWRITEAOF` before the rollout removes old commands from the file. An ACL rule such as
    /// `-flushall` forbids a command without hiding it.
    ///
    /// ## Sources
    /// redis.conf, "Command renaming".
    pub(crate) struct RenameHidesAofCommand = RuleInfo {
        id: "rename-hides-aof-command",
        group: "configuration",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).cache(AUDIT),
        doors: Doors::ADMISSION,
        change_harm: Some(ChangeHarm::NotLoaded),
    }
}

/// The commands that can appear in an append-only file. These are `ACL CAT write` of Redis 7.0, without those that
/// Redis logs as another command, plus `MULTI`, `EXEC` and `SELECT`.
const AOF_COMMANDS: &str = "append bitfield bitop copy decr decrby del exec flushall flushdb function geoadd georadius \
    georadiusbymember geosearchstore hdel hincrby hmset hset hsetnx incr incrby linsert lmove lpop lpush lpushx lrem lset \
    ltrim move mset msetnx multi persist pexpireat pfadd pfmerge rename renamenx restore rpop rpoplpush rpush rpushx sadd \
    sdiffstore select set setbit setnx setrange sinterstore smove sort srem sunionstore swapdb unlink xack xadd xclaim xdel \
    xgroup xsetid xtrim zadd zdiffstore zincrby zinterstore zpopmax zpopmin zrangestore zrem zremrangebylex zremrangebyrank \
    zremrangebyscore zunionstore";

impl SceneRule for RenameHidesAofCommand {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let Some((before, Persistence::Aof | Persistence::Both)) =
                scene.find_old_server_with_inherited_files(server)
            else {
                continue;
            };
            let persistence = server.config.as_ref().and_then(|config| config.persistence.value());
            if !matches!(persistence, Some(Persistence::Aof | Persistence::Both)) {
                continue;
            }
            let (Some((_, old)), Some((variant, new))) =
                (read_rename_command_directives(before), read_rename_command_directives(server))
            else {
                continue;
            };
            let hidden =
                AOF_COMMANDS.split_whitespace().filter(|command| is_old_command_name_lost(command, &old, &new));
            let hidden: Vec<String> = hidden.map(str::to_uppercase).collect();
            if hidden.is_empty() {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!(
                    "the update renames {}; the server won't start if its append-only file holds the old name",
                    hidden.join(", ")
                ),
            );
            let fix =
                Fix::display("run BGREWRITEAOF on each server before the rollout, or forbid the command by an ACL");
            findings.push(
                Self::finding(workload, &server.name, variant.place_of_directive("rename-command"), message)
                    .with_fix(fix),
            );
        }
    }
}

fn read_rename_command_directives(server: &Container) -> Option<(StartVariant<'_>, Vec<&Applied>)> {
    let variant = StartVariant::list_for_container(server).next()?;
    Some((variant, variant.directive_lines("rename-command")?.collect()))
}

/// Returns true if clients could call `command` before the update under a name that no longer works after it.
fn is_old_command_name_lost(command: &str, old_renames: &[&Applied], new_renames: &[&Applied]) -> bool {
    let (old, new) =
        (command_name_after_renames(command, old_renames), command_name_after_renames(command, new_renames));
    !old.is_empty() && !old.eq_ignore_ascii_case(new) && !has_placeholder(old.as_bytes())
}

fn command_name_after_renames<'a>(command: &'a str, renames: &[&'a Applied]) -> &'a str {
    let mut name = command;
    for rename in renames {
        if let [from, to] = rename.words.as_slice()
            && from.text().is_some_and(|from| from.eq_ignore_ascii_case(name))
        {
            name = to.text().unwrap_or_default();
        }
    }
    name
}

#[cfg(test)]
mod tests {
    use super::RenameHidesAofCommand;
    use crate::rules::testing::{finds, passes};

    const CLAIM: &str =
        "volumeMounts: [{name: data, mountPath: /data}]\nset: {volumeClaimTemplates: [{metadata: {name: data}}]}";

    fn update(old: &str, new: &str) -> String {
        format!("args: [--appendonly, 'yes', {old}]\n{CLAIM}\n---\nargs: [--appendonly, 'yes', {new}]\n{CLAIM}")
    }

    #[test]
    fn finds_any_lost_name_that_clients_could_use() {
        let both = "--rename-command, flushdb, '', --rename-command, FLUSHALL, wipe";
        finds::<RenameHidesAofCommand>(&update("", both), "renames FLUSHALL, FLUSHDB;");
        finds::<RenameHidesAofCommand>(&update("--rename-command, FLUSHALL, wipe", ""), "renames FLUSHALL;");
    }

    #[test]
    fn passes_for_commands_that_cannot_be_in_the_aof() {
        let gone = "--rename-command, FLUSHALL, ''";
        passes::<RenameHidesAofCommand>(&update("", "--rename-command, KEYS, '', --rename-command, CONFIG, ''"));
        passes::<RenameHidesAofCommand>(&update(gone, gone));
        passes::<RenameHidesAofCommand>(&update(gone, ""));
        passes::<RenameHidesAofCommand>(&update("--appendonly, 'no'", gone));
        passes::<RenameHidesAofCommand>(&format!(
            "args: [--appendonly, 'yes']\n---\nargs: [--appendonly, 'yes', {gone}]"
        ));
    }
}
