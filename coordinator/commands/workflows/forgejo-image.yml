# Requests a release when someone pushes a tag such as __PREFIX__1.0.
# Create the STAGING_ secrets below. They must give no access to the destination.
# Set runs-on to runners that have Docker and pipx, and that start each job on
# a clean system.
#
# Forgejo gives every step a token, despite persist-credentials. Assume that the
# build can push with it. Protect the tags __PREFIX__* and every branch that you
# release from, so that only named people can push or merge to them.
name: release
on:
  push:
    tags: ["__PREFIX__*"]
env:
  IMAGE: __STAGING__:build-${{ github.run_id }}
jobs:
  build: # This job runs your code, so it must not get an OIDC token.
    runs-on: docker
    steps:
      - uses: https://github.com/actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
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
    runs-on: docker
    enable-openid-connect: true
    steps:
      - run: echo "$PASSWORD" | docker login __REGISTRY__ --username "$LOGIN" --password-stdin
        env:
          LOGIN: ${{ secrets.STAGING_PULL_USER }}
          PASSWORD: ${{ secrets.STAGING_PULL_PASSWORD }}
      # pipx must use Python 3.14 or later. PIPX_DEFAULT_PYTHON can choose one.
      - run: >-
          pipx run --spec "quorumseal @ $SOURCE" quorumseal request
          "__PRODUCT__@${GITHUB_REF_NAME#__PREFIX__}" --image "$IMAGE" --as-job "$COORDINATOR"
          --ticket "$TICKET"
        env:
          # Replace this with your copy of Quorumseal and a full commit hash.
          SOURCE: "git+https://git.acme.example/quorumseal@COMMIT"
          COORDINATOR: "__ADDRESS__"
          TICKET: "" # Optional: the ID or URL of a change ticket.
