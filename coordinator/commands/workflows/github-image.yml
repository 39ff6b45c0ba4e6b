# Requests a release when someone pushes a tag such as __PREFIX__1.0.
# Create the STAGING_ secrets below. They must give no access to the destination.
name: release
on:
  push:
    tags: ["__PREFIX__*"]
permissions: {}
env:
  IMAGE: __STAGING__:build-${{ github.run_id }}
jobs:
  build: # This job runs your code, so it must not get an OIDC token.
    runs-on: ubuntu-latest
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: echo "$PASSWORD" | docker login __REGISTRY__ --username "$LOGIN" --password-stdin
        env:
          LOGIN: ${{ secrets.STAGING_PUSH_USER }}
          PASSWORD: ${{ secrets.STAGING_PUSH_PASSWORD }}
      # Use your own build here. It must push the image as $IMAGE.
      - run: docker buildx build --push --tag "$IMAGE" .
  request: # This job runs no code from the repository.
    needs: build
    runs-on: ubuntu-latest
    permissions:
      id-token: write
    steps:
      - run: echo "$PASSWORD" | docker login __REGISTRY__ --username "$LOGIN" --password-stdin
        env:
          LOGIN: ${{ secrets.STAGING_PULL_USER }}
          PASSWORD: ${{ secrets.STAGING_PULL_PASSWORD }}
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.15"
      - run: >-
          pipx run --spec "quorumseal @ $SOURCE" quorumseal request
          "__PRODUCT__@${GITHUB_REF_NAME#__PREFIX__}" --image "$IMAGE" --as-job "$COORDINATOR"
          --ticket "$TICKET"
        env:
          PIPX_DEFAULT_PYTHON: python3.15
          # Replace this with your copy of Quorumseal and a full commit hash.
          SOURCE: "git+https://git.acme.example/quorumseal@COMMIT"
          COORDINATOR: "__ADDRESS__"
          TICKET: "" # Optional: the ID or URL of a change ticket.
