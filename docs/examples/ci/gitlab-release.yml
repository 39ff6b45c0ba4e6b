# People approve what the first job built. Only then does the gate start the second job, which publishes it.
# Copy this file to .gitlab-ci.yml. What it needs: docs/manuals/ci.md.
include:
  - component: $CI_SERVER_FQDN/acme/quorumseal/verify@0123456789abcdef0123456789abcdef01234567 # your copy
    inputs:
      project: acme/quorumseal
      product: widget
      published: https://releases.acme.example

stages: [build, publish]

workflow:
  rules:
    - if: $CI_COMMIT_TAG =~ /^v/

build: # it runs your code, so it gets no protected variable
  stage: build
  image: python:3.13-bookworm@sha256:073ffebb96ae4d0ed73ccad59f08c47bd84af8a79f5258130f8458ac50ad9ff4
  script:
    - ci/build # leaves the release in dist/, and its test report and scan in evidence/
  artifacts:
    name: dist # by this name the gate finds them
    paths: [dist, evidence]
    expire_in: 30 days

publish: # it runs no code of the repository
  extends: .quorumseal
  stage: publish
  needs: [build]
  environment: release # only the gate may deploy to it
  when: manual
  allow_failure: false
  script:
    - | # the token is no argument: other processes on the runner could read it
      registry=$CI_API_V4_URL/projects/acme%2Freleases/packages/generic # no build can publish there
      for file in dist/* "$QUORUMSEAL_BUNDLE"; do
        name=$(basename "$file" | tr @ .) # older registries refuse an @
        curl --config - --fail --silent --show-error \
          --upload-file "$file" "$registry/$PRODUCT/${VERSION#v}/$name" <<END
      user = "release:$RELEASE_TOKEN"
      END
      done
