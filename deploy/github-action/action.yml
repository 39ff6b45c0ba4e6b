# Fails unless a quorum approved the files.  It reads nothing of the released commit, so the job needs no checkout.
# scripts/build-action puts verify.sh and the Go verifier beside this file; you add trust.json.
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
    description: A directory with all files of the release, or one file
    default: dist
  allow-break-glass:
    description: Set it to true only where a release can be undone. It accepts a break-glass.
    default: "false"
  wait:
    description: How many minutes to wait for the approval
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
        release=$RUNNER_TEMP/quorumseal-release
        mkdir -p "$release"
        said=$(bash "$ACTION/verify.sh" "$release" "$release/answer.json" 2>&1) || {
          code=$? said="$PRODUCT ${VERSION#v}"$'\n'$said
          said=${said//\%/%25} # in one line, no text of others can become a command to the runner
          said=${said//$'\r'/%0D}
          echo "::error title=Not approved::${said//$'\n'/%0A}"
          exit "$code"
        }
        echo "$said"
        # What was verified is plain: names and versions have only letters, digits and . _ + -
        approved_by=$(sed 's/^{"approvals":{//; s/]}.*//; s/:\[/=/g; s/],/ /g; s/"//g' "$release/answer.json")
        how=approved
        if grep -q '"provisional":true' "$release/answer.json"; then how="provisional: a break-glass"; fi
        rows=$(sed -E 's|([^ =]+)=([^ ]+) ?|<tr><td>\1</td><td>\2</td></tr>|g; s/,/, /g' <<<"$approved_by")
        table="<table><tr><th>role</th><th>approved by</th></tr>$rows</table>"
        echo "<h3>$PRODUCT ${VERSION#v}: $how</h3>$table" >>"$GITHUB_STEP_SUMMARY"
        echo "bundle=$release/$PRODUCT@${VERSION#v}.quorumseal.json" >>"$GITHUB_OUTPUT"
        echo "approved-by=$approved_by" >>"$GITHUB_OUTPUT"
