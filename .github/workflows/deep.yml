# Runs parts of the long tests, each in its own job, weekly or on request. CONTRIBUTING.md describes the parts.
# This workflow has never run at GitHub; it only passes actionlint. After its first green run, delete this line.
name: deep
on:
  workflow_dispatch:
  schedule:
    - cron: "43 2 * * 0"
permissions:
  contents: read

jobs:
  part:
    strategy:
      fail-fast: false
      matrix:
        # The other parts cannot run in this unprivileged container. `alerts` and `signing-tools` need user namespaces.
        # `builders` needs a root user who may mount file systems and run containers.
        # `compose`, `kubernetes`, and `systemd` need cgroup v1, and a root user who may create namespaces and cgroups.
        part: [act, benchmarks, extended, firefox, guides, installs, liveness, model, npm, recovery, registries, searches, site, vet, wine]
    runs-on: ubuntu-latest
    container:
      image: python:3.14-bookworm # .ci/run installs Debian 12 packages as root.
      options: --init # An init process reaps the daemons that the tests have stopped.
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: chown -R root . # Git refuses to work in a checkout that another user owns.
      - run: .ci/run --deep ${{ matrix.part }}
