# SPDX-License-Identifier: Apache-2.0
"""A shell script that calls cosign and demands the quorum, or its release key."""

from typing import Final

from quorumseal_addons.exports.requirements import SignatureRequirement, commented


def write_cosign_script(requirement: SignatureRequirement) -> str:
    """Return a shell script that asks cosign about each key, and counts people.

    All of it is one group of commands, so a shell refuses a script that was cut off.
    """
    asked = "".join(
        f"signed {name} <<'KEY'\n{key.to_pem().decode()}KEY\n"
        for name, keys in requirement.keys.items()
        for key in keys
    )
    needs = "".join(
        f"need {group.count} '{group.roles}' {' '.join(group.people)}\n" for group in requirement.groups
    )
    said = ",".join(f'"{name}":"{value}"' for name, value in requirement.signed_fields.items())
    return _SCRIPT.format(
        remarks=commented(requirement.remarks),
        image_type=requirement.image_type,
        file_type=requirement.file_type,
        bundle="files" if requirement.by_release_key else "$1",
        said=said.replace(".", r"\."),
        envelope=_ENVELOPE,
        asked=asked,
        needs=needs,
    )


_ENVELOPE: Final = (
    r'\({"dsseEnvelope":\)*{"payload":"\([A-Za-z0-9+/=]*\)","payloadType":"[^"\]*",'
    r'"signatures":\[{[^][{}]*}\]}'
    r'\(,"mediaType":"[^"\]*","verificationMaterial":{"publicKey":{[^][{}]*}}}\)*'
)
"""An envelope, alone or in a bundle, as ``sed`` reads it.  The second group is what was signed."""
_SCRIPT: Final = r"""#!/bin/sh
{{
{remarks}set -eu

what=${{1-}} directory=${{2-}} said='{said}' digest=- others='^$' path="" name=""
case $#:$what in
1:*@sha256:*[!0-9a-f]* | 1:*@sha256:) set -- ;;
1:*@sha256:*)
    # A file whose bytes are an image's manifest was approved as a file: it has no "uri".
    said="$said.*\"sha256\":\"${{what##*:}}\"}},\"name\":\"[^\"]*\",\"uri\":\"oci://"
    ;;
2:*/ | 2:) set -- ;;
2:*)
    [ -n "$directory" ] || set --
    path=$(printf %s "${{what#./}}" | tr '\n' '?' | sed 's/[].[*^$\]/\\&/g')
    name=${{path##*/}}
    digest=$( (sha256sum || shasum -a 256) 2>/dev/null <"$what" | cut -c 1-64)
    said="$said.*\"sha256\":\"$digest\"}},\"name\":\"\([^\"]*/\)*$name\"}}"
    others="\"sha256\":\"[0-9a-f]*\"}},\"name\":\"\([^\"]*/\)*"
    ;;
*) set -- ;;
esac
if [ $# = 0 ]; then
    echo "usage: $0 IMAGE@sha256:DIGEST" >&2
    echo "       $0 FILE DIRECTORY  # where the DIRECTORY has the .sigstore.json files of its release" >&2
    exit 2
fi
export LC_ALL=C # names are bytes
export COSIGN_MAX_ATTACHMENT_SIZE="${{COSIGN_MAX_ATTACHMENT_SIZE-8GB}}" # of the file, too
made=$(mktemp -d)
trap 'rm -rf "$made"' EXIT
signers=" " why=""

ask() {{ # cosign, and keep what was signed
    why=$(cosign "$@" --key "$made/key" --insecure-ignore-tlog -- "$what" 2>&1 >"$made/answer") ||
        {{ why="cosign says: $why" && return 1; }}
}}

signed() {{ # who, with their key on standard input
    cat >"$made/key"
    if [ -n "$directory" ]; then
        bundle="$directory/{bundle}.sigstore.json"
        [ -e "$bundle" ] || return 0
        cp -- "$bundle" "$made/bundle"
        ask verify-blob-attestation --type {file_type} --bundle "$made/bundle" || return 0
        cp "$made/bundle" "$made/answer"
    else
        ask verify-attestation --type {image_type} || return 0
    fi
    # Where more stands there, or something twice, cosign may have verified what this does not read.
    why="what $1 signed is written in an unusual way"
    ! grep -qv '^{envelope}$' "$made/answer" || return 0
    why="$1 signed it under another name, or for another organization, product or purpose"
    for payload in $(sed 's/^{envelope}$/\2/' "$made/answer"); do
        text=$(echo "$payload" | base64 -d | grep "$said" | sed "s/$digest/-/g")
        # A mirror could exchange files that share a last name: mac/widget may have arrived as widget.
        case $text in *'"sha256":"-"}},"name":"'"${{what#./}}"'"}}'*) end=$path ;; *) end=$name ;; esac
        ! printf '%s\n' "$text" | grep -q "$others$end\"}}" || {{
            why="$1 signed several such files: give the whole path, or ask quorumseal verify" && continue
        }}
        ceremony=$(printf '%s\n' "$text" | sed 's/.*"request":"sha256:\([0-9a-f]*\)".*/\1/')
        [ -z "$ceremony" ] || signers="$signers$ceremony/$1 "
    done
}}

need() {{ # how many, of which roles, and who is in them
    count=$1 roles=$2 met=0
    shift 2
    for who; do
        case $signers in *" $ceremony/$who "*) met=$((met + 1)) ;; esac
    done
    echo "$met of $count: $roles"
    [ "$met" -ge "$count" ] || short=yes
}}

{asked}
[ "$signers" != " " ] || {{ echo "no signature was found${{why:+: $why}}" >&2 && signers=none; }}
# Approvals of two ceremonies are no quorum together: people may have refused both.
for ceremony in $(printf '%s\n' $signers | sed 's,/.*,,' | sort -u); do
short=""
{needs}
[ -n "$short" ] || exit 0
done
exit 1
}}
"""
