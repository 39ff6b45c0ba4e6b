# The documentation site, which scripts/site builds. Paths are relative to the repository (see docs/tools/site_pages.py).
# Every page under docs/, except for the ADRs, must be listed in nav.
site_name: Quorumseal
site_description: Approve software releases by quorum, and verify the approvals offline.
copyright: Quorumseal is free software under the Apache License 2.0.
hooks: [docs/tools/site_pages.py]
use_directory_urls: false # A link in raw HTML then means the same as on GitHub.
theme:
  name: material
  custom_dir: docs/tools/site_theme
  font: false # No page may contact another server.
  logo: icon.svg # The hooks take this file and colors.css from the dashboard.
  favicon: icon.svg
  features:
    - content.code.copy
    - navigation.footer
    - navigation.path
    - navigation.tabs
    - navigation.tabs.sticky
    - toc.follow
  palette:
    - media: (prefers-color-scheme)
      primary: custom
      accent: custom
      toggle: {icon: material/circle-half-full, name: Switch to light mode}
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: custom
      accent: custom
      toggle: {icon: material/white-balance-sunny, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: custom
      accent: custom
      toggle: {icon: material/weather-night, name: Follow the system's light or dark mode}
extra_css: [colors.css, site.css]
extra_javascript: [site.js]
extra: {generator: false}
markdown_extensions:
  - admonition
  - sane_lists
  - pymdownx.highlight: {line_spans: __span, pygments_lang_class: true}
  - pymdownx.quotes: {callouts: true}
  - pymdownx.superfences
  - toc:
      permalink: "#"
      permalink_title: Link to this section
      toc_depth: 3
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # These are GitHub's anchors.
validation:
  absolute_links: warn
  anchors: warn
  unrecognized_links: warn

nav:
  - Home: README.md
  - Install:
      - docs/install/index.md
      - docs/install/minimal.md
      - docs/install/go-verifier.md
      - docs/install/windows.md
      - docs/install/upgrade.md
  - Tutorials:
      - docs/tutorials/demo.md
      - docs/tutorials/team-of-three.md
      - docs/tutorials/production.md
  - Core guides:
      - Request and approve:
          - docs/how-to/request.md
          - docs/how-to/approve.md
      - Verify:
          - docs/how-to/verify.md
          - docs/how-to/check-revocations.md
      - Respond to an incident:
          - docs/how-to/break-glass.md
          - docs/how-to/revoke.md
          - docs/how-to/stolen-key.md
          - docs/how-to/lost-coordinator.md
          - docs/how-to/troubleshooting.md
      - Change the team:
          - docs/how-to/grow.md
          - docs/how-to/signers.md
          - docs/how-to/change-policy.md
      - Operate:
          - docs/how-to/deploy.md
          - docs/how-to/operations.md
          - docs/how-to/backup.md
          - docs/how-to/notifications.md
          - docs/how-to/dashboard.md
          - docs/how-to/run-agent.md
          - docs/how-to/coordinator-keys.md
      - Audit:
          - docs/how-to/audit.md
  - Optional features:
      - If users install from a registry:
          - docs/how-to/publisher.md
          - docs/how-to/publish-targets.md
          - docs/how-to/github-releases.md
          - docs/how-to/monitor.md
          - docs/reference/monitor.md
      - If CI builds or deploys releases:
          - docs/tutorials/publish-from-ci.md
          - docs/how-to/ci.md
          - docs/how-to/verify-before-deploy.md
      - If you need more than a human review:
          - docs/how-to/evidence.md
          - docs/how-to/sbom.md
          - docs/how-to/rebuild.md
          - docs/how-to/grpc-api.md
      - If users verify with other tools:
          - docs/explanation/single-signature-tools.md
          - docs/how-to/release-key.md
          - docs/how-to/verify-with-other-tools.md
          - docs/how-to/platform-signing.md
      - If no single computer may hold the release key:
          - docs/explanation/threshold-keys.md
          - docs/tutorials/threshold-signature.md
          - docs/how-to/threshold-key.md
      - If you ship container images:
          - docs/how-to/images.md
          - docs/how-to/harbor.md
          - docs/how-to/enforce-on-kubernetes.md
      - If approvers are away or offline:
          - docs/how-to/approve-on-phone.md
          - docs/how-to/approve-offline.md
      - If keys need more protection:
          - docs/how-to/signing-keys.md
          - docs/how-to/offline-keys.md
          - docs/how-to/kms.md
          - docs/how-to/post-quantum.md
      - If you run a large deployment:
          - docs/how-to/sizing.md
          - docs/how-to/runbooks.md
          - docs/how-to/high-availability.md
          - docs/how-to/kubernetes.md
          - docs/how-to/artifact-storage.md
          - docs/how-to/retire-releases.md
  - Reference:
      - docs/reference/integrations.md
      - docs/reference/cli.md
      - docs/reference/errors.md
      - docs/reference/policy.md
      - docs/reference/coordinator-settings.md
      - docs/reference/agent-settings.md
      - docs/reference/files.md
      - docs/reference/findings.md
      - docs/reference/audit-queries.md
      - docs/reference/events-and-metrics.md
      - docs/reference/api.md
      - docs/reference/statements.md
      - docs/reference/specification.md
      - docs/reference/compatibility.md
      - docs/reference/glossary.md
  - Explanation:
      - docs/explanation/how-it-works.md
      - docs/explanation/lifecycle.md
      - docs/explanation/witnesses.md
      - docs/explanation/threat-model.md
      - docs/explanation/limitations.md
      - docs/explanation/alternatives.md
      - docs/explanation/performance.md
  - Project:
      - ARCHITECTURE.md
      - docs/project/code-glossary.md
      - CONTRIBUTING.md
      - docs/project/writing.md
      - SECURITY.md
      - docs/project/security-review.md
      - docs/project/releasing.md
      - docs/project/test-results.md
      - verifier_go/README.md
      - conformance/README.md
      - examples/go-approver/README.md
      - docs/adr/README.md
      - CHANGELOG.md
