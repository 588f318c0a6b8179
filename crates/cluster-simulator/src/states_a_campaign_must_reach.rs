//! The cluster states that a campaign must reach.

quorate_simulator::reachable! {
    /// A request was admitted without waiting.
    AdmittedLocally,
    /// A request was admitted after queueing.
    AdmittedInLine,
    /// A request obtained less than its bound, so its output limit was lowered.
    CutShort,
    /// A budget was in central mode, in which the ledger grants request by request.
    CentralMode,
    /// A budget was in central mode during a partition.
    CentralModeWhileCut,
    /// A request was denied because the budget is spent, so that no returned grant could help.
    DeniedSpent,
    /// A request was denied because it is larger than the budget.
    DeniedTooBig,
    /// A request was denied after a round proved that other requests hold the budget.
    DeniedHeld,
    /// A denial reported the grants of silent nodes as in doubt.
    DeniedDoubtful,
    /// A request was denied that only the grants of dead sessions could have covered.
    DeniedInDoubt,
    /// A concurrency limit denied a request.
    DeniedPermit,
    /// A rate limit denied a request.
    DeniedOfBucket,
    /// A request was rejected because the ledger was unreachable.
    Unavailable,
    /// A request reached a node whose lease had expired.
    NotFresh,
    /// A node that could not reach a majority admitted a request.
    MinoritySpent,
    /// A request reserved beyond its node's grants, because its key allows that without a quorum.
    Overspent,
    /// A node crashed with unreported overspend.
    DiedOverspent,
    /// The ledger learned of overspend.
    OverspendTold,
    /// A provider's usage was lost, and the request was charged in full.
    UsageLost,
    /// A provider's response broke off midway, and the provider billed later.
    AnswerBroke,
    /// A provider failed, and nothing was charged.
    ProviderFailed,
    /// A provider never responded, and the request was charged in full.
    ProviderGone,
    /// A provider billed beyond the bound, and the client saw the end of the response.
    Overrun,
    /// A request used more than the estimate that it had reserved.
    BeyondEstimate,
    /// Requests were queued for a rate limit that was in debt.
    WaitedForDebt,
    /// A provider responded only after the node had timed out.
    ProviderHung,
    /// A bill arrived after the window of its reservation had ended.
    BilledLate,
    /// A window ended while requests were queued for it.
    RolledWithLine,
    /// A node received a grant for a window that had not begun.
    GrantedAhead,
    /// A second or later round was in progress.
    LaterRound,
    /// A round waited for a partitioned holder.
    RecallUnanswered,
    /// A node restarted with an old copy of its journal, which leaves its grants in doubt.
    DiskRolledBack,
    /// A node started from an old copy of all its files, and the cluster accepted it.
    OldCopyLetIn,
    /// A node started from an old copy of all its files, and the cluster refused it.
    OldCopyRefused,
    /// A node restarted with a watermark above the unreturned part of its grant.
    Clamped,
    /// The leader or its term changed.
    LeaderChanged,
    /// The leader crashed.
    LeaderCrashed,
    /// Leadership was handed over.
    LeaderTransferred,
    /// A node crashed while it held grants.
    CrashedWithGrant,
    /// A crash lost unsynced writes.
    UnsyncedLost,
    /// A node crashed with its log unsynced, just after sending a message to a peer.
    DiedAnswering,
    /// A node crashed with its journal unsynced, just after sending a request to a provider.
    DiedSpending,
    /// A node crashed just after a sync, before it could report the write.
    DiedUntold,
    /// A node crashed while voting in an election in which two partitions needed its vote.
    VoterDied,
    /// A read was sent to a leader that did not know that it had been replaced.
    FormerLeaderAsked,
    /// A machine vanished without closing its connections.
    Vanished,
    /// A node was paused.
    Paused,
    /// A wall clock jumped back.
    ClockJumpedBack,
    /// Log time jumped forward by more than half an hour.
    LogTimeLeapt,
    /// Log time stood still, because the leader's wall clock was more than half an hour behind it.
    LogTimeStood,
    /// A request was queued for a rate limit while log time stood still.
    WaitedInStandingTime,
    /// A disk's syncs became slow.
    DiskSlow,
    /// The connections between two nodes were reset.
    ConnectionBroke,
    /// A lagging node installed a snapshot.
    SnapshotInstalled,
    /// A node installed a snapshot while it held grants.
    SnapshotInstalledWithGrant,
    /// A session was fenced or closed and its node opened another.
    SessionReopened,
    /// A node completed a drain.
    Drained,
    /// A node joined a cluster under load.
    Joined,
    /// A node was removed.
    Removed,
    /// The removal of the leader was proposed.
    LeaderRemoved,
    /// A node spent a grant before it learned that its session had ended.
    SpentWhenFenced,
    /// A write failed and was certainly not applied.
    WriteUnavailable,
    /// A write ended with an unknown result.
    WriteUnknown,
    /// A write with an unknown result turned out to have been applied.
    UnknownWriteApplied,
    /// A linearizable read succeeded.
    ReadAnswered,
    /// A revocation was acknowledged by all nodes.
    RevokedEverywhere,
    /// A revocation had to wait for leases to expire.
    RevocationWaitedOut,
    /// A revoked key was refused.
    RevokedKeyRefused,
    /// A key was admitted after its revocation was committed, within the bound.
    RevokedKeyWithinBound,
    /// A job could not be opened, and was not sent.
    JobUnsent,
    /// A job was settled after the session that opened it had ended.
    JobOutlivedSession,
    /// A request reserved from a direct grant.
    GrantedDirectly,
    /// A request reserved from a direct grant of a budget that its session had spent from before.
    GrantedDirectlyAgain,
    /// A node restarted with a watermark that only the log had.
    RestartedWithDirectGrant,
    /// An end user's budget denied a request.
    DeniedEndUser,
    /// An idle end user's budget was packed.
    CopyPacked,
    /// An end user's budget was evicted.
    CopyEvicted,
}
