//! Records the queries that a simulated script makes about its container, with their results. The script behaves the
//! same in any container that gives the same results.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;

use crate::budget::{Meter, estimate_bytes_in_memory};
use crate::shell::{ContainerAtStartup, ImageCommandBehaviour, PartialText, PathEntry, TextShape};

/// The maximum size in bytes of the log of a script's queries about its container. A larger log is discarded.
const MAX_BYTES: usize = 192 << 10;

/// A closure that repeats one recorded query against a container, and returns true if the result is unchanged.
type Check = Box<dyn Fn(&dyn ContainerAtStartup) -> bool + Send + Sync>;

/// The queries about files and variables that one simulated script made to its container, with their results.
#[derive(Default)]
pub(super) struct QueryLog {
    checks: Vec<Check>,
    /// The estimated memory that the query log uses, in bytes.
    pub(super) bytes: usize,
}

impl QueryLog {
    /// Repeats a script's recorded queries about files and variables against `container`, and returns true if all
    /// results are unchanged. The queries run in the script's order and stop at the first difference, so they cause no
    /// look-up that the script would not cause.
    pub(super) fn replay_gives_same_results_in(&self, container: &dyn ContainerAtStartup) -> bool {
        self.checks.iter().all(|check| check(container))
    }
}

/// A `ContainerAtStartup` that forwards each query to another `ContainerAtStartup` and records the result.
pub(super) struct QueryRecorder<'a> {
    world: &'a dyn ContainerAtStartup,
    /// The queries recorded so far, with their results; `None` once the log has exceeded `MAX_BYTES` and was discarded.
    log: RefCell<Option<QueryLog>>,
    /// For each query method, the arguments (such as paths or variable names) already in the log, so that a query which
    /// a script repeats is recorded only once.
    recorded_arguments: RefCell<BTreeMap<&'static str, BTreeSet<String>>>,
}

impl<'a> QueryRecorder<'a> {
    pub(super) fn new(container: &'a dyn ContainerAtStartup) -> Self {
        Self { world: container, log: RefCell::new(Some(QueryLog::default())), recorded_arguments: RefCell::default() }
    }

    /// Returns the recorded queries; `None` if the log grew too large.
    pub(super) fn into_query_log_unless_too_large(self) -> Option<QueryLog> {
        self.log.into_inner()
    }

    fn query_and_record<T>(
        &self,
        query_name: &'static str,
        argument: &str,
        query: fn(&dyn ContainerAtStartup, &str) -> T,
    ) -> T
    where
        T: Clone + Eq + Hash + Send + Sync + 'static,
    {
        let answer = query(self.world, argument);
        let mut recorded = self.recorded_arguments.borrow_mut();
        let arguments = recorded.entry(query_name).or_default();
        if self.is_recording() && !arguments.contains(argument) {
            arguments.insert(argument.to_owned());
            self.record_query_with_replay_check(
                (argument.to_owned(), answer.clone()),
                move |world, (argument, answer)| query(world, argument) == *answer,
            );
        }
        answer
    }

    fn is_recording(&self) -> bool {
        self.log.borrow().is_some()
    }

    fn record_query_with_replay_check<T>(
        &self,
        arguments_and_result: T,
        gives_same_result: impl Fn(&dyn ContainerAtStartup, &T) -> bool + Send + Sync + 'static,
    ) where
        T: Hash + Send + Sync + 'static,
    {
        let Some(mut transcript) = self.log.take() else { return };
        transcript.bytes += size_of::<(Check, T)>() + estimate_bytes_in_memory(&arguments_and_result);
        transcript.checks.push(Box::new(move |world| gives_same_result(world, &arguments_and_result)));
        self.log.replace((transcript.bytes <= MAX_BYTES).then_some(transcript));
    }
}

// The lint ensures that every `ContainerAtStartup` method is overridden, since a default method would not be recorded.
#[deny(clippy::missing_trait_methods)]
impl ContainerAtStartup for QueryRecorder<'_> {
    fn budget_meter(&self) -> &Meter {
        self.world.budget_meter()
    }

    fn look_up_path(&self, path: &str) -> PathEntry {
        self.query_and_record("look", path, |world, path| world.look_up_path(path))
    }

    fn list_folder_if_known_and_unchangeable(&self, folder: &str) -> Option<Vec<String>> {
        self.query_and_record("list", folder, |world, folder| world.list_folder_if_known_and_unchangeable(folder))
    }

    fn is_in_read_only_mount(&self, path: &str) -> bool {
        self.query_and_record("is_given", path, |world, path| world.is_in_read_only_mount(path))
    }

    fn is_symlink_created_by_volume_mount(&self, path: &str) -> bool {
        self.query_and_record("is_link", path, |world, path| world.is_symlink_created_by_volume_mount(path))
    }

    fn is_writable(&self, path: &str) -> Option<bool> {
        self.query_and_record("is_writable", path, |world, path| world.is_writable(path))
    }

    fn is_executable(&self, path: &str) -> bool {
        self.query_and_record("is_executable", path, |world, path| world.is_executable(path))
    }

    fn to_volume_qualified_path(&self, path: &str) -> String {
        self.query_and_record("locate", path, |world, path| world.to_volume_qualified_path(path))
    }

    fn look_up_volume_qualified_path(&self, location: &str) -> PathEntry {
        self.query_and_record("look_at_location", location, |world, location| {
            world.look_up_volume_qualified_path(location)
        })
    }

    fn environment_variable(&self, name: &str) -> PartialText {
        self.query_and_record("variable", name, |world, name| world.environment_variable(name))
    }

    fn is_variable_certainly_unset(&self, name: &str) -> bool {
        self.query_and_record("lacks_variable", name, |world, name| world.is_variable_certainly_unset(name))
    }

    fn assumes_variable_is_unset(&self, name: &str) -> bool {
        self.query_and_record("assumes_unset", name, |world, name| world.assumes_variable_is_unset(name))
    }

    fn treats_symlink_as_copy(&self) -> bool {
        self.query_and_record("assumes_link_is_copy", "", |world, _| world.treats_symlink_as_copy())
    }

    fn assumes_grep_of_redis_cli_reply_is_one_address(&self) -> bool {
        self.query_and_record("assumes_one_address", "", |world, _| {
            world.assumes_grep_of_redis_cli_reply_is_one_address()
        })
    }

    fn assumes_value_has_no_line_break(&self, line_start: &str) -> bool {
        self.query_and_record("assumes_one_line", line_start, |world, line_start| {
            world.assumes_value_has_no_line_break(line_start)
        })
    }

    fn shape_implied_by_variable_name(&self, name: &str) -> TextShape {
        self.query_and_record("shape_of_variable", name, |world, name| world.shape_implied_by_variable_name(name))
    }

    fn find_known_image_command(&self, name: &str, arguments: &[PartialText]) -> Option<ImageCommandBehaviour> {
        let answer = self.world.find_known_image_command(name, arguments);
        if self.is_recording() {
            let entry = (name.to_owned(), arguments.to_vec(), answer.clone());
            self.record_query_with_replay_check(entry, |world, (name, arguments, answer)| {
                world.find_known_image_command(name, arguments) == *answer
            });
        }
        answer
    }
}
