# SPDX-License-Identifier: Apache-2.0
"""Tests which status files ``verify`` uses, and when a status file is required."""

import os
from datetime import datetime

import pytest

from tests.harness.consumer_dir import ConsumerDir
from tests.harness.documents import DAY, HOUR, MINUTE
from tests.harness.example_org import ExampleOrg
from tests.harness.web import page, serving

REVOKED, MISSING, STALE = (4, "release.revoked"), (7, "status.missing"), (7, "status.stale")


def revoking_status(downloads: ConsumerDir) -> bytes:
    downloads.acme.release(action="revoke")
    return downloads.acme.status()


def test_a_status_beside_counts_unless_another_is_named(downloads: ConsumerDir) -> None:
    downloads.put("earlier.json", downloads.acme.status())
    downloads.put("status.json", revoking_status(downloads))
    assert downloads.answer() == REVOKED
    assert downloads.answer("widget.tar.gz --status earlier.json") == (0, None)


@pytest.mark.parametrize("options", ["", "--status status.json", "--offline"])
def test_no_older_status_hides_the_kept_one(downloads: ConsumerDir, options: str) -> None:
    downloads.put("status.json", downloads.acme.status())
    downloads.put("trust.status.json", revoking_status(downloads))
    assert downloads.answer(f"widget.tar.gz {options}") == REVOKED


def test_only_a_false_status_that_was_found_beside_is_passed_over(downloads: ConsumerDir) -> None:
    downloads.put("status.json", b"{")
    ran = downloads.verify()
    assert (ran.exit, "was ignored: status.json" in ran.out) == (0, True)
    assert "? It is unknown whether this release has been revoked." in ran.out
    assert "was ignored: status.json" in downloads.verify("widget.tar.gz --version 2").err
    assert downloads.answer("widget.tar.gz --status status.json") == (3, "format.malformed")
    downloads.put("trust.status.json", b"{")
    assert downloads.answer() == (3, "format.malformed")


def test_a_pipe_in_place_of_the_status_beside_makes_nobody_wait(downloads: ConsumerDir) -> None:
    os.mkfifo(downloads.directory / "status.json")
    assert downloads.answer() == (0, None)


def test_a_status_that_is_not_required_may_be_old_but_then_leaves_a_question(downloads: ConsumerDir) -> None:
    downloads.put("status.json", downloads.acme.status())
    downloads.acme.now += 8 * DAY
    assert "was revoked after 4 Jan 2027, 09:01 UTC (8 days ago)" in downloads.verify().text
    downloads.trust(status_required=True)
    assert downloads.answer() == STALE


def test_status_url_is_fetched_in_place_of_looking_beside(downloads: ConsumerDir) -> None:
    downloads.put("status.json", downloads.acme.status())
    status, asked = revoking_status(downloads), []

    def answer(request: str) -> list[bytes]:
        asked.append(request.split()[1])
        return page(status)

    with serving(answer) as host:
        downloads.trust(status_url=f"http://{host}/status.json")
        assert downloads.answer("widget.tar.gz --offline") == (0, None)
        assert downloads.answer("widget.tar.gz --status status.json") == (0, None)
        assert asked == []
        assert downloads.answer() == REVOKED
    assert asked == ["/status.json"]


def test_status_url_requires_a_fresh_status_unless_offline(downloads: ConsumerDir) -> None:
    downloads.put("status.json", downloads.acme.status())
    downloads.trust(status_url="http://127.0.0.1:1/")
    downloads.acme.now += 8 * DAY
    assert downloads.answer("widget.tar.gz --status status.json") == STALE
    assert downloads.answer("widget.tar.gz --offline") == (0, None)


def test_when_the_server_fails_only_a_fresh_kept_status_helps(downloads: ConsumerDir) -> None:
    status = downloads.acme.status()
    downloads.put("status.json", status)
    with serving(lambda _: page(b"", 503)) as host:
        downloads.trust(status_url=f"http://{host}/?token=secret")
        assert downloads.answer() == MISSING
        downloads.put("trust.status.json", status)
        ran = downloads.verify()
        assert (ran.exit, "HTTP status 503" in ran.text, "secret" in ran.text) == (0, True, False)
        downloads.acme.now += 8 * DAY
        assert downloads.answer() == STALE


def test_a_status_beside_from_another_log_than_the_kept_one_is_not_passed_over(
    downloads: ConsumerDir,
) -> None:
    other = ExampleOrg()
    other.release(version="6.6")
    downloads.put("trust.status.json", downloads.acme.status())
    downloads.put("status.json", other.status())
    assert downloads.answer() == (3, "log.fork")
    assert "conflicting logs for acme" in downloads.verify().text


def test_revocations_are_never_known_into_the_future(downloads: ConsumerDir) -> None:
    downloads.acme.now += DAY
    downloads.put("status.json", downloads.acme.status())
    downloads.acme.now -= MINUTE
    known_until = downloads.verify("widget.tar.gz --json").json["revocations_known_until"]
    assert datetime.fromisoformat(known_until) == downloads.acme.now
    downloads.acme.now -= HOUR
    assert downloads.verify("widget.tar.gz --json").json["revocations_known_until"] is None
    assert "? It is unknown whether this release has been revoked." in downloads.verify().out
