# Runs all tests and checks. They must pass before a change is merged.
# This workflow has never run at GitHub; it only passes actionlint. After its first green run, delete this line.
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-latest
    container:
      image: python:3.14-bookworm # .ci/run installs Debian 12 packages as root.
      options: --init # An init process reaps the daemons that the tests have stopped.
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: chown -R root . # Git refuses to work in a checkout that another user owns.
      - run: .ci/run
