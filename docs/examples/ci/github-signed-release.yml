# Builds a release, waits for its approval, has the approved files signed, and publishes the platform-signed files.
# A person requests the release with `quorumseal request`, or you add the job `ask` from github-release.yml.
# Anyone who can change this workflow in a tagged commit can publish without approval, but cannot get files signed.
# Copy this file to .github/workflows/release.yml. For the prerequisites, see docs/manuals/native-signatures.md.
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
      - run: ci/build # This must write the unsigned release to dist/.
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist
          path: dist/
          if-no-files-found: error
          retention-days: 30 # Approvers download the files from here.

  publish: # This job runs no code from the repository.
    needs: build
    environment: release # Keep the SSH key in this environment, and allow only the tags v*.
    runs-on: ubuntu-latest
    timeout-minutes: 90
    permissions:
      contents: write # This is needed to create the GitHub release.
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - uses: acme/quorumseal-action@0123456789abcdef0123456789abcdef01234567 # Use your own copy of the action.
        id: approval
        with:
          product: widget
          published: https://releases.acme.example
          wait: 60 # Wait this many minutes. After a later approval, run this job again.
      - name: Have the files signed
        run: | # The action saved status.json in the same directory as the bundle.
          set -o pipefail
          login=$(mktemp -d) && trap 'rm -r "$login"' EXIT
          (umask 077 && printenv SSH_KEY >"$login/key" && printenv KNOWN_HOSTS >"$login/hosts")
          mkdir signed
          tar -c -C "${BUNDLE%/*}" "${BUNDLE##*/}" status.json -C "$PWD/dist" . |
            ssh -T -i "$login/key" -o UserKnownHostsFile="$login/hosts" -o BatchMode=yes release@keys.acme.example |
            tar -x -C signed
        env:
          BUNDLE: ${{ steps.approval.outputs.bundle }}
          SSH_KEY: ${{ secrets.SIGNING_SSH_KEY }} # An attacker who steals this key can get only approved files signed.
          KNOWN_HOSTS: ${{ vars.SIGNING_KNOWN_HOSTS }}
      - name: Publish on GitHub
        run: find signed -type f -exec gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes {} +
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
