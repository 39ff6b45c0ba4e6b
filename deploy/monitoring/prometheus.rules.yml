# SPDX-License-Identifier: Apache-2.0
# Alerts for coordinators, including standbys, that Prometheus scrapes under the job name "quorumseal".
# Investigate a critical alert immediately, and a warning on the same day.
# To make the runbook links absolute, set the external label runbook_base to the URL of your copy of the repository.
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
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealdown"
      - alert: QuorumsealStandbyMissing
        expr: up{job="quorumseal"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not responding."
          action: "Read that coordinator's application log to find the cause. If QuorumsealDown is firing too, resolve it first."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealstandbymissing"
      - alert: QuorumsealFault
        expr: quorumseal_fault{code!="service.failed"} > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write or publish: {{ $labels.code }}."
          action: "Run `quorumseal doctor` for instructions."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealfault"
      - alert: QuorumsealServiceFails
        expr: quorumseal_fault{code="service.failed"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A service, such as notifications or a release key, is failing. Releases can still be approved."
          action: "Run `quorumseal doctor` to identify the service. Pending work resumes after you fix it."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealservicefails"
      - alert: QuorumsealHolderAwaited
        expr: quorumseal_awaited_holder > 0
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: "A threshold key has waited for its holder {{ $labels.holder }} for an hour: {{ $labels.reason }}."
          action: "Ask the operator of {{ $labels.holder }} to run `quorumseal doctor` there. Bundles are not delayed."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealholderawaited"
      - alert: QuorumsealStatusFileLarge
        expr: quorumseal_warning{code=~"status[.].*"} > 0
        labels: {severity: warning}
        annotations:
          summary: "The status file or its quota for revocations is filling up. The coordinator refuses releases when the file reaches 5 MiB."
          action: "Run `quorumseal doctor`, and ask the policy administrators to retire old releases."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealstatusfilelarge"
      - alert: QuorumsealWritesWait
        expr: quorumseal_oldest_write_seconds > 5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Writes have been waiting for the database for more than five seconds."
          action: "Run `quorumseal doctor`, and then check the load on the database's disk."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealwriteswait"
      - alert: QuorumsealDefect
        expr: sum(increase(quorumseal_call_seconds_count{outcome="failed"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The coordinator had an internal error, which indicates a bug."
          action: "Search the application log for 'Internal error', and report those entries."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealdefect"
      - alert: QuorumsealLogShrank
        expr: min(quorumseal_log_entries) < max(max_over_time(quorumseal_log_entries[1d]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The transparency log has become shorter, or two coordinators are writing to different databases."
          action: "Stop all coordinators, and restore the log from the members' replicas. See the runbook."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumseallogshrank"
      - alert: QuorumsealBreakGlass
        expr: max(quorumseal_open_break_glass) > 0
        labels: {severity: critical}
        annotations:
          summary: "A break-glass (emergency) request is open."
          action: "Run `quorumseal list` to find the request. To veto it, run `quorumseal reject`."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealbreakglass"
      - alert: QuorumsealCertificateEnds
        expr: min(quorumseal_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate expires in {{ $value | humanizeDuration }}. After that, agents cannot connect."
          action: "Renew the certificate, and run `quorumseal doctor` to confirm the new expiry date."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealcertificateends"
      - alert: QuorumsealNoBackup
        expr: max(quorumseal_backup_age_seconds) > 2 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The database has not been backed up for {{ $value | humanizeDuration }}."
          action: "Run `quorumseal coordinator backup`, and find out why the daily backup did not succeed."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealnobackup"
      # The coordinator decides when to raise these warnings, so that `doctor` and /health agree with the alerts.
      - alert: QuorumsealNoBundle
        expr: quorumseal_warning{code="health.no_bundle"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "An approved request has had no bundle for an hour, because it lacks a cosignature."
          action: "Ask the witnesses to run `quorumseal agent run --once`."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealnobundle"
      - alert: QuorumsealNoCosignature
        expr: quorumseal_warning{code="health.no_cosignature"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Witnesses have not cosigned the status file for 7 days. Verifiers that require it reject it after 30 days by default."
          action: "Ask the witnesses to run `quorumseal agent run --once`."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealnocosignature"
      - alert: QuorumsealUndelivered
        expr: quorumseal_warning{code="health.undelivered"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A release that was approved more than an hour ago has not been delivered."
          action: "Ask a member to run `quorumseal list`, and check the publisher."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealundelivered"
      - alert: QuorumsealLogRoom
        expr: quorumseal_warning{code="health.log_room"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Less than 1 GiB is free on the database's disk. When it is full, even vetoes cannot be logged."
          action: "Free up some space, or enlarge the disk."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumseallogroom"
      - alert: QuorumsealArtifactRoom
        expr: quorumseal_warning{code="health.artifact_room"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Less than 1 GiB is left for uploads."
          action: "Free up some space, or lower keep_days under [artifacts]."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealartifactroom"
      - alert: QuorumsealArtifactStorage
        expr: quorumseal_warning{code="health.artifact_storage"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The artifact storage is unreachable, full, or read-only, or it returns wrong bytes."
          action: "Run `quorumseal doctor` for the cause. Vetoes and revocations still work."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealartifactstorage"
      - alert: QuorumsealNotWithdrawn
        expr: quorumseal_warning{code="health.not_withdrawn"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A revoked release may still be available at a registry or another target."
          action: "Ask a member to run `quorumseal audit query deliveries`, and remove the release by hand."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealnotwithdrawn"
      - alert: QuorumsealPolicyEnds
        expr: quorumseal_warning{code="health.policy"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The policy expires within 60 days, or has expired. No release can be approved under an expired policy."
          action: "Ask a policy administrator to run `quorumseal policy edit --renew`."
          runbook_url: "{{ $externalLabels.runbook_base }}docs/how-to/runbooks.md#quorumsealpolicyends"
