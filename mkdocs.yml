# The site, which scripts/site builds.  Paths are those of the project: see scripts/site_pages.py.
site_name: Quorumseal
hooks: [scripts/site_pages.py]
use_directory_urls: false # so a link in HTML means what it means on GitHub
theme:
  name: material
  font: false # no page asks another server
  icon: {logo: material/seal}
  features: [content.code.copy, navigation.footer, search.highlight]
  palette: {primary: blue grey}
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # as GitHub's
validation:
  absolute_links: warn
  anchors: warn
  unrecognized_links: warn

nav:
  - Home: README.md
  - docs/how-it-works.md
  - docs/manuals/first-release.md
  - docs/tutorials/publish-from-ci.md
  - Verify:
      - docs/manuals/consumer.md
      - The Go program: verifier_go/README.md
      - docs/manuals/other-tools.md
  - Release:
      - docs/manuals/requester.md
      - docs/manuals/policy-change.md
      - docs/manuals/retire-releases.md
      - docs/manuals/evidence.md
      - docs/how-to/images.md
      - docs/how-to/publish-images.md
  - Integrate with CI:
      - docs/how-to/github-actions.md
      - docs/how-to/gitlab-ci.md
      - docs/how-to/other-ci.md
      - docs/how-to/verify-before-deploy.md
  - Approve:
      - docs/manuals/signer.md
      - docs/manuals/phone.md
      - docs/manuals/agent.md
      - docs/manuals/shell.md
      - docs/how-to/write-an-approver.md
      - examples/go-approver/README.md
  - Publish:
      - docs/how-to/publisher.md
      - docs/how-to/publish-pypi.md
      - docs/how-to/publish-npm.md
      - docs/how-to/publish-directory.md
      - docs/how-to/trusted-publishing.md
  - Sign for other tools:
      - docs/manuals/release-key.md
      - docs/manuals/shared-key.md
      - docs/manuals/key-services.md
      - docs/how-to/platform-signing.md
      - docs/manuals/shipping/windows.md
      - docs/manuals/shipping/java.md
      - docs/manuals/shipping/linux.md
      - docs/manuals/shipping/helm.md
      - docs/manuals/shipping/git.md
      - docs/manuals/sigstore.md
  - Govern and audit:
      - docs/manuals/organization.md
      - docs/manuals/post-quantum.md
      - docs/manuals/offline-keys.md
      - docs/manuals/auditor.md
      - docs/manuals/dashboard.md
  - Run the server:
      - docs/manuals/operator.md
      - docs/how-to/sizing.md
      - docs/how-to/deploy.md
      - docs/how-to/operations.md
      - docs/how-to/runbooks.md
      - docs/how-to/start-a-new-log.md
      - docs/how-to/kubernetes.md
      - docs/how-to/artifact-storage.md
      - docs/manuals/upgrading.md
      - docs/manuals/notifications.md
      - docs/manuals/timestamps.md
      - docs/manuals/coordinator-gone.md
  - Project:
      - CHANGELOG.md
      - SECURITY.md
      - CONTRIBUTING.md
      - docs/releasing.md
      - docs/adr/README.md
  - Reference: # the other pages of docs/ follow by themselves
      - docs/reference/policy.md
      - docs/reference/statements.md
      - docs/vocabulary.md
      - docs/specification.md
      - conformance/README.md
