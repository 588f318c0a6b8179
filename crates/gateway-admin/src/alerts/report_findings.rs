//! Proposes what a check has newly found, and what it no longer finds.

use crate::error::AdminError;
use crate::state::{Admin, CONSENSUS_TIMEOUT};
use quorate_alerts::{Command, Finding, Observer};
use quorate_audit::Note;
use quorate_catalog::stored::LEVEL_TENANCY;
use quorate_domain::LogTime;
use std::collections::BTreeSet;

/// So many findings fit in one log entry. The rest are found again by the next check.
const FINDINGS_PER_ENTRY: usize = 200;

impl Admin {
    /// Fires the findings that are new, as alerts that cannot end.
    pub(crate) async fn fire(
        &self,
        findings: impl Iterator<Item = Finding>,
        now: LogTime,
    ) -> Result<(), AdminError> {
        // Fails below level 3, also without findings.
        self.read_alerts(|_| ())?;
        let new: Vec<_> = findings.filter(|it| self.is_new(it, now)).take(FINDINGS_PER_ENTRY).collect();
        if new.is_empty() { Ok(()) } else { self.propose_findings(Command::Fire(new.clone()), &new).await }
    }

    /// Fires the findings that are new, and ends those conditions of `may_end` that no finding confirms.
    pub(super) async fn report_findings(
        &self,
        observer: Observer,
        findings: Vec<Finding>,
        mut may_end: BTreeSet<String>,
        now: LogTime,
    ) -> Result<(), AdminError> {
        if self.require_level(LEVEL_TENANCY).is_err() {
            return self.fire(findings.into_iter(), now).await;
        }
        findings.iter().for_each(|finding| finding.remove_confirmed(&mut may_end));
        let is_unreported = |finding: &Finding| {
            self.is_new(finding, now)
                || self.read_alerts(|it| it.conditions().lacks(observer, finding)) == Ok(true)
        };
        let found: Vec<_> = findings.into_iter().filter(is_unreported).take(FINDINGS_PER_ENTRY).collect();
        let ended: Vec<_> = may_end.into_iter().take(FINDINGS_PER_ENTRY).collect();
        if found.is_empty() && ended.is_empty() {
            return Ok(());
        }
        let new: Vec<_> = found.iter().filter(|it| self.is_new(it, now)).cloned().collect();
        self.propose_findings(Command::Observe { observer, found, ended }, &new).await
    }

    fn is_new(&self, finding: &Finding, now: LogTime) -> bool {
        self.read_alerts(|alerts| alerts.is_new(finding, now)) == Ok(true)
    }

    async fn propose_findings(&self, command: Command, new: &[Finding]) -> Result<(), AdminError> {
        self.replica()?.propose_alerts(command, Note::default(), CONSENSUS_TIMEOUT).await?;
        new.iter().for_each(|it| tracing::info!(kind = it.kind, alert = it.message, "alert fired"));
        Ok(())
    }
}
