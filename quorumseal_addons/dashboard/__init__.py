# SPDX-License-Identifier: Apache-2.0
"""A read-only web dashboard for people who do not run an agent, and a page for approving on a phone.

The dashboard shows releases, people, rules, and audit exceptions, all derived from the log and its
attachments. The dashboard does not authenticate visitors, so it must listen on a loopback address or run
behind an authenticating proxy.

The coordinator starts ``service``, which reads the ``[dashboard]`` table through ``settings``. The ``web``
package handles HTTP requests. ``views`` converts release records into the values that the templates
display, and ``rendering`` fills in the templates. ``static_export`` renders the same pages as files for an
audit pack. The ``phone`` package contains the approval page and the API that the approval page calls.
"""
