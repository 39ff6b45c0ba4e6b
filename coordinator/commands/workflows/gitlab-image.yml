# Requests a release when someone pushes a tag such as __PREFIX__1.0.
# Store a login for the staging repository in a variable of the type File, named
# REGISTRY_AUTH_FILE. It must give no access to the image's destination.
.release: # These settings do not affect your other jobs.
  stage: build
  rules:
    - if: $CI_COMMIT_TAG =~ /^__REGEX__./
  image: python:3.14-bookworm@sha256:7ee7e4d4fb42c3ad45b8fdc473b64ec69c3cf6e80ae5d52f6fa55f77fac29027
  variables:
    IMAGE: __STAGING__:build-$CI_PIPELINE_ID

release-build: # This job runs your code, so give it no other secret.
  extends: .release
  script: # Use your own build here. It must push the image as $IMAGE.
    - apt-get update && apt-get install --yes buildah
    - buildah --storage-driver vfs build --isolation chroot --tag "$IMAGE" .
    - buildah --storage-driver vfs push "$IMAGE"

.quorumseal: # The next two jobs run no code from the repository.
  extends: .release
  inherit:
    default: [tags]
  cache: []
  variables:
    GIT_STRATEGY: empty
    COORDINATOR: "__ADDRESS__"
    TICKET: "" # Optional: the ID or URL of a change ticket.
  before_script:
    # Replace this with your copy of Quorumseal and a full commit hash.
    - SOURCE="git+https://git.acme.example/quorumseal@COMMIT"
    - pip install "quorumseal @ $SOURCE"

audience: # GitLab creates a token before its job starts, so this job runs first.
  extends: .quorumseal
  needs: [release-build]
  script:
    - >-
      audience=$(quorumseal request "__PRODUCT__@${CI_COMMIT_TAG#__PREFIX__}" --image "$IMAGE"
      --ticket "$TICKET" --as-job "$COORDINATOR" --print-audience)
    - echo "AUDIENCE=$audience" >audience.env
  artifacts:
    reports:
      dotenv: audience.env

request:
  extends: .quorumseal
  needs: [release-build, audience]
  timeout: 15 minutes # The token expires after this timeout.
  id_tokens:
    QUORUMSEAL_TOKEN:
      aud: $AUDIENCE
  script:
    - >-
      quorumseal request "__PRODUCT__@${CI_COMMIT_TAG#__PREFIX__}" --image "$IMAGE"
      --ticket "$TICKET" --as-job "$COORDINATOR"
