# When each alert fires, and that a cluster that is well is quiet.

rule_files: [quorate.rules.yml]
evaluation_interval: 15s

tests:
  - name: all is well
    interval: 15s
    input_series:
      - {series: 'up{job="quorate", instance="a"}', values: '1x80'}
      - {series: 'up{job="quorate", instance="b"}', values: '1x80'}
      - {series: 'up{job="quorate", instance="c"}', values: '1x80'}
      - {series: 'quorate_cluster_tolerance{job="quorate", instance="a"}', values: '1x80'}
      - {series: 'quorate_raft_leader{job="quorate", instance="a"}', values: '2x80'}
      - {series: 'quorate_lease_left_seconds{job="quorate", instance="a"}', values: '1.9x80'}
      - {series: 'quorate_replicas_differing{job="quorate", instance="a"}', values: '0x80'}
      - {series: 'quorate_ledger_invariant_broken{job="quorate", instance="a"}', values: '0x80'}
      - {series: 'quorate_requests_overspending_total{job="quorate", instance="a"}', values: '7x80'}
      - {series: 'quorate_raft_committed_index{job="quorate", instance="a"}', values: '0+900x80'}
      - {series: 'quorate_raft_applied_index{job="quorate", instance="b"}', values: '0+895x80'}
      - {series: 'quorate_raft_leader_changes_total{job="quorate", instance="a"}', values: '3x80'}
      - {series: 'quorate_sessions_in_doubt{job="quorate", instance="a"}', values: '0x80'}
      - {series: 'quorate_authority_until_seconds{job="quorate", instance="a"}', values: '9000000x80'}
      - {series: 'quorate_authority_until_seconds{job="quorate", instance="fresh"}', values: '0x80'}
      - {series: 'quorate_disk_stalls_total{job="quorate", instance="a"}', values: '2x80'}
      - {series: 'quorate_copies_refused_total{job="quorate", instance="a"}', values: '1x80'}
      - {series: 'quorate_disk_used_ratio{job="quorate", instance="a"}', values: '0.8x80'}
      - {series: 'quorate_clock_skew_seconds{job="quorate", instance="a"}', values: '-0.02x80'}
      - {series: 'quorate_raft_log_sync_seconds_bucket{job="quorate", instance="a", le="0.01"}', values: '0+99.5x80'}
      - {series: 'quorate_raft_log_sync_seconds_bucket{job="quorate", instance="a", le="+Inf"}', values: '0+100x80'}
    alert_rule_test:
      - {eval_time: 19m, alertname: QuorateNoLeader}
      - {eval_time: 19m, alertname: QuorateNotFresh}
      - {eval_time: 19m, alertname: QuorateReplicasDiffer}
      - {eval_time: 19m, alertname: QuorateOverspends}
      - {eval_time: 19m, alertname: QuorateNodeDown}
      - {eval_time: 19m, alertname: QuorateToleratesNoFailure}
      - {eval_time: 19m, alertname: QuorateFallsBehind}
      - {eval_time: 19m, alertname: QuorateSlowDisk}
      - {eval_time: 19m, alertname: QuorateLeaderKeepsChanging}
      - {eval_time: 19m, alertname: QuorateAuthorityEnds}
      - {eval_time: 19m, alertname: QuorateBudgetInDoubt}
      - {eval_time: 19m, alertname: QuorateDiskStalls}
      - {eval_time: 19m, alertname: QuorateDiskFills}
      - {eval_time: 19m, alertname: QuorateClockOff}
      - {eval_time: 19m, alertname: QuorateCopyRefused}

  - name: one of three is down
    interval: 15s
    input_series:
      - {series: 'up{job="quorate", instance="a"}', values: '1x60'}
      - {series: 'up{job="quorate", instance="b"}', values: '1x60'}
      - {series: 'up{job="quorate", instance="c"}', values: '1 1 0x58'}
      - {series: 'quorate_cluster_tolerance{job="quorate", instance="a"}', values: '1 1 0x58'}
      - {series: 'quorate_cluster_tolerance{job="quorate", instance="b"}', values: '1 1 0x58'}
      - {series: 'quorate_sessions_in_doubt{job="quorate", instance="a"}', values: '0 0 1x80'}
    alert_rule_test:
      - eval_time: 2m
        alertname: QuorateNodeDown
        exp_alerts:
          - exp_labels: {job: quorate, instance: c, severity: ticket}
            exp_annotations: {summary: "c does not respond", runbook: docs/operations/lost-node.md}
      - eval_time: 12m
        alertname: QuorateToleratesNoFailure
        exp_alerts:
          - exp_labels: {job: quorate, severity: page}
            exp_annotations:
              summary: "voters are down or drained: one more failure would lose the quorum"
              runbook: docs/operations/lost-node.md
      - eval_time: 12m
        alertname: QuorateBudgetInDoubt
        exp_alerts:
          - exp_labels: {job: quorate, severity: ticket}
            exp_annotations:
              summary: "grants of dead nodes are in doubt: they count as spent until they are resolved"
              runbook: docs/operations/lost-node.md

  - name: of three voters and a learner a voter is down
    interval: 15s
    input_series:
      - {series: 'up{job="quorate", instance="a"}', values: '1x60'}
      - {series: 'up{job="quorate", instance="b"}', values: '1x60'}
      - {series: 'up{job="quorate", instance="c"}', values: '0x60'}
      - {series: 'up{job="quorate", instance="learner"}', values: '1x60'}
      - {series: 'quorate_cluster_tolerance{job="quorate", instance="a"}', values: '0x60'}
      - {series: 'quorate_cluster_tolerance{job="quorate", instance="b"}', values: '0x60'}
      - {series: 'quorate_cluster_tolerance{job="quorate", instance="learner"}', values: '0x60'}
    alert_rule_test:
      - eval_time: 12m
        alertname: QuorateToleratesNoFailure
        exp_alerts:
          - exp_labels: {job: quorate, severity: page}
            exp_annotations:
              summary: "voters are down or drained: one more failure would lose the quorum"
              runbook: docs/operations/lost-node.md

  - name: a learner is down, and one that has just started hears nobody yet
    interval: 15s
    input_series:
      - {series: 'up{job="quorate", instance="a"}', values: '1x60'}
      - {series: 'up{job="quorate", instance="b"}', values: '1x60'}
      - {series: 'up{job="quorate", instance="c"}', values: '1x60'}
      - {series: 'up{job="quorate", instance="learner"}', values: '0x60'}
      - {series: 'quorate_cluster_tolerance{job="quorate", instance="a"}', values: '1x60'}
      - {series: 'quorate_cluster_tolerance{job="quorate", instance="b"}', values: '-1x60'}
    alert_rule_test:
      - {eval_time: 14m, alertname: QuorateToleratesNoFailure}

  - name: a node alone
    interval: 15s
    input_series:
      - {series: 'up{job="quorate", instance="a"}', values: '1x60'}
      - {series: 'quorate_cluster_tolerance{job="quorate", instance="a"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 14m, alertname: QuorateToleratesNoFailure}

  - name: one of five is down
    interval: 15s
    input_series:
      - {series: 'up{job="quorate", instance="a"}', values: '1x60'}
      - {series: 'up{job="quorate", instance="b"}', values: '1x60'}
      - {series: 'up{job="quorate", instance="c"}', values: '1x60'}
      - {series: 'up{job="quorate", instance="d"}', values: '1x60'}
      - {series: 'up{job="quorate", instance="e"}', values: '0x60'}
      - {series: 'quorate_cluster_tolerance{job="quorate", instance="a"}', values: '1x60'}
    alert_rule_test:
      - {eval_time: 14m, alertname: QuorateToleratesNoFailure}

  - name: the majority is gone
    interval: 15s
    input_series:
      - {series: 'quorate_raft_leader{job="quorate", instance="a"}', values: '2 2 0x10'}
      - {series: 'quorate_lease_left_seconds{job="quorate", instance="a"}', values: '1.9 1.9 0x10'}
      - {series: 'quorate_requests_overspending_total{job="quorate", instance="a"}', values: '0 0 0+10x10'}
    alert_rule_test:
      - eval_time: 1m
        alertname: QuorateNoLeader
        exp_alerts:
          - exp_labels: {job: quorate, instance: a, severity: page}
            exp_annotations:
              summary: "a has no leader: admin changes are rejected, and requests fail once its lease expires"
              runbook: docs/operations/lost-quorum.md
      - eval_time: 1m
        alertname: QuorateNotFresh
        exp_alerts:
          - exp_labels: {job: quorate, instance: a, severity: page}
            exp_annotations:
              summary: "a has had no quorum for longer than the revocation bound: it rejects requests"
              runbook: docs/operations/lost-quorum.md
      - eval_time: 2m
        alertname: QuorateOverspends
        exp_alerts:
          - exp_labels: {job: quorate, instance: a, severity: page}
            exp_annotations:
              summary: "a is overspending budgets: it serves open keys without a quorum"
              runbook: docs/operations/lost-quorum.md

  - name: a replica differs
    interval: 15s
    input_series:
      - {series: 'quorate_replicas_differing{job="quorate", instance="a"}', values: '0 1'}
    alert_rule_test:
      - eval_time: 15s
        alertname: QuorateReplicasDiffer
        exp_alerts:
          - exp_labels: {job: quorate, instance: a, severity: page}
            exp_annotations:
              summary: "the state of a differs from that of 1 other voters"
              runbook: docs/operations/corruption.md

  - name: an invariant is broken
    interval: 15s
    input_series:
      - {series: 'quorate_ledger_invariant_broken{job="quorate", instance="a"}', values: '0 1'}
    alert_rule_test:
      - eval_time: 15s
        alertname: QuorateInvariantBroken
        exp_alerts:
          - exp_labels: {job: quorate, instance: a, severity: page}
            exp_annotations:
              summary: "the ledger of a breaks an invariant, so a budget may be wrong"
              runbook: docs/operations/corruption.md

  - name: a disk is slow
    interval: 15s
    input_series:
      - {series: 'quorate_raft_committed_index{job="quorate", instance="a"}', values: '0+900x80'}
      - {series: 'quorate_raft_applied_index{job="quorate", instance="b"}', values: '0+800x80'}
      - {series: 'quorate_raft_log_sync_seconds_bucket{job="quorate", instance="b", le="0.05"}', values: '0+90x80'}
      - {series: 'quorate_raft_log_sync_seconds_bucket{job="quorate", instance="b", le="0.2"}', values: '0+100x80'}
      - {series: 'quorate_raft_log_sync_seconds_bucket{job="quorate", instance="b", le="+Inf"}', values: '0+100x80'}
      - {series: 'quorate_raft_leader_changes_total{job="quorate", instance="b"}', values: '0+1x80'}
    alert_rule_test:
      - eval_time: 15m
        alertname: QuorateFallsBehind
        exp_alerts:
          - exp_labels: {job: quorate, instance: b, severity: ticket}
            exp_annotations:
              summary: "b is 6000 log entries behind the other nodes"
              runbook: docs/operations/slow-fsync.md
      - eval_time: 15m
        alertname: QuorateSlowDisk
        exp_alerts:
          - exp_labels: {job: quorate, instance: b, severity: ticket}
            exp_annotations:
              summary: "the p99 fsync latency of b is 185ms"
              runbook: docs/operations/slow-fsync.md
      - eval_time: 15m
        alertname: QuorateLeaderKeepsChanging
        exp_alerts:
          - exp_labels: {job: quorate, instance: b, severity: ticket}
            exp_annotations:
              summary: "b saw 40 leader changes within ten minutes"
              runbook: docs/operations/slow-fsync.md

  - name: a virtual machine was cloned
    interval: 15s
    input_series:
      - {series: 'quorate_copies_refused_total{job="quorate", instance="a"}', values: '0 0 2x40'}
    alert_rule_test:
      - eval_time: 2m
        alertname: QuorateCopyRefused
        exp_alerts:
          - exp_labels: {job: quorate, instance: a, severity: ticket}
            exp_annotations:
              summary: "a rejected a peer that uses a copied or outdated data directory"
              runbook: docs/operations/duplicate-node.md

  - name: a machine fails slowly
    interval: 15s
    input_series:
      - {series: 'quorate_disk_stalls_total{job="quorate", instance="c"}', values: '0 0 1x40'}
      - {series: 'quorate_disk_used_ratio{job="quorate", instance="c"}', values: '0.9x40'}
      - {series: 'quorate_clock_skew_seconds{job="quorate", instance="c"}', values: '-1.5x40'}
    alert_rule_test:
      - eval_time: 8m
        alertname: QuorateDiskStalls
        exp_alerts:
          - exp_labels: {job: quorate, instance: c, severity: ticket}
            exp_annotations:
              summary: "a disk write on c took over two seconds: the node avoids leadership"
              runbook: docs/operations/slow-fsync.md
      - eval_time: 8m
        alertname: QuorateDiskFills
        exp_alerts:
          - exp_labels: {job: quorate, instance: c, severity: ticket}
            exp_annotations: {summary: "90% of the disk of c is used", runbook: docs/operations/disk-full.md}
      - eval_time: 8m
        alertname: QuorateClockOff
        exp_alerts:
          - exp_labels: {job: quorate, instance: c, severity: ticket}
            exp_annotations: {summary: "the clock of c differs from the majority's by 1.5 s", runbook: docs/operations/clock-skew.md}

  - name: the authority runs out
    interval: 15s
    input_series:
      - {series: 'quorate_authority_until_seconds{job="quorate", instance="a"}', values: '864060x40'}
      - {series: 'quorate_authority_until_seconds{job="quorate", instance="b"}', values: '864060x40'}
    alert_rule_test:
      - eval_time: 1m
        alertname: QuorateAuthorityEnds
        exp_alerts:
          - exp_labels: {job: quorate, severity: ticket}
            exp_annotations:
              summary: "the certificate authority expires in 10d 0h 0m 0s; nodes will then reject each other"
              runbook: docs/operations/certificates.md

  - name: the objects file is invalid
    interval: 15s
    input_series:
      - {series: 'quorate_apply_failed{job="quorate", instance="a"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 1m, alertname: QuorateApplyFails}
      - eval_time: 3m
        alertname: QuorateApplyFails
        exp_alerts:
          - exp_labels: {job: quorate, instance: a, severity: ticket}
            exp_annotations: {summary: "a cannot apply the objects file: its log names the cause", runbook: docs/apply.md}

  - name: budgets cut an answer a minute
    interval: 1m
    input_series:
      - {series: 'quorate_answers_cut_by_budget_total{job="quorate", instance="a"}', values: '0+1x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: QuorateAnswersCut}
      - eval_time: 15m
        alertname: QuorateAnswersCut
        exp_alerts:
          - exp_labels: {job: quorate, severity: ticket}
            exp_annotations:
              summary: "budgets have cut more than ten answers within an hour"
              runbook: docs/errors/cut_by_budget.md
