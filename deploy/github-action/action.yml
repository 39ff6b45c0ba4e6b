# Fails unless a quorum approved the files. It relies on nothing in the released commit, so the job needs no checkout.
# deploy/github-action/build puts verify.sh and the Go verifier in the same directory as this file. Add your trust.json there.
name: Verify a quorum's approval
description: Fail unless a quorum approved these files, and report who approved them
author: Quorumseal
branding:
  icon: check-circle
  color: green
inputs:
  product:
    description: The product's name in the policy
    required: true
  published:
    description: The URL where your coordinator publishes bundles and status.json
    required: true
  version:
    description: The version, with or without the tag prefix. The default is the tag.
    default: ${{ github.ref_name }}
  tag-prefix:
    description: The product's tag prefix in the policy
    default: v
  artifacts:
    description: A directory that contains all files of the release, or a single file
    default: dist
  allow-break-glass:
    description: Set to true to accept a break-glass (emergency) release. Do so only if publishing can be undone.
    default: "false"
  wait:
    description: How many minutes to wait for the approval
    default: "0"
outputs:
  bundle:
    description: The path of the verified bundle. Publish it together with the release's files.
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
        TAG_PREFIX: ${{ inputs.tag-prefix }}
        ARTIFACTS: ${{ inputs.artifacts }}
        ALLOW_BREAK_GLASS: ${{ inputs.allow-break-glass }}
        WAIT: ${{ inputs.wait }}
      run: |
        version=${VERSION#"$TAG_PREFIX"}
        release=$RUNNER_TEMP/quorumseal-release
        mkdir -p "$release"
        output=$(bash "$ACTION/verify.sh" "$release" "$release/answer.json" 2>&1) || {
          code=$? output="$PRODUCT $version"$'\n'$output
          output=${output//\%/%25} # Encode the output as one line, so that untrusted text cannot inject a workflow command.
          output=${output//$'\r'/%0D}
          echo "::error title=Not approved::${output//$'\n'/%0A}"
          exit "$code"
        }
        echo "$output"
        # Verified names and versions need no escaping, because they contain only letters, digits, and . _ + -
        approved_by=$(sed 's/^{"approvals":{//; s/]}.*//; s/:\[/=/g; s/],/ /g; s/"//g' "$release/answer.json")
        how=approved
        if grep -q '"provisional":true' "$release/answer.json"; then how="emergency approval (break-glass)"; fi
        rows=$(sed -E 's|([^ =]+)=([^ ]+) ?|<tr><td>\1</td><td>\2</td></tr>|g; s/,/, /g' <<<"$approved_by")
        table="<table><tr><th>role</th><th>approved by</th></tr>$rows</table>"
        echo "<h3>$PRODUCT $version: $how</h3>$table" >>"$GITHUB_STEP_SUMMARY"
        echo "bundle=$release/$PRODUCT@$version.quorumseal.json" >>"$GITHUB_OUTPUT"
        echo "approved-by=$approved_by" >>"$GITHUB_OUTPUT"
