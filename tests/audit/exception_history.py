# SPDX-License-Identifier: Apache-2.0
"""A quarter in which people bend every rule that they may, under an honest coordinator."""

from quorumseal.frozen import replace
from quorumseal.rules.notes import Evidence, Extension, Report
from tests.audit.harness import AuditHarness
from tests.harness.documents import DAY, HOUR, names, need, revoked_keys, signer
from tests.harness.in_memory_org import POLICY, witnessed_log
from tests.harness.org_with_findings import BUILT, SCRIPT

SCANNED = replace(
    POLICY.rules[0], quorum=(need("engineering"), need("security", 1, "scan")), waivable=names("scan")
)


def eventful() -> AuditHarness:
    office = AuditHarness()
    evidence = (Evidence(name="tests.xml", attachment=office.attach("<tests/>")),)
    office.release("1.0", notes=office.because("The first", evidence=evidence))

    warned = office.ask(version="1.1")
    office.declare(Extension, "rita", request=warned.digest, deadline=office.now + 5 * DAY)
    office.approve(warned, "alice", notes=office.found(SCRIPT, BUILT, why="=Our helper"))
    office.approve(warned, "carol")
    office.reject(office.ask(version="1.2"), "carol")
    office.release("1.2", by="bob dan")

    office.wait(30 * DAY)  # February
    urgent = office.release("2.0", "break-glass", notes=office.because("Logins fail"))
    office.declare(Report, "alice", request=urgent.digest, text=office.attach("A certificate"))
    office.release("2.0")
    office.release("2.1", "break-glass")
    revocation = office.release("1.0", "revoke")
    office.release("1.0", lifts=frozenset({office.case(revocation).chain[-1].entry.digest}))

    office.wait(30 * DAY)  # March
    before_theft = office.state.ledger.head
    office.release("3.0", by="bob dan")
    office.release("3.1", by="bob dan")
    office.release("3.2", by="alice carol")
    office.wait(HOUR)
    office.block("dan", "alice bob", reason=office.attach("Left on a train"))
    others = tuple(each for each in POLICY.signers if each.name != "dan")
    office.change(
        signers=(*others, signer("dan/2", "security")),
        revoked_keys=revoked_keys("dan dan/spare", before_theft),
    )
    office.release("3.0")
    office.change(rules=(SCANNED, *POLICY.rules[1:]))
    office.release("3.3", waivers=names("scan"))
    office.change(log=witnessed_log(origin="log.acme.example/2"))
    office.look()
    return office
