# Builds a release, requests its approval with the job's OIDC token, waits, verifies, and publishes.
# Copy this file to .github/workflows/release.yml. See docs/how-to/verify-before-deploy.md.
#
# Quorumseal does not guard the publishing credentials: anyone who can push a tag v* for a commit that changes this file
# can remove the verification and publish. Only GitHub's rules for tags and for the environment `release` prevent that.
name: release
on:
  push:
    tags: ["v*"]
permissions: {}

jobs:
  build: # This job runs your code, so it has no secrets, no id-token permission, and no environment.
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: ci/build # This must write the release to dist/, and test reports and scan results to evidence/.
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist
          path: dist/
          if-no-files-found: error
          retention-days: 30
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: evidence
          path: evidence/
          retention-days: 30

  # This job attests which commit the files were built from. In a private repository, remove it here and from `needs`.
  provenance:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      id-token: write
      attestations: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: evidence # Unlike `name`, `pattern` does not fail if the build produced no evidence.
          merge-multiple: true
          path: evidence
      - uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        id: provenance
        with:
          subject-path: dist/**
      - run: mkdir -p evidence && cp "$PROVENANCE" evidence/provenance.json
        env:
          PROVENANCE: ${{ steps.provenance.outputs.bundle-path }}
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: evidence
          path: evidence/
          overwrite: true
          retention-days: 30

  ask: # This job runs no code from the repository. It has no environment, so its token cannot publish.
    needs: [build, provenance]
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: evidence # If your build produces no evidence, remove this step and --evidence.
          path: evidence
      - run: >-
          docker run --rm --volume "$PWD:/work:ro" --workdir /work
          --env ACTIONS_ID_TOKEN_REQUEST_URL --env ACTIONS_ID_TOKEN_REQUEST_TOKEN "$IMAGE"
          request "widget@${GITHUB_REF_NAME#v}" dist --evidence evidence --as-job "$COORDINATOR"
          --ticket "$TICKET"
        env:
          IMAGE: registry.acme.example/quorumseal@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
          COORDINATOR: acme@coordinator.acme.example:7443/0123456789abcdef0123456789abcdef
          TICKET: "" # Optional: the ID or URL of a change ticket.

  publish: # This job runs no code from the repository.
    needs: ask
    environment: release # npm and PyPI must trust only this environment.
    runs-on: ubuntu-latest
    timeout-minutes: 75
    permissions:
      contents: write # This is needed to create the GitHub release.
      id-token: write # npm and PyPI identify the job by this short-lived token.
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - uses: acme/quorumseal-action@0123456789abcdef0123456789abcdef01234567 # Use your own copy of the action.
        id: approval
        with:
          product: widget
          published: https://releases.acme.example/bundles
          wait: 60 # Wait this many minutes. After a later approval, run this job again.
      # Keep the steps that you need.
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24
          package-manager-cache: false
      - name: Publish to npm
        # npm obeys publishConfig inside a tarball, so a proxy named there would receive this job's token.
        # A file .git/HEAD inside a tarball can make npm publish any file of this job, including its tokens.
        # The check uses npm's own reader, because another one, such as tar, could see a different package.json.
        run: |
          for package in ./dist/npm/*.tgz; do
            node - "$(readlink -f "$(command -v npm)")" "$package" "$(npm config get registry)" <<'END'
          const [npm, file, registry] = process.argv.slice(2)
          const isHarmless = ([key, value]) => ["access", "provenance", "tag"].includes(key) ||
            (key === "registry" && [value, `${value}/`].includes(registry))
          const load = require("node:module").createRequire(npm)
          load("tar").t({file, sync: true, strict: true, onentry: ({path, type}) => {
            if (/Link$/.test(type) || /(^|[/\\:])\.git([/\\]|$)/i.test(path)) {
              console.error("Not published: the package contains a link or Git metadata.")
              process.exit(1)
            }
          }})
          load("pacote").manifest(file, {fullMetadata: true}).then(({publishConfig}) => {
            if (!Object.entries(publishConfig ?? {}).every(isHarmless)) {
              console.error("Not published: publishConfig may set only access, provenance, tag, and this job's registry.")
              console.error("Remove its other settings from package.json, and release a new version.")
              process.exit(1)
            }
          })
          END
            npm publish --ignore-scripts --access public "$package" # For a private package, use "restricted".
          done
      - name: Publish on GitHub
        run: find dist -type f -exec gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes "$BUNDLE" {} +
        env:
          BUNDLE: ${{ steps.approval.outputs.bundle }}
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
      - name: Publish to PyPI # Keep this step last, because it writes unapproved attestation files to dist/pypi.
        uses: pypa/gh-action-pypi-publish@dc37677b2e1c63e2034f94d8a5b11f265b73ba33 # v1.14.2
        with:
          packages-dir: dist/pypi
