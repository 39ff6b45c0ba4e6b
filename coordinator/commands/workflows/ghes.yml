# Requests a release when someone pushes a tag such as __PREFIX__1.0. It needs no secret.
# Set runs-on to runners that have pipx, and that start each job on a clean
# system. The artifact actions after version 3 refuse to run on this server.
name: release
on:
  push:
    tags: ["__PREFIX__*"]
permissions: {}
jobs:
  build: # This job runs your code, so it must not get an OIDC token.
    runs-on: self-hosted
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # Use your own build here. It must write the release to dist/. For npm:
      #   npm ci && mkdir -p dist && npm pack --pack-destination dist
      - run: pipx run build
      - uses: actions/upload-artifact@c24449f33cd45d4826c6702db7e49f7cdb9b551d # v3.2.1-node20
        with:
          name: dist
          path: dist/
          if-no-files-found: error
  request: # This job runs no code from the repository.
    needs: build
    runs-on: self-hosted
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@ad191675b41f6a5b46da9a048cb6893812da158b # v3.1.0-node20
        with:
          name: dist
          path: dist
      # pipx must use Python 3.14 or later. PIPX_DEFAULT_PYTHON can choose one.
      - run: >-
          pipx run --spec "quorumseal @ $SOURCE" quorumseal request
          "__PRODUCT__@${GITHUB_REF_NAME#__PREFIX__}" dist --as-job "$COORDINATOR"
          --ticket "$TICKET"
        env:
          # Replace this with your copy of Quorumseal and a full commit hash.
          SOURCE: "git+https://git.acme.example/quorumseal@COMMIT"
          COORDINATOR: "__ADDRESS__"
          TICKET: "" # Optional: the ID or URL of a change ticket.
