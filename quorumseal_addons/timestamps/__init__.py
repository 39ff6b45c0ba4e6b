# SPDX-License-Identifier: Apache-2.0
"""RFC 3161 timestamps, which prove that a release's commit entry existed by a certain time.

The coordinator chooses the times in its own log. A timestamp adds evidence from an independent timestamp
authority (TSA), which signs the hash of the commit entry together with the current time.

On the coordinator, ``service`` reads the ``[timestamps]`` settings and starts ``delivery``, which requests a
timestamp for each valid release and publishes it in the directory ``PRODUCT@VERSION.timestamps``, next to the
bundle. For consumers, ``verification`` implements ``verify --require-timestamp``. The coordinator and
consumers both verify the authority's response with ``rfc3161``, which uses the small ASN.1 parser in ``der``.
"""
