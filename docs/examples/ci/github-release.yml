# People approve what the first job built. Only then does GitHub start the last job, which publishes it.
# Copy this file to .github/workflows/release.yml. What it needs: docs/manuals/ci.md.
name: release
on:
  push:
    tags: ["v*"]
permissions: {}

jobs:
  build: # it runs your code, so it has no secret, no id-token and no environment
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: ci/build # leaves the release in dist/, and its test report and scan in evidence/
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist
          path: dist/
          if-no-files-found: error
          retention-days: 30 # as long as GitHub holds a job
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: evidence
          path: evidence/
          retention-days: 30

  provenance: # signs from which commit the files were built; in a private repository leave it out, also from `needs`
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
          pattern: evidence # unlike a name, it does not fail if the build left none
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

  publish: # it runs no code of the repository
    needs: [build, provenance]
    environment: release # GitHub holds the job until the gate has the quorum's approval
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write # for the page of the release
      id-token: write # npm and PyPI know the job by it, so there is no token to steal
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - uses: acme/quorumseal-action@0123456789abcdef0123456789abcdef01234567 # your copy
        id: approval
        with:
          product: widget
          published: https://releases.acme.example
      # Keep the steps that you need.
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24
          package-manager-cache: false
      - name: Publish to npm
        run: npm publish --ignore-scripts ./dist/npm/*.tgz
      - name: Publish on GitHub
        run: find dist -type f -exec gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes "$BUNDLE" {} +
        env:
          BUNDLE: ${{ steps.approval.outputs.bundle }}
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
      - name: Publish to PyPI # last: it writes attestations into dist/pypi, which no one approved
        uses: pypa/gh-action-pypi-publish@dc37677b2e1c63e2034f94d8a5b11f265b73ba33 # v1.14.2
        with:
          packages-dir: dist/pypi
