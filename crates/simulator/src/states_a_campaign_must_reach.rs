//! The protocol states that a campaign must reach.

crate::reachable! {
    /// A request was admitted at once, from the node's grants.
    AdmittedLocally,
    /// A request was admitted after queueing.
    AdmittedInLine,
    /// A budget entered central mode, in which the ledger grants request by request.
    CentralMode,
    /// A budget left central mode.
    BackToSlices,
    /// A request was denied because the budget is spent, so that no returned grant could help.
    DeniedSpent,
    /// A request was denied because it is larger than the budget.
    DeniedTooBig,
    /// A request was denied after a round proved that other requests hold the budget.
    DeniedHeld,
    /// A denial reported the grants of silent nodes as in doubt.
    DeniedUnanswered,
    /// A request was denied that only the grants of dead sessions could have covered.
    DeniedInDoubt,
    /// A finished round proved nothing about some holders, such as those that were unaware of central mode.
    FirstRound,
    /// A finished round accounted for every holder, which can take a second round.
    LaterRound,
    /// A response to a round did not count, because its node was unaware of a grant.
    AnswerDidNotCount,
    /// A response to a round was lost.
    AnswerLost,
    /// The leader was lost during a round.
    LeaderChangedInRound,
    /// The ledger made a grant for a specific request that had already left the queue.
    GrantedToNobody,
    /// A sync message arrived after a later one of the same session.
    OldMessage,
    /// A sync message arrived twice.
    SameMessage,
    /// A node learned that its session was fenced.
    Fenced,
    /// A command to open a session arrived after a later process of the node had opened one.
    StaleOpening,
    /// A node restarted with its journal and with outstanding grants.
    CrashWithJournal,
    /// A process crashed with requests in flight, and its tally survived.
    CrashWithTally,
    /// A node uploaded its watermarks in more than one command.
    ToldInParts,
    /// A node restarted with outstanding grants but without its journal.
    CrashWithoutJournal,
    /// A node restarted with an old copy of its disk.
    DiskRolledBack,
    /// A node crashed during a journal write, and only part of the write reached the disk.
    TornJournal,
    /// A watermark exceeded the unreturned part of its grant, and the ledger capped it.
    Clamped,
    /// A request settled after its window had ended.
    SettledLate,
    /// A node asked for a grant for queued requests before it had an account for the current window.
    RolledWithLine,
    /// A node received a grant for a window that had not begun.
    GrantedAhead,
    /// A node spent such a grant once the window had begun, before any node had asked for that window again.
    SpentUnasked,
    /// A node crashed with a watermark for a future window, and restarted after that window had begun.
    DiedBeforeItBegan,
    /// A node began to spend in the next window while requests of the previous one were in flight.
    TurnedInFlight,
    /// A rate limit refilled while requests were queued for it.
    LeakedWithLine,
    /// The leader resolved a dead session's share of a rate limit as spent.
    DoubtLeaked,
    /// The ledger skipped a last call that it could not satisfy, and served a later request.
    PassedOver,
    /// A provider billed more than the request's bound.
    Overrun,
    /// A provider did not report its usage.
    UsageMissing,
    /// A request used more than the estimate that it had reserved.
    BeyondEstimate,
    /// Requests were queued for a rate limit that was in debt.
    WaitedForDebt,
    /// A limit was lowered below the amount already granted.
    CutBelowGranted,
    /// A journal write began while requests were queued.
    WaitedForJournal,
    /// A request held one budget while it queued for the next.
    HeldWhileWaiting,
    /// A node drained and returned all of its grants.
    Drained,
    /// A request obtained less than its bound, so its output limit was lowered.
    CutShort,
    /// A request was rejected because the ledger was unreachable.
    Unavailable,
    /// A partitioned node accepted a request beyond its grants, because the key allows overspending.
    Overspent,
    /// A node called the ledger while it was partitioned in one direction only.
    CutOffOneWay,
    /// The leader's clock jumped.
    ClockJumped,
    /// A node with a drifting clock received a grant that expires by that clock.
    LapsesByAWrongClock,
    /// A node installed a snapshot that contained a grant unknown to its wallet.
    SnapshotMidGrant,
    /// A new end user's budget was created on first use.
    MetAtFirstSight,
    /// A command to provision an end user arrived after another had already done so.
    MetTwice,
    /// A direct grant arrived for an account that had spent before, and was evicted.
    AccountRestored,
    /// A machine crashed with a direct grant outstanding.
    CrashWithDirectGrant,
    /// A job was refunded while its budget was in central mode.
    JobRefundedInRound,
    /// A job was refunded after the window of its hold had ended.
    JobRefundedLate,
    /// A job's provider billed more than its hold.
    JobOverran,
    /// A second poller tried to settle a job.
    JobSettledTwice,
    /// A copy of a job's opening arrived after its settlement.
    JobReopened,
    /// A job was refunded because its node did not learn in time that it was open.
    JobUnsent,
    /// A job was settled after the session that opened it had ended.
    JobOutlivedSession,
    /// A job's node died before it sent the job, so the whole hold was charged.
    JobOrphaned,
}
