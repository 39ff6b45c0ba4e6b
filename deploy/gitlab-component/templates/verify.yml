# Defines .quorumseal: a job that extends it publishes only what a quorum approved.  It reads nothing of the
# released commit: program and trust.json come from the component's own commit, which the pipeline pins.
#
#   include:
#     - component: $CI_SERVER_FQDN/acme/quorumseal/verify@COMMIT
#       inputs: {project: acme/quorumseal, product: widget, published: "https://releases.acme.example"}
#
#   publish:
#     extends: .quorumseal
#     script: ...    # "$QUORUMSEAL_BUNDLE" is the verified bundle
spec:
  component: [sha]
  inputs:
    project:
      description: The project with this component, as `include` names it. GitLab tells a component only its commit.
    product:
      description: The product, as the policy names it
    published:
      description: The address where your coordinator publishes bundles and status.json
    version:
      description: The version, with or without a v before it
      default: $CI_COMMIT_TAG
    artifacts:
      description: A folder with all files of the release, or one file
      default: dist
    allow-break-glass:
      description: Set it to true only where a release can be undone. It accepts a break-glass.
      options: ["false", "true"]
      default: "false"
    wait:
      description: How many minutes to wait for the approval, where no gate holds the job
      regex: ^(0|[1-9][0-9]{0,4})$
      default: "0"
---
.quorumseal:
  # Any image with bash, git and curl will do.
  image: buildpack-deps:bookworm-scm@sha256:8ea58fbc817960cd62d512044956ff00cb94865e549eeec32c12139413262004
  cache: [] # a build could leave files there
  variables:
    GIT_STRATEGY: empty # the job sees the build's artifacts, and no code
    PRODUCT: $[[ inputs.product ]]
    PUBLISHED: $[[ inputs.published ]]
    VERSION: $[[ inputs.version ]]
    ARTIFACTS: $[[ inputs.artifacts ]]
    ALLOW_BREAK_GLASS: "$[[ inputs.allow-break-glass ]]"
  before_script:
    - | # the token is no argument: other processes on the runner could read it
      component=$(mktemp -d) release=$(mktemp -d)
      login='!f() { echo username=gitlab-ci-token; echo "password=$CI_JOB_TOKEN"; }; f'
      git -C "$component" init --quiet
      git -C "$component" -c credential.helper= -c credential.helper="$login" \
        fetch --quiet --depth 1 "$CI_SERVER_URL/$[[ inputs.project ]].git" "$[[ component.sha ]]"
      git -C "$component" checkout --quiet "$[[ component.sha ]]"
    - WAIT=$[[ inputs.wait ]] bash "$component/verify.sh" "$release"
    - export QUORUMSEAL_BUNDLE=$release/$PRODUCT@${VERSION#v}.quorumseal.json
