//! Repeats `INFO` when a single sample can't distinguish healthy replication from broken replication.
//!
//! A replica acknowledges its offset once a second, so on a busy master it always seems to lack the latest writes. A
//! replica that waits out `repl-diskless-sync-delay` looks like a replica that can't connect.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::answers::parse_info_reply;
use super::command::ReadOnlyCommand;
use super::refusal::QueryError;
use super::session::RedisSession;
use crate::workload::{Answers, Fields};

/// The longest wait for a first sync to start. It covers the default `repl-diskless-sync-delay` of 5 seconds and the
/// timers of master and replica.
pub(super) const MAX_WAIT: Duration = Duration::from_secs(8);
/// The longest wait for replicas to acknowledge the replication offset that the master reported in its first `INFO`.
const ACKNOWLEDGEMENT_WAIT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The most times that `INFO` is repeated while a replica's sync is in progress but has received no data.
const SYNC_SAMPLES: usize = 10;
const SYNC_POLL_INTERVAL: Duration = Duration::from_millis(60);

/// Repeats `INFO` and updates `answers` until replication looks healthy or the waiting time is over.
pub(super) async fn poll_info_until_replication_is_healthy_or_timeout(
    session: &mut RedisSession<'_>,
    answers: &mut Answers,
) -> Result<(), QueryError> {
    let began = Instant::now();
    poll_info_briefly_while_sync_has_no_data(session, answers).await?;
    while answers.is_replica_that_never_reached_its_master()
        && !answers.has_uptime_under_ten_seconds()
        && began.elapsed() < MAX_WAIT
    {
        sleep(POLL_INTERVAL).await;
        answers.info = parse_info_reply(&session.run_command_and_log_in_if_required(ReadOnlyCommand::Info).await?);
        poll_info_briefly_while_sync_has_no_data(session, answers).await?;
    }
    while is_waiting_for_replica_acknowledgement(answers) && began.elapsed() < ACKNOWLEDGEMENT_WAIT {
        sleep(POLL_INTERVAL).await;
        let later = parse_info_reply(&session.run_command_and_log_in_if_required(ReadOnlyCommand::Info).await?);
        answers.info = update_replica_lines_from_later_info(&answers.info, &later);
    }
    Ok(())
}

/// Repeats `INFO` while a sync is in progress but has received no data. A replica that its master rejects briefly
/// reports such a sync during each attempt.
async fn poll_info_briefly_while_sync_has_no_data(
    session: &mut RedisSession<'_>,
    answers: &mut Answers,
) -> Result<(), QueryError> {
    for _ in 0..SYNC_SAMPLES {
        let info = &answers.info;
        if info.number("master_sync_in_progress") != Some(1) || info.number("master_sync_read_bytes") > Some(0) {
            break;
        }
        sleep(SYNC_POLL_INTERVAL).await;
        answers.info = parse_info_reply(&session.run_command_and_log_in_if_required(ReadOnlyCommand::Info).await?);
    }
    Ok(())
}

fn is_waiting_for_replica_acknowledgement(answers: &Answers) -> bool {
    !answers.has_uptime_under_ten_seconds()
        && answers.list_lagging_replicas().iter().any(|replica| !replica.has_stopped_acknowledging())
}

/// Returns the master's earlier `INFO` with its per-replica lines taken from the later `INFO`. The replicas' later
/// acknowledgements can then be compared with the master's earlier offset.
fn update_replica_lines_from_later_info(earlier_info: &Fields, later_info: &Fields) -> Fields {
    let master_fields = earlier_info.iter().filter(|(name, _)| !Answers::is_replica_info_field(name));
    let replicas = later_info.iter().filter(|(name, _)| Answers::is_replica_info_field(name));
    master_fields.chain(replicas).map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}
