# SPDX-License-Identifier: Apache-2.0
"""Publishes the files that consumers need to verify a release: bundles and the status file.

Bundles and the status file are derived from the log, so they can be regenerated at any time. ``documents``
builds them. ``bundle_writer`` runs one thread for each publish directory, which follows the log tip and
writes whatever is missing. It also returns the same files to agents that request them over the API.
``publish_bucket`` lets object storage take the place of a directory.

``service_store`` holds the state of services, and the release key's signature files, which are published next
to a bundle.
"""
