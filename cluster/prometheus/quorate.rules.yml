# Alerts for a cluster that is scraped as the job `quorate`. Each names its page in docs/operations.
# `promtool test rules cluster/prometheus/quorate.test.yml` shows when each fires.

groups:
  - name: quorate
    rules:
      # 1. Look at once.
      - alert: QuorateNoLeader
        expr: quorate_raft_leader{job="quorate"} == 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has no leader: admin changes are rejected, and requests fail once its lease expires"
          runbook: docs/operations/lost-quorum.md
      - alert: QuorateNotFresh
        expr: quorate_lease_left_seconds{job="quorate"} <= 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has had no quorum for longer than the revocation bound: it rejects requests"
          runbook: docs/operations/lost-quorum.md
      - alert: QuorateReplicasDiffer
        expr: quorate_replicas_differing{job="quorate"} > 0
        labels: {severity: page}
        annotations:
          summary: "the state of {{ $labels.instance }} differs from that of {{ $value }} other voters"
          runbook: docs/operations/corruption.md
      - alert: QuorateInvariantBroken
        expr: quorate_ledger_invariant_broken{job="quorate"} > 0
        labels: {severity: page}
        annotations:
          summary: "the ledger of {{ $labels.instance }} breaks an invariant, so a budget may be wrong"
          runbook: docs/operations/corruption.md
      - alert: QuorateOverspends
        expr: increase(quorate_requests_overspending_total{job="quorate"}[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is overspending budgets: it serves open keys without a quorum"
          runbook: docs/operations/lost-quorum.md

      # 2. Look today: one more failure would be seen.
      - alert: QuorateNodeDown
        expr: up{job="quorate"} == 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          runbook: docs/operations/lost-node.md
      # By the node that sees most: one that is cut off counts too few. A node that drains counts as gone. One or two nodes never tolerate a failure.
      # To drain and replace a node takes minutes, and is no reason to wake anybody.
      - alert: QuorateToleratesNoFailure
        expr: |
          max by (job) (quorate_cluster_tolerance{job="quorate"}) < 1
            and count by (job) (up{job="quorate"}) > 2
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "voters are down or drained: one more failure would lose the quorum"
          runbook: docs/operations/lost-node.md
      - alert: QuorateFallsBehind
        expr: |
          max by (job) (quorate_raft_committed_index{job="quorate"}) - on (job) group_right () quorate_raft_applied_index{job="quorate"} > 1000
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} log entries behind the other nodes"
          runbook: docs/operations/slow-fsync.md
      - alert: QuorateSlowDisk
        expr: histogram_quantile(0.99, rate(quorate_raft_log_sync_seconds_bucket{job="quorate"}[5m])) > 0.1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the p99 fsync latency of {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          runbook: docs/operations/slow-fsync.md
      - alert: QuorateDiskStalls
        expr: increase(quorate_disk_stalls_total{job="quorate"}[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "a disk write on {{ $labels.instance }} took over two seconds: the node avoids leadership"
          runbook: docs/operations/slow-fsync.md
      - alert: QuorateDiskFills
        expr: quorate_disk_used_ratio{job="quorate"} > 0.85
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the disk of {{ $labels.instance }} is used"
          runbook: docs/operations/disk-full.md
      - alert: QuorateClockOff
        expr: abs(quorate_clock_skew_seconds{job="quorate"}) > 0.25
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "the clock of {{ $labels.instance }} differs from the majority's by {{ $value }} s"
          runbook: docs/operations/clock-skew.md
      - alert: QuorateApplyFails
        expr: quorate_apply_failed{job="quorate"} > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot apply the objects file: its log names the cause"
          runbook: docs/apply.md
      - alert: QuorateCopyRefused
        expr: increase(quorate_copies_refused_total{job="quorate"}[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} rejected a peer that uses a copied or outdated data directory"
          runbook: docs/operations/duplicate-node.md
      - alert: QuorateLeaderKeepsChanging
        expr: increase(quorate_raft_leader_changes_total{job="quorate"}[10m]) > 5
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value | humanize }} leader changes within ten minutes"
          runbook: docs/operations/slow-fsync.md
      - alert: QuorateAuthorityEnds
        expr: min by (job) (quorate_authority_until_seconds{job="quorate"} > 0) - time() < 30 * 86400
        labels: {severity: ticket}
        annotations:
          summary: "the certificate authority expires in {{ $value | humanizeDuration }}; nodes will then reject each other"
          runbook: docs/operations/certificates.md
      - alert: QuorateBudgetInDoubt
        expr: max by (job) (quorate_sessions_in_doubt{job="quorate"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "grants of dead nodes are in doubt: they count as spent until they are resolved"
          runbook: docs/operations/lost-node.md
      - alert: QuorateAnswersCut
        expr: sum by (job) (increase(quorate_answers_cut_by_budget_total{job="quorate"}[1h])) > 10
        labels: {severity: ticket}
        annotations:
          summary: "budgets have cut more than ten answers within an hour"
          runbook: docs/errors/cut_by_budget.md
