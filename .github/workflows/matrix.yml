# Tests each supported Python version with the oldest and the newest allowed dependencies.
# It also runs weekly, because a new release of a dependency can break the tests without any change here.
# This workflow has never run at GitHub; it only passes actionlint. After its first green run, delete this line.
name: matrix
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 4 * * 1"
permissions:
  contents: read

jobs:
  cell:
    strategy:
      fail-fast: false
      matrix:
        python: ["3.14", "3.15"]
        dependencies: [oldest, newest]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: ${{ matrix.python }}
      - run: pipx install uv
      - run: scripts/matrix ${{ matrix.python }}-${{ matrix.dependencies }}
