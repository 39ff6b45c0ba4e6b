# SPDX-License-Identifier: Apache-2.0
"""Generates a shell script that uses cosign to require a quorum of approvals, or the release key."""

from typing import Final

from quorumseal_addons.exports.requirements import SignatureRequirement, as_comment


def write_cosign_script(requirement: SignatureRequirement) -> str:
    """Return a shell script that runs cosign once for each key and counts the distinct signers.

    The whole script is one ``{ ... }`` group, so a truncated copy fails with a syntax error instead of
    exiting successfully.
    """
    pems = ((name, key.to_pem().decode()) for name, keys in requirement.keys.items() for key in keys)
    signer_checks = "".join(f"check_signer {name} <<'KEY'\n{pem}KEY\n" for name, pem in pems)
    group_checks = "".join(
        f"require {group.count} '{group.roles}' {' '.join(group.people)}\n" for group in requirement.groups
    )
    field_pattern = ",".join(f'"{name}":"{value}"' for name, value in requirement.signed_fields.items())
    return _SCRIPT.format(
        remarks=as_comment(requirement.remarks),
        image_type=requirement.image_type,
        file_type=requirement.file_type,
        bundle="files" if requirement.by_release_key else "$1",
        pattern=field_pattern.replace(".", r"\."),
        envelope=_ENVELOPE,
        signer_checks=signer_checks,
        group_checks=group_checks,
    )


_ENVELOPE: Final = (
    r'\({"dsseEnvelope":\)*{"payload":"\([A-Za-z0-9+/=]*\)","payloadType":"[^"\]*",'
    r'"signatures":\[{[^][{}]*}\]}'
    r'\(,"mediaType":"[^"\]*","verificationMaterial":{"publicKey":{[^][{}]*}}}\)*'
)
"""A ``sed`` pattern for a DSSE envelope, alone or in a Sigstore bundle. Group 2 is the signed payload."""
_SCRIPT: Final = r"""#!/bin/sh
{{
{remarks}set -eu

target=${{1-}} directory=${{2-}} pattern='{pattern}' digest=- others='^$' path="" name=""
case $#:$target in
1:*@sha256:*[!0-9a-f]* | 1:*@sha256:) set -- ;;
1:*@sha256:*)
    # Require a "uri", so that an approved file with a manifest's bytes is not accepted as an image.
    pattern="$pattern.*\"sha256\":\"${{target##*:}}\"}},\"name\":\"[^\"]*\",\"uri\":\"oci://"
    ;;
2:*/ | 2:) set -- ;;
2:*)
    [ -n "$directory" ] || set --
    path=$(printf %s "${{target#./}}" | tr '\n' '?' | sed 's/[].[*^$\]/\\&/g')
    name=${{path##*/}}
    digest=$( (sha256sum || shasum -a 256) 2>/dev/null <"$target" | cut -c 1-64)
    pattern="$pattern.*\"sha256\":\"$digest\"}},\"name\":\"\([^\"]*/\)*$name\"}}"
    others="\"sha256\":\"[0-9a-f]*\"}},\"name\":\"\([^\"]*/\)*"
    ;;
*) set -- ;;
esac
if [ $# = 0 ]; then
    echo "usage: $0 IMAGE@sha256:DIGEST" >&2
    echo "       $0 FILE DIRECTORY  # DIRECTORY contains the release's .sigstore.json files" >&2
    exit 2
fi
export LC_ALL=C # Compare file names as bytes.
export COSIGN_MAX_ATTACHMENT_SIZE="${{COSIGN_MAX_ATTACHMENT_SIZE-8GB}}" # This also limits the size of FILE.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
signers=" " error=""

run_cosign() {{ # Runs cosign with the current key, and saves its output.
    error=$(cosign "$@" --key "$work/key" --insecure-ignore-tlog -- "$target" 2>&1 >"$work/output") ||
        {{ error="cosign reported: $error" && return 1; }}
}}

check_signer() {{ # Adds the signer $1 to $signers if the key on standard input has signed the target.
    cat >"$work/key"
    if [ -n "$directory" ]; then
        bundle="$directory/{bundle}.sigstore.json"
        [ -e "$bundle" ] || return 0
        cp -- "$bundle" "$work/bundle"
        run_cosign verify-blob-attestation --type {file_type} --bundle "$work/bundle" || return 0
        cp "$work/bundle" "$work/output"
    else
        run_cosign verify-attestation --type {image_type} || return 0
    fi
    # If the JSON has extra or duplicate fields, cosign may have verified a payload other than this one.
    error="the signature of $1 has an unexpected format"
    ! grep -qv '^{envelope}$' "$work/output" || return 0
    error="$1 signed this artifact under another name, or for another organization, product, or purpose"
    for payload in $(sed 's/^{envelope}$/\2/' "$work/output"); do
        text=$(echo "$payload" | base64 -d | grep "$pattern" | sed "s/$digest/-/g")
        # Reject an ambiguous name. Otherwise, a mirror could serve the approved mac/widget as widget.
        case $text in *'"sha256":"-"}},"name":"'"${{target#./}}"'"}}'*) end=$path ;; *) end=$name ;; esac
        ! printf '%s\n' "$text" | grep -q "$others$end\"}}" || {{
            error="$1 signed several files with this name: use the full path or quorumseal verify" && continue
        }}
        ceremony=$(printf '%s\n' "$text" | sed 's/.*"request":"sha256:\([0-9a-f]*\)".*/\1/')
        [ -z "$ceremony" ] || signers="$signers$ceremony/$1 "
    done
}}

require() {{ # Requires $1 signers for the roles $2. The remaining arguments are the eligible signers.
    count=$1 roles=$2 met=0
    shift 2
    for who; do
        case $signers in *" $ceremony/$who "*) met=$((met + 1)) ;; esac
    done
    echo "$met of $count: $roles"
    [ "$met" -ge "$count" ] || short=yes
}}

{signer_checks}
[ "$signers" != " " ] || {{ echo "no valid signature was found${{error:+: $error}}" >&2 && signers=none; }}
# Count each request separately. Two requests that both failed must not add up to a quorum.
for ceremony in $(printf '%s\n' $signers | sed 's,/.*,,' | sort -u); do
short=""
{group_checks}
[ -n "$short" ] || exit 0
done
exit 1
}}
"""
