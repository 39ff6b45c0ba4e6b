# Without a gate: the second job asks by GitHub's token, and the last one waits for the approval.
# Copy this file to .github/workflows/release.yml. What it needs: docs/manuals/jobs.md.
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
          retention-days: 30 # approvers fetch them from here
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: evidence
          path: evidence/
          retention-days: 30

  ask: # it runs no code of the repository, and names no environment: so its token publishes nothing
    needs: build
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
          name: evidence # if your build leaves none, leave out this step, and --evidence
          path: evidence
      - run: >-
          docker run --rm --volume "$PWD:/work:ro" --workdir /work
          --env ACTIONS_ID_TOKEN_REQUEST_URL --env ACTIONS_ID_TOKEN_REQUEST_TOKEN "$IMAGE"
          start "widget@${GITHUB_REF_NAME#v}" dist --evidence evidence --as-job "$COORDINATOR"
        env:
          IMAGE: registry.acme.example/quorumseal@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
          COORDINATOR: coordinator.acme.example:7443/0123456789abcdef0123456789abcdef

  publish: # it runs no code of the repository
    needs: ask
    environment: release # npm and PyPI trust only this one
    runs-on: ubuntu-latest
    timeout-minutes: 75
    permissions:
      contents: write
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
          wait: 60 # minutes; after a later approval, run this job again
      - name: Publish on GitHub
        run: find dist -type f -exec gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes "$BUNDLE" {} +
        env:
          BUNDLE: ${{ steps.approval.outputs.bundle }}
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
