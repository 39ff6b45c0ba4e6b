# Fails unless a quorum approved the files.  It reads nothing of the released commit, so the job needs no checkout.
# scripts/build-action puts the program and its dependencies beside this file, pinned by hash; you add trust.json.
name: Verify a quorum's approval
description: Fail unless a quorum approved these files, and say who did
author: Quorumseal
branding:
  icon: check-circle
  color: green
inputs:
  product:
    description: The product, as the policy names it
    required: true
  published:
    description: The address where your coordinator publishes bundles and status.json
    required: true
  version:
    description: The version, with or without a v before it; by default the tag
    default: ${{ github.ref_name }}
  artifacts:
    description: A folder with all files of the release, or one file
    default: dist
  allow-break-glass:
    description: Set it to true only where a release can be undone. It accepts a break-glass.
    default: "false"
  wait:
    description: How many minutes to wait for the approval, where no gate holds the job
    default: "0"
outputs:
  bundle:
    description: The verified bundle. Publish it beside the files.
    value: ${{ steps.verify.outputs.bundle }}
  approved-by:
    description: Who approved for each role, such as engineering=alice,bob security=carol
    value: ${{ steps.verify.outputs.approved-by }}
runs:
  using: composite
  steps:
    - name: Install Quorumseal
      shell: bash
      env:
        ACTION: ${{ github.action_path }}
      run: |
        cd "$ACTION"
        python3 -m venv "$RUNNER_TEMP/quorumseal"
        "$RUNNER_TEMP/quorumseal/bin/python" -m pip install --quiet --disable-pip-version-check \
          --require-hashes --only-binary :all: --requirement quorumseal.txt
    - name: Verify the approval
      id: verify
      shell: bash
      env:
        ACTION: ${{ github.action_path }}
        PRODUCT: ${{ inputs.product }}
        PUBLISHED: ${{ inputs.published }}
        VERSION: ${{ inputs.version }}
        ARTIFACTS: ${{ inputs.artifacts }}
        ALLOW_BREAK_GLASS: ${{ inputs.allow-break-glass }}
        WAIT: ${{ inputs.wait }}
      run: |
        [[ $WAIT =~ ^[0-9]{1,5}$ ]] || { echo "::error title=Not approved::wait is a number of minutes"; exit 2; }
        name=$PRODUCT@${VERSION#v}.quorumseal.json
        for ((looks = 10#$WAIT * 4; looks > 0; looks--)); do # that it is there proves nothing yet
          curl --fail --silent --location --max-time 30 --output /dev/null "${PUBLISHED%/}/${name//+/%2B}" && break
          sleep 15
        done
        "$RUNNER_TEMP/quorumseal/bin/python" "$ACTION/verify.py"
