# SPDX-License-Identifier: Apache-2.0
# Alerts for coordinators that Prometheus scrapes as the job "quorumseal", standbys included.
# critical: look now.  warning: look today.
groups:
  - name: quorumseal
    rules:
      - alert: QuorumsealDown
        expr: (max(quorumseal_serving) or vector(0)) < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No coordinator serves. Agents keep what they signed."
          action: "`quorumseal doctor` says whether the coordinator or its database is away."
      - alert: QuorumsealStandbyMissing
        expr: up{job="quorumseal"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          action: "`journalctl -u quorumseal-coordinator` there says why."
      - alert: QuorumsealFault
        expr: quorumseal_fault{code!="add_on.failed"} > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write or publish: {{ $labels.code }}."
          action: "`quorumseal doctor` says what to do."
      - alert: QuorumsealAddOnFails
        expr: quorumseal_fault{code="add_on.failed"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Notifications, signatures or uploads are not delivered. Releases go on."
          action: "`quorumseal doctor` names the add-on. Once it is mended, what waits is delivered."
      - alert: QuorumsealWritesWait
        expr: quorumseal_oldest_write_seconds > 5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "People are waiting for the database."
          action: "`quorumseal doctor`; then see how busy its disk is."
      - alert: QuorumsealDefect
        expr: sum(increase(quorumseal_call_seconds_count{outcome="failed"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The coordinator has met a defect in its program."
          action: "Report what `journalctl -u quorumseal-coordinator --grep unforeseen` shows."
      - alert: QuorumsealLogShrank
        expr: min(quorumseal_log_entries) < max(max_over_time(quorumseal_log_entries[1d]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The log is shorter than it was, or two coordinators write to two databases."
          action: "Stop all coordinators, and restore from the members' copies, as the operator's manual says."
      - alert: QuorumsealBreakGlass
        expr: max(quorumseal_open_break_glass) > 0
        labels: {severity: critical}
        annotations:
          summary: "A break-glass is open."
          action: "Look at it with `quorumseal list`. `quorumseal reject` vetoes it."
      - alert: QuorumsealCertificateEnds
        expr: min(quorumseal_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate ends in {{ $value | humanizeDuration }}. Then no agent gets in."
          action: "Renew it; `quorumseal doctor` then shows its end."
      - alert: QuorumsealPolicyEnds
        expr: min(quorumseal_policy_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The policy ends in {{ $value | humanizeDuration }}. Then releases stop."
          action: "A member of the root runs `quorumseal policy edit --renew`."
