# SPDX-License-Identifier: Apache-2.0
# Alerts for coordinators, including standbys, that Prometheus scrapes under the job name "quorumseal".
# Investigate a critical alert immediately, and a warning on the same day.
groups:
  - name: quorumseal
    rules:
      - alert: QuorumsealDown
        expr: (max(quorumseal_serving) or vector(0)) < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No coordinator is serving. Agents keep the statements that they have signed."
          action: "Run `quorumseal doctor` to find out whether the coordinator or its database is down."
      - alert: QuorumsealStandbyMissing
        expr: up{job="quorumseal"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not responding."
          action: "Run `journalctl -u quorumseal-coordinator` on that server to find the cause."
      - alert: QuorumsealFault
        expr: quorumseal_fault{code!="add_on.failed"} > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write or publish: {{ $labels.code }}."
          action: "Run `quorumseal doctor` for instructions."
      - alert: QuorumsealAddOnFails
        expr: quorumseal_fault{code="add_on.failed"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Notifications, signatures, or uploads are not being delivered. Releases can still be approved."
          action: "Run `quorumseal doctor` to identify the add-on. Pending deliveries resume after you fix it."
      - alert: QuorumsealStatusFileLarge
        expr: quorumseal_status_file_bytes > 2.5 * 1024 * 1024
        labels: {severity: warning}
        annotations:
          summary: "The status file is filling up. The coordinator refuses releases when it reaches 5 MiB."
          action: "Run `quorumseal doctor`, and ask the policy administrators to retire old releases."
      - alert: QuorumsealWritesWait
        expr: quorumseal_oldest_write_seconds > 5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Writes have been waiting for the database for more than five seconds."
          action: "Run `quorumseal doctor`, and then check the load on the database's disk."
      - alert: QuorumsealDefect
        expr: sum(increase(quorumseal_call_seconds_count{outcome="failed"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The coordinator had an internal error, which indicates a bug."
          action: "Report the output of `journalctl -u quorumseal-coordinator --grep 'internal error'`."
      - alert: QuorumsealLogShrank
        expr: min(quorumseal_log_entries) < max(max_over_time(quorumseal_log_entries[1d]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The transparency log has become shorter, or two coordinators are writing to different databases."
          action: "Stop all coordinators, and restore the log from the members' replicas. See the operator's manual."
      - alert: QuorumsealBreakGlass
        expr: max(quorumseal_open_break_glass) > 0
        labels: {severity: critical}
        annotations:
          summary: "A break-glass (emergency) request is open."
          action: "Run `quorumseal list` to find the request. To veto it, run `quorumseal reject`."
      - alert: QuorumsealCertificateEnds
        expr: min(quorumseal_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate expires in {{ $value | humanizeDuration }}. After that, agents cannot connect."
          action: "Renew the certificate, and run `quorumseal doctor` to confirm the new expiry date."
      - alert: QuorumsealPolicyEnds
        expr: min(quorumseal_policy_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The policy expires in {{ $value | humanizeDuration }}. After that, no release can be approved."
          action: "Ask a policy administrator to run `quorumseal policy edit --renew`."
