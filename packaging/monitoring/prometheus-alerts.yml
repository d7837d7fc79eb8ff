# Alert rules for Prometheus; reference/metrics.md lists them. Scrape every member, witnesses included.
# The rules select from failoverd_problem, the list that "failoverctl status" prints.
# A join with failoverd_build_info keeps only what a member says about its own node.
groups:
  - name: failoverd
    rules:
      - alert: FailoverdDown
        expr: up == 0 and on (job, instance) max_over_time(failoverd_up[1d])
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "failoverd on {{ $labels.instance }} does not answer"

      - alert: FailoverdNoQuorum
        expr: >-
          max by (cluster) (failoverd_problem{code="no_quorum"}) unless on (cluster) failoverd_raft_has_leader == 1
          unless on (cluster) failoverd_problem{code="no_quorum", severity="warning"}
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.cluster }} has no quorum"

      - alert: FailoverdPeerDown
        expr: >-
          max by (cluster, peer) (label_replace(failoverd_problem{code=~"member_unreachable|member_silent", severity!="notice"},
          "peer", "$1", "node", "(.+)") and on (instance, cluster) failoverd_raft_has_leader == 1)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.peer }} of {{ $labels.cluster }} does not respond"

      - alert: FailoverdNoMaster
        expr: >-
          max by (cluster, service) (failoverd_problem{code="no_master"}
          and on (instance, cluster) failoverd_raft_has_leader == 1)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Service {{ $labels.service }} has no master"

      - alert: FailoverdTwoMasters
        expr: >-
          max by (cluster, service) (failoverd_problem{code="two_masters"}
          or increase(failoverd_split_brains_total[1h]) > 0)
        labels: {severity: critical}
        annotations:
          summary: "Service {{ $labels.service }} may have had two masters within the last hour"

      - alert: FailoverdFenced
        expr: >-
          max without (code, severity, node) (failoverd_problem{code="fenced"}
          and on (instance, cluster, node) failoverd_build_info)
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot verify that it has released {{ $labels.service }}"

      - alert: FailoverdCannotFailOver
        expr: >-
          max by (cluster, service) (failoverd_problem{code="cannot_fail_over", severity!="notice"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No node would take over {{ $labels.service }}; failoverctl can-failover says why"

      - alert: FailoverdCommitsBlocked
        expr: >-
          max by (cluster, service) (failoverd_problem{code="commits_blocked"}
          and on (instance, cluster) failoverd_raft_has_leader == 1)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Commits of {{ $labels.service }} are blocked; see failoverctl status"

      - alert: FailoverdUnprotected
        expr: >-
          max by (cluster, service) (failoverd_problem{code="unprotected", severity!="notice"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Commits of {{ $labels.service }} are acknowledged without a standby"

      - alert: FailoverdCommitsEscape
        expr: >-
          max by (cluster, service) (failoverd_problem{code="sync_bypassed"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A setting lets commits of {{ $labels.service }} bypass synchronous replication"

      - alert: FailoverdLossPossible
        expr: >-
          min by (cluster, service) (failoverd_loss_bound_seconds and on (instance, cluster) failoverd_raft_has_leader == 1) > 30
          and on (cluster, service) failoverd_problem{severity!="notice"}
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A failover of {{ $labels.service }} could lose more than 30 s of commits"

      - alert: FailoverdPaused
        expr: >-
          max by (cluster, service) (failoverd_problem{code="paused"})
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Service {{ $labels.service }} is still paused"

      - alert: FailoverdMaintenance
        expr: max by (cluster, node) (failoverd_problem{code="maintenance"})
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is still in maintenance"

      # Every critical problem that has no critical alert of its own, including those of later versions.
      - alert: FailoverdCriticalProblem
        expr: >-
          max by (cluster, service, node, code) (failoverd_problem{severity="critical",
          code!~"no_quorum|log_disk|database_disk|two_masters|fenced|no_master|cannot_fail_over|commits_blocked",
          code!~"address|elastic_ip|repeated_crashes"}
          and on (instance, cluster) failoverd_raft_has_leader == 1
          or failoverd_problem{code="removed"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Critical problem {{ $labels.code }} in {{ $labels.cluster }}; see failoverctl status"

      # Likewise every warning.
      - alert: FailoverdProblem
        expr: >-
          max by (cluster, service, node, code) (failoverd_problem{severity="warning",
          code!~"no_quorum|not_voting|member_unreachable|member_silent|log_disk|database_disk|two_masters|fenced",
          code!~"no_master|paused|cannot_fail_over|commits_blocked|unprotected|sync_bypassed|standby_lags|diverged",
          code!~"database_down|database_unhealthy|check_failing|check_ignored|disk_low|clock_offset|maintenance"}
          and on (instance, cluster) failoverd_raft_has_leader == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Problem {{ $labels.code }} in {{ $labels.cluster }}; see failoverctl status"

      - alert: FailoverdFailedOver
        expr: time() - max by (cluster, service) (failoverd_last_failover_timestamp_seconds) < 900
        labels: {severity: warning}
        annotations:
          summary: "Service {{ $labels.service }} has failed over; see failoverctl history"

      - alert: FailoverdCrashed
        expr: time() - max by (cluster, service) (failoverd_last_crash_timestamp_seconds) < 900
        labels: {severity: warning}
        annotations:
          summary: "The master's database of {{ $labels.service }} has crashed; see failoverctl history"

      - alert: FailoverdCrashesRepeat
        expr: max by (cluster, service) (failoverd_problem{code="repeated_crashes"})
        labels: {severity: critical}
        annotations:
          summary: "The master's database of {{ $labels.service }} has crashed three times or more within an hour"

      # These two last until "failoverctl lost --acknowledge".
      - alert: FailoverdCommitsLost
        expr: max by (cluster, service) (failoverd_unacknowledged_losses) > 0
        labels: {severity: critical}
        annotations:
          summary: "Service {{ $labels.service }} has lost commits; see failoverctl lost"

      # An old master that comes back at once settles the question before this fires.
      - alert: FailoverdLossUnknown
        expr: max by (cluster, service) (failoverd_unacknowledged_possible_losses) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Service {{ $labels.service }} may have lost commits; see failoverctl lost"

      - alert: FailoverdAddressMissing
        expr: >-
          max without (code, severity, node) (failoverd_problem{code="address", severity="critical"}
          and on (instance, cluster, node) failoverd_build_info)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is the master of {{ $labels.service }} without its virtual IPs"

      - alert: FailoverdElasticAddressElsewhere
        expr: >-
          max without (code, severity, node) (failoverd_problem{code="elastic_ip", severity="critical"}
          and on (instance, cluster, node) failoverd_build_info)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The cloud does not confirm the elastic IPs of {{ $labels.service }} at its master"

      - alert: FailoverdCloudUnreachable
        expr: >-
          failoverd_eip_unknown == 1
          and on (instance, cluster, service) (failoverd_problem{code="elastic_ip"}
          and on (instance, cluster, node) failoverd_build_info)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot ask the cloud about {{ $labels.service }}"

      - alert: FailoverdCheckRed
        expr: >-
          failoverd_check_state{state="red"} == 1
          and on (instance, cluster, service) (failoverd_problem{code="check_failing"}
          and on (instance, cluster, node) failoverd_build_info)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Check {{ $labels.check }} of {{ $labels.service }} is failing on {{ $labels.instance }}"

      - alert: FailoverdCheckBroken
        expr: >-
          failoverd_check_broken == 1
          and on (instance, cluster, service) (failoverd_problem{code="check_ignored"}
          and on (instance, cluster, node) failoverd_build_info)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Check {{ $labels.check }} of {{ $labels.service }} gives no result on {{ $labels.instance }}"

      - alert: FailoverdDatabaseUnhealthy
        expr: >-
          max without (code, severity, node) (failoverd_problem{code=~"database_absent|database_down|database_unhealthy", severity!="notice"}
          and on (instance, cluster, node) failoverd_build_info)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The database of {{ $labels.service }} on {{ $labels.instance }} is not healthy"

      - alert: FailoverdStandbyLags
        expr: >-
          max by (cluster, service, node) (failoverd_replication_lag_seconds > 30
          and on (instance, cluster, service, node) failoverd_problem{code="standby_lags", severity!="notice"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is more than 30 s behind the master of {{ $labels.service }}"

      - alert: FailoverdDiverged
        expr: >-
          max by (cluster, service, node) (failoverd_problem{code="diverged"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} has data that the master of {{ $labels.service }} never had"

      - alert: FailoverdDiskFails
        expr: >-
          max without (code, severity, node) (failoverd_problem{code=~"log_disk|database_disk"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "A disk of {{ $labels.instance }} accepts no writes"

      - alert: FailoverdDiskFills
        expr: >-
          max without (code, severity) (failoverd_problem{code="disk_low"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A disk of {{ $labels.node }} is running out of space"

      - alert: FailoverdClocksDiffer
        expr: >-
          max without (code, severity, node) (label_replace(failoverd_problem{code="clock_offset"},
          "peer", "$1", "node", "(.+)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clocks of {{ $labels.instance }} and {{ $labels.peer }} differ by more than a second"

      - alert: FailoverdStalls
        expr: failoverd_loop_stall_seconds_max > 0.5
        labels: {severity: warning}
        annotations:
          summary: "failoverd on {{ $labels.instance }} stalled for more than half a second"

      - alert: FailoverdCertificateExpires
        expr: >-
          failoverd_tls_certificate_expiry_timestamp_seconds - time() < 30 * 86400
          and on (instance, cluster) failoverd_problem{code="certificate"}
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires soon"

      - alert: FailoverdConnectionsRefused
        expr: increase(failoverd_tls_refused_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps refusing connections: {{ $labels.reason }}"

      - alert: FailoverdRequestsRefused
        expr: increase(failoverd_access_refused_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps refusing requests; see failoverctl history"
