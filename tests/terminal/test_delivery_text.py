# SPDX-License-Identifier: Apache-2.0
"""Tests how screens describe deliveries."""

from textwrap import dedent

import pytest

from quorumseal.frozen import replace
from quorumseal.messages.duties import list_remarks
from quorumseal.record.severity import Severity
from quorumseal.rules.delivery import DeliveryState
from quorumseal.statements.notes import DeliveryOutcome, Receipt
from quorumseal.terminal.delivery_text import describe_delivery
from quorumseal.terminal.duty_text import next_commands, situation_text
from quorumseal.terminal.list_screen import draw_list
from quorumseal.terminal.record_screen import draw_next_steps, draw_record
from quorumseal.terminal.summary_line import Viewer, stale_signatures_text, verdict_line
from tests.harness.findings import org_with_findings
from tests.release_key.harness import listing
from tests.rules.delivery_helpers import (
    IMAGE_TARGET,
    SECOND,
    image_of,
    notes_with,
    publish,
    report,
    with_targets,
)
from tests.rules.submission_helpers import declares
from tests.terminal.harness import CAROL, render


def test_the_screen_after_the_last_approval_says_who_will_deliver_where() -> None:
    org = org_with_findings(**with_targets())
    org.release()
    assert render(lambda screen: draw_next_steps(screen, org.record(), CAROL)).strip() == dedent("""\
        Deliveries
          ○ index  pub has not reported an attempt yet
          ○ site   deployer has not reported an attempt yet

        To download the bundle:  quorumseal fetch widget@1.0
        To check on the delivery:  quorumseal show widget@1.0""")


def test_publish_is_suggested_only_to_people_who_may_run_it() -> None:
    org = org_with_findings(**with_targets(manual=True))
    org.release()
    own, others = (
        next_commands(org.record(), Viewer(name=name, options=" --home h")) for name in ("bob", "rita")
    )
    assert own == [("To deliver it now:", "quorumseal publish widget@1.0 --home h")]
    assert [(label[:28], command) for label, command in others] == [
        ("To deliver it now, ask alice", "quorumseal publish widget@1.0")
    ]


@pytest.mark.parametrize("state", DeliveryState)
def test_every_state_names_the_publisher_and_none_gets_a_check_mark(state: DeliveryState) -> None:
    org = org_with_findings(**with_targets())
    org.release()
    severity, text = describe_delivery(replace(org.record().deliveries[0], state=state))
    assert severity is not Severity.PROVED
    assert text.startswith("pub ")


def test_a_list_shows_the_most_urgent_delivery_of_each_release() -> None:
    org = org_with_findings(**with_targets())
    for version, outcome in (("1.0", "delivered"), ("1.1", "refused")):
        request = org.release(version)
        report(org, request, f"started {outcome}")
        report(org, request, "started delivered", "deployer", "site")
    records = [org.record("1.0"), org.record("1.1")]
    assert render(lambda screen: draw_list(screen, records, CAROL)) == dedent("""\
        ✓ widget@1.0  approved; reported delivered
        ! widget@1.1  approved; delivery refused (see the publisher's output)
        """)


@pytest.mark.parametrize(
    ("outcomes", "may_be_public"),
    [("failed", False), ("started refused", False), ("started failed", True), ("started failed " * 3, True)],
)
def test_a_failed_attempt_says_whether_files_may_be_public(outcomes: str, may_be_public: bool) -> None:
    org = org_with_findings(**with_targets())
    report(org, org.release(), outcomes)
    _, text = describe_delivery(org.record().deliveries[0])
    assert ("some files may be public, because the log does not say" in text) is may_be_public


@pytest.mark.parametrize("outcomes", ["started staged", "started submitted", "started failed"])
def test_show_does_not_recommend_itself(outcomes: str) -> None:
    org = org_with_findings(**with_targets())
    report(org, org.release(), outcomes)
    assert "quorumseal show" in render(lambda screen: draw_next_steps(screen, org.record(), CAROL))
    assert "quorumseal show" not in render(lambda screen: draw_record(screen, org.record(), CAROL))


@pytest.mark.parametrize("outcome", [DeliveryOutcome.REFUSED, DeliveryOutcome.FAILED])
def test_no_retry_is_suggested_after_a_final_failure(outcome: DeliveryOutcome) -> None:
    org = org_with_findings(**with_targets())
    request = org.release()
    report(org, request, "started")
    org.now += SECOND
    is_final = outcome is DeliveryOutcome.FAILED or None
    declares(org, Receipt, "pub", request=request.digest, target="index", outcome=outcome, final=is_final)

    record = org.record()
    assert [command for _, command in next_commands(record, CAROL)] == ["quorumseal show widget@1.0"]
    ((_, remark),) = list_remarks(record)
    assert "for the cause. If the files are at fault, revoke this version" in remark


def test_a_refusal_at_one_target_does_not_hide_that_another_needs_a_go_ahead() -> None:
    org = org_with_findings(**with_targets(manual=True))
    report(org, org.release(), "started refused", "deployer", "site")
    assert next_commands(org.record(), CAROL)[-1] == ("To deliver it now:", "quorumseal publish widget@1.0")


def test_a_failed_delivery_says_where_the_cause_is() -> None:
    org = org_with_findings(**with_targets())
    report(org, org.release(), "started failed " * 3)
    record = org.record()
    assert "the cause is in the publisher's output" in describe_delivery(record.deliveries[0])[1]
    assert "failed. The cause is in the publisher's" in situation_text(record.next_steps[0], record, CAROL)
    assert next_commands(record, CAROL) == [
        ("To retry delivering it once the cause is fixed:", "quorumseal publish widget@1.0")
    ]


def test_a_revoked_release_is_red_in_a_list_only_until_it_is_withdrawn() -> None:
    org = org_with_findings(**with_targets())
    request = org.release()
    report(org, request, "started delivered")
    org.release("1.0", "revoke")
    assert render(lambda screen: draw_list(screen, [org.record()], CAROL)).startswith("✗")

    report(org, request, "withdrawn")
    row = render(lambda screen: draw_list(screen, [org.record()], CAROL))
    assert row == "· widget@1.0  revoked; reported withdrawn\n"
    assert verdict_line(org.record(), CAROL) == (Severity.CRITICAL, "widget 1.0 is revoked.")


def test_a_pending_repeat_does_not_say_that_files_may_be_public() -> None:
    org = org_with_findings(**with_targets() | {"notes": notes_with(IMAGE_TARGET)})
    request = org.release(artifacts=image_of("1.0"))
    report(org, request, "started delivered")
    publish(org, request)

    _, text = describe_delivery(org.record().deliveries[0])
    assert (
        text == "pub has not reported a new attempt yet; the proofs from its earlier delivery may be outdated"
    )


def test_the_advice_after_the_rejection_of_an_image_has_the_image_option() -> None:
    org = org_with_findings(**with_targets() | {"notes": notes_with(IMAGE_TARGET)})
    org.reject(org.submit_request(artifacts=image_of("1.0")), "carol")

    _, command = next_commands(org.record(), CAROL)[0]
    assert command == "quorumseal request widget@1.0 --image IMAGE"


def test_the_advice_after_a_stop_of_an_image_is_about_clusters_and_not_about_a_download_site() -> None:
    org = org_with_findings(**with_targets() | {"notes": notes_with(IMAGE_TARGET)})
    org.release(artifacts=image_of("1.0"))

    advice = str(stale_signatures_text(org.record(), replace(org.state.policy, release_keys=listing())))
    assert advice.startswith("Clusters and cosign accept the image")
    assert "download site" not in advice
