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
  image: python:3.13-bookworm@sha256:073ffebb96ae4d0ed73ccad59f08c47bd84af8a79f5258130f8458ac50ad9ff4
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
    - | # -I: else Python would load modules from this folder, where the build's artifacts are
      python3 -I -m venv "$release/program"
      (cd "$component" && "$release/program/bin/python" -I -m pip install --quiet \
        --disable-pip-version-check --require-hashes --only-binary :all: --requirement quorumseal.txt)
      export PATH=$release/program/bin:$PATH
    - |
      export QUORUMSEAL_BUNDLE=$release/$PRODUCT@${VERSION#v}.quorumseal.json
      for _ in $(seq $((4 * $[[ inputs.wait ]]))); do # that it is there proves nothing yet
        curl --fail --silent --max-time 30 --output /dev/null "$PUBLISHED/${QUORUMSEAL_BUNDLE##*/}" && break
        sleep 15
      done
      for file in "$QUORUMSEAL_BUNDLE" "$release/status.json"; do
        curl --fail --silent --show-error --retry 5 --retry-all-errors --output "$file" "$PUBLISHED/${file##*/}" || {
          echo "Not approved: \`quorumseal show $PRODUCT@${VERSION#v}\` says which approvals are missing."
          exit 1
        }
      done
      break_glass=
      if [ "$ALLOW_BREAK_GLASS" = true ]; then break_glass=--allow-break-glass; fi
      quorumseal verify "$ARTIFACTS" --product "$PRODUCT" --version "${VERSION#v}" --trust "$component/trust.json" \
        --bundle "$QUORUMSEAL_BUNDLE" --status "$release/status.json" $break_glass
