# Requests a release when someone pushes a tag such as __PREFIX__1.0. It needs no secret.
name: release
on:
  push:
    tags: ["__PREFIX__*"]
permissions: {}
jobs:
  build: # This job runs your code, so it must not get an OIDC token.
    runs-on: ubuntu-latest
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # Use your own build here. It must write the release to dist/. For npm:
      #   npm ci && mkdir -p dist && npm pack --pack-destination dist
      - run: pipx run build
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist
          path: dist/
          if-no-files-found: error
  request: # This job runs no code from the repository.
    needs: build
    runs-on: ubuntu-latest
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.15"
      - run: >-
          pipx run --spec "quorumseal @ $SOURCE" quorumseal request
          "__PRODUCT__@${GITHUB_REF_NAME#__PREFIX__}" dist --as-job "$COORDINATOR"
          --ticket "$TICKET"
        env:
          PIPX_DEFAULT_PYTHON: python3.15
          # Replace this with your copy of Quorumseal and a full commit hash.
          SOURCE: "git+https://git.acme.example/quorumseal@COMMIT"
          COORDINATOR: "__ADDRESS__"
          TICKET: "" # Optional: the ID or URL of a change ticket.
