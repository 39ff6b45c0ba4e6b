# Builds a release, and requests its approval with the job's OIDC token. See docs/manuals/jobs.md.
# Copy this file to .gitlab-ci.yml. This project holds no publishing credentials: gitlab-verify.yml publishes from another.
stages: [build, ask]

workflow:
  rules:
    - if: $CI_COMMIT_TAG =~ /^v/

build: # This job runs your code, so do not give it any protected variables.
  stage: build
  image: python:3.13-bookworm@sha256:073ffebb96ae4d0ed73ccad59f08c47bd84af8a79f5258130f8458ac50ad9ff4
  script:
    - ci/build # This must write the release to dist/, and test reports and scan results to evidence/.
  artifacts:
    paths: [dist, evidence]
    expire_in: 30 days

.asks: # This job runs no code from the repository.
  stage: ask
  image:
    name: registry.acme.example/quorumseal@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
    entrypoint: [""]
  cache: []
  variables:
    GIT_STRATEGY: empty
    COORDINATOR: coordinator.acme.example:7443/0123456789abcdef0123456789abcdef

audience: # GitLab creates a job's token before the job starts, so this earlier job computes the token's audience.
  extends: .asks
  needs: [build]
  script:
    - audience=$(quorumseal request "widget@${CI_COMMIT_TAG#v}" dist --evidence evidence --print-audience)
    - echo "ASK=$audience" >ask.env
  artifacts:
    reports:
      dotenv: ask.env

ask:
  extends: .asks
  needs: [build, audience]
  timeout: 5 minutes # The token expires after this timeout.
  id_tokens:
    QUORUMSEAL_TOKEN:
      aud: $ASK
  script:
    - quorumseal request "widget@${CI_COMMIT_TAG#v}" dist --evidence evidence --as-job "$COORDINATOR"
