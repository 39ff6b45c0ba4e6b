# SPDX-License-Identifier: Apache-2.0
"""Causes the fault behind each shipped alert while a real Prometheus watches, and then runs an ordinary day.

The coordinators, agents, and commands are real processes. The tests take these shortcuts:

* For the faults, Prometheus scrapes and evaluates every second. The shipped expressions are unchanged, but
  each ``for`` delay is divided by 60, to at least a second. The ordinary day uses the unchanged rules.
* Where a fault takes hours or days, libfaketime advances the clock of every process except Prometheus.
  The coordinator is restarted for that.
* Any other shortcut is described in the docstring of the function that causes the fault.
"""

import fcntl
import json
import shutil
import signal
import sqlite3
import subprocess
import time
from base64 import b64encode
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from datetime import UTC, datetime, timedelta
from http.client import HTTPConnection
from typing import Any, Final

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key

from coordinator.server.settings import DataDirectory, change_setting, read_settings
from quorumseal.statements.size_limits import MIB, STATUS_WARNING_BYTES
from tests.deploy.alert_rules import ALERTS, ROOT
from tests.harness.fake_clock import skip_time
from tests.harness.large_status_file import create_with_required_status, grow_status_file
from tests.harness.object_storage import CREDENTIALS, running_object_storage
from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, THREE, ProcessOrg
from tests.harness.prometheus import Prometheus, running_prometheus
from tests.harness.threshold_org import ThresholdOrg
from tests.harness.waiting import eventually
from tests.harness.web import QuietHandler, http_server

PROBLEM_QUERIES: Final = {
    "faults": "max by (code) (quorumseal_fault)",
    "warnings": "max by (code) (quorumseal_warning)",
}
"""The dashboard's queries that return data only while ``/health`` lists a problem of that kind."""
NOT_IN_HEALTH: Final = {
    f"Quorumseal{name}" for name in ("BreakGlass", "CertificateEnds", "Defect", "LogShrank", "NoBackup")
}
"""The alerts during which ``/health`` reports nothing."""


def shortened(rule: dict[str, Any]) -> dict[str, Any]:
    """Return the rule with a second of delay for each minute that it ships with."""
    if "for" not in rule:
        return rule
    number = int(rule["for"][:-1])
    unit = rule["for"][-1]
    return rule | {"for": f"{max(1, number * {'s': 1, 'm': 60}[unit] // 60)}s"}


class AlertHarness(ExitStack):
    """An organization whose coordinator serves metrics. Call ``watch`` to start Prometheus."""

    def __init__(self, team: ProcessOrg, request: pytest.FixtureRequest) -> None:
        super().__init__()
        self.team = team
        self.request = request
        self.targets = [free_address()]
        self.directory = DataDirectory(path=team.computer(OPERATOR) / "quorumseal-coordinator")

    def create(self, options: str = "") -> ProcessOrg:
        self.team.create_organization(options=f"--metrics {self.targets[0]} {options}")
        self.settings = read_settings(self.directory)
        return self.team

    def add_settings(self, text: str) -> None:
        """Append tables to ``coordinator.toml``, and restart the coordinator."""
        self.team.stop()
        with self.directory.settings_file.open("a") as file:
            file.write(f"\n{text}\n")
        self.team.serve()

    def add_webhook(self, url: str) -> None:
        (self.directory.path / "hook.secret").write_text(f"whsec_{b64encode(bytes(32)).decode()}\n")
        self.add_settings(
            f'[notifications.hook]\nkind = "webhook"\nurl = "{url}"\nsecret_file = "hook.secret"'
        )

    def add_publisher(self, settings: str = "") -> None:
        """Add a publisher whose deliveries succeed. Its agent is not started."""
        self.team.add_publisher()
        with (self.team.computer("publisher") / ".quorumseal/agent.toml").open("a") as file:
            file.write(f'\n[publish.widget-pypi]\ncommand = ["true"]\n{settings}\n')

    def cosign_after_restart(self) -> None:
        """Cosign the status entry that a restarted coordinator appends once a caller confirms its clock."""
        self.team.run("alice", "agent run --once")
        self.prometheus.wait_for("changes(quorumseal_log_entries[1m]) > 0")
        self.team.run("alice", "agent run --once")

    def wait_for_delivery(self, version: str, state: str) -> None:
        eventually(
            lambda: (
                f'"{state}"' in self.team.run("alice", f"show widget@{version} --json", exit_code=None).out
            )
        )

    def health(self) -> tuple[int, Any]:
        """Return the HTTP status and the body of the strict health check."""
        with closing(HTTPConnection(self.targets[0])) as connection:
            connection.request("GET", "/health?strict")
            response = connection.getresponse()
            return response.status, json.load(response)

    def watch(
        self, rules: Callable[[dict[str, Any]], dict[str, Any]] = shortened, interval: str = "1s"
    ) -> Prometheus:
        """Start Prometheus, and check that no alert is pending or firing yet."""
        directory = self.team.computer("prometheus")
        self.prometheus = self.enter_context(
            running_prometheus(directory, [*map(rules, ALERTS.values())], self.targets, interval)
        )
        assert self.prometheus.alerts("ALERTS") == set()
        return self.prometheus


class Receiver(QuietHandler):
    """A webhook receiver that accepts every notification."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(204)
        self.end_headers()


@pytest.fixture
def site(team: ProcessOrg, request: pytest.FixtureRequest) -> Iterator[AlertHarness]:
    with AlertHarness(team, request) as created:
        yield created


type Fault = Callable[[AlertHarness], Iterator[str]]
FAULTS: Final[dict[Fault, set[str]]] = {}


def fires(*names: str) -> Callable[[Fault], Fault]:
    """Register a generator that causes a fault, after which exactly these alerts must fire.

    At that point, the generator yields words that ``doctor`` must print. If it then repairs the fault and
    yields again, all alerts must end.
    """

    def register(fault: Fault) -> Fault:
        FAULTS[fault] = {f"Quorumseal{name}" for name in names}
        return fault

    return register


@fires("Down", "StandbyMissing")
def the_only_coordinator_stops(site: AlertHarness) -> Iterator[str]:
    team = site.create()
    site.watch()
    team.stop()
    yield "The coordinator is not running"
    team.serve()
    yield ""


@fires("StandbyMissing")
def the_active_coordinator_stops_and_its_standby_takes_over(site: AlertHarness) -> Iterator[str]:
    team = site.create(f"--database {site.request.getfixturevalue('postgresql_url')}")
    copy = shutil.copytree(site.directory.path, team.computer("standby") / site.directory.path.name)
    site.targets.append(free_address())
    change_setting(DataDirectory(path=copy), "metrics", site.targets[1])
    change_setting(DataDirectory(path=copy), "listen", free_address())
    team.serve("standby")
    site.watch()
    team.stop()
    yield "The coordinator is not running"
    team.serve()
    yield ""


@fires("Fault")
def a_file_replaces_the_publish_directory(site: AlertHarness) -> Iterator[str]:
    team = site.create()
    site.watch()
    (published,) = site.settings.publish_to
    eventually((published / "status.json").exists)
    published.rename(published.with_name("moved"))
    published.touch()
    team.release("1.0")
    yield "annot publish status.json"
    published.unlink()
    yield ""


@fires("ServiceFails")
def the_webhook_receiver_stops(site: AlertHarness) -> Iterator[str]:
    """The request stays open, because an approval would end the fault until the next notification is due."""
    team = site.create()
    with http_server(Receiver) as url:
        site.add_webhook(url)
        site.watch()
    team.run("alice", f"request widget@1.0 {team.build('1.0')} --yes")
    yield "hook"


@fires("HolderAwaited")
def a_key_share_holder_stops(site: AlertHarness) -> Iterator[str]:
    acme = ThresholdOrg(site.create(), ("eng-1", "sec-1"))
    acme.set_up()
    eventually(lambda: not site.health()[1]["warnings"])
    site.watch()
    acme.stop("sec-1")
    yield "is waiting for the key share holder sec-1 (not running)"
    acme.start("sec-1")
    yield ""


@fires("StatusFileLarge")
def years_of_releases_fill_the_status_file(site: AlertHarness) -> Iterator[str]:
    """The releases are synthetic outcomes that a new log inherits. The size limit is the real one."""
    site.targets = [create_with_required_status(site.team)]
    site.team.release("1.0")
    site.team.stop()
    site.team.serve()
    site.watch()
    grow_status_file(site.team, STATUS_WARNING_BYTES + MIB // 10, repeated="1.0")
    yield "The status file has reached 2.6 MiB"


@fires("WritesWait")
def the_disk_hangs(site: AlertHarness) -> Iterator[str]:
    """A lease on the high-water mark makes the kernel block the writer, for up to 45 seconds by default."""
    team = site.create()
    site.watch()
    with site.settings.high_water_mark.open("rb") as mark:
        fcntl.fcntl(mark, fcntl.F_SETSIG, signal.SIGURG)  # The default signal would end this process.
        fcntl.fcntl(mark, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        team.spawn("alice", f"request widget@1.0 {team.build('1.0')} --yes")
        yield "A write has been waiting"
    yield ""


@fires("Defect")
def a_single_call_fails_with_an_internal_error(site: AlertHarness) -> Iterator[str]:
    """No bug is known, so an attachment in the database is replaced by a number, which no code expects."""
    team = site.create()
    team.run("alice", f"request widget@1.0 {team.build('1.0')} --reason Faster. --yes")
    prometheus = site.watch()
    with closing(sqlite3.connect(site.settings.database)) as database, database:
        database.execute("UPDATE attachments SET data = 1")
    team.run("bob", "show widget@1.0", exit_code=None)
    prometheus.wait_for('sum(quorumseal_call_seconds_count{outcome="failed"}) == 1')
    yield ""


@fires("LogShrank")
def the_server_is_restored_from_an_old_snapshot(site: AlertHarness) -> Iterator[str]:
    """The snapshot includes the high-water mark, so the coordinator itself cannot notice the rollback."""
    team = site.create()
    team.stop()
    snapshot = {path: path.read_bytes() for path in site.directory.path.iterdir() if path.is_file()}
    team.serve()
    team.release("1.0")
    site.watch()
    team.stop()
    for path, data in snapshot.items():
        path.write_bytes(data)
    team.serve()
    yield ""


@fires("BreakGlass")
def someone_requests_an_emergency_release(site: AlertHarness) -> Iterator[str]:
    team = site.create()
    site.watch()
    team.run("alice", f"break-glass widget@1.0 {team.build('1.0')} --reason 'Logins fail.' --yes")
    yield ""
    team.run("carol", "reject widget@1.0 --reason 'It makes it worse.' --yes")
    yield ""


@fires("CertificateEnds")
def the_certificate_has_13_days_left(site: AlertHarness) -> Iterator[str]:
    site.create()
    site.watch()
    file = site.settings.tls_certificate
    now = datetime.now(UTC)
    original = file.read_bytes()
    key = load_pem_private_key(site.settings.tls_key.read_bytes(), None)
    assert isinstance(key, ec.EllipticCurvePrivateKey)
    name = x509.load_pem_x509_certificate(original).subject
    expiring = x509.CertificateBuilder(name, name, key.public_key(), 1, now, now + timedelta(days=13))
    file.write_bytes(expiring.sign(key, SHA256()).public_bytes(Encoding.PEM))
    site.team.run(
        OPERATOR, OPERATOR_DOCTOR, exit_code=None
    )  # A connection makes the coordinator reload the file.
    yield "Replace the certificate and key files"
    file.write_bytes(original)
    site.team.run(OPERATOR, OPERATOR_DOCTOR, exit_code=None)
    yield ""


@fires("NoBundle")
def the_only_witness_is_offline_for_two_hours(site: AlertHarness) -> Iterator[str]:
    """Alice is the only witness, and nothing of hers connects after her request."""
    team = site.create()
    policy = team.run("alice", "policy show --toml").out.replace(
        '# members = ["alice"]', 'members = ["alice"]'
    )
    (team.computer("alice") / "policy.toml").write_text(policy)
    team.run("alice", "policy edit policy.toml --yes")
    team.sign_proposal("bob")
    site.watch()
    team.release("1.0")
    skip_time(team, timedelta(hours=2))
    yield "An approved request has no bundle"
    team.run("alice", "agent run --once")
    yield ""


@fires("NoCosignature")
def no_witness_connects_for_eight_days(site: AlertHarness) -> Iterator[str]:
    team = site.create()
    site.watch()
    skip_time(team, timedelta(days=8))
    team.run(OPERATOR, "coordinator backup .")
    yield "The status file is aging"
    site.cosign_after_restart()
    yield ""


@fires("Undelivered")
def the_publisher_is_offline_for_two_hours(site: AlertHarness) -> Iterator[str]:
    team = site.create()
    site.add_publisher()
    site.watch()
    team.release("1.0")
    skip_time(team, timedelta(hours=2))
    yield "has not been delivered"
    team.run("bob", "publish widget@1.0 --yes")
    team.spawn("publisher", "agent run")
    yield ""


@fires("NoBackup")
def nobody_makes_a_backup_for_three_days(site: AlertHarness) -> Iterator[str]:
    team = site.create()
    site.watch()
    skip_time(team, timedelta(days=3))
    yield "The coordinator is active"
    team.run(OPERATOR, "coordinator backup .")
    yield ""


@fires("PolicyEnds")
def nobody_renews_the_policy_for_310_days(site: AlertHarness) -> Iterator[str]:
    team = site.create()
    site.watch()
    skip_time(team, timedelta(days=310))
    team.run(OPERATOR, "coordinator backup .")
    site.cosign_after_restart()
    yield "when the policy expires"
    team.run("alice", "policy edit --renew --yes")
    team.sign_proposal("bob")
    yield ""


@fires("LogRoom", "ArtifactRoom")
def the_disk_is_nearly_full(site: AlertHarness) -> Iterator[str]:
    """The data directory is a tmpfs in a mount namespace. It shrinks, because filling it would need RAM."""
    team = site.create()
    unshare = ["unshare", "--map-root-user", "--mount"]
    if not shutil.which("unshare") or subprocess.run([*unshare, "true"], check=False).returncode:
        pytest.skip("a small disk, for lack of user namespaces")
    team.stop()
    copy = shutil.copytree(site.directory.path, team.computer("disk") / "copy")
    script = 'mount -t tmpfs -o size=100g,mode=700 disk "$1" && cp -a "$2/." "$1" && echo mounted && cat'
    command = [*unshare, "sh", "-c", script, "sh", str(site.directory.path), str(copy)]
    holder = site.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
    assert holder.stdout is not None
    assert holder.stdout.readline() == b"mounted\n"
    team.launcher = ["nsenter", f"--target={holder.pid}", "--user", "--mount", "--preserve-credentials"]
    team.launcher += ["sh", "-c", 'cd && exec "$@"', "sh"]  # Entering the namespace changes the directory.
    team.serve()
    for witness in THREE:  # After its database has moved, a coordinator waits for its witnesses.
        team.run(witness, "list")
    site.watch()
    resize = [*team.launcher, "mount", "--options-mode=ignore", str(site.directory.path), "-o"]
    subprocess.run([*resize, "remount,size=512m"], check=True)
    yield "The database's disk has room for only 51"
    subprocess.run([*resize, "remount,size=100g"], check=True)
    yield ""


@fires("ArtifactStorage")
def the_object_storage_stops(site: AlertHarness) -> Iterator[str]:
    team = site.create()
    team.environment |= CREDENTIALS
    with running_object_storage(team.computer("s3") / "data") as storage:
        site.add_settings(f'[s3]\nendpoint = "{storage.endpoint}"\nartifacts = "private/acme"')
        site.watch()
    yield "Uploads fail"


@fires("NotWithdrawn")
def the_registry_refuses_to_withdraw_a_revoked_release(site: AlertHarness) -> Iterator[str]:
    """The publisher's commands are ``true`` and ``false``."""
    team = site.create()
    site.add_publisher('withdraw = ["false"]')
    site.watch()
    team.release("1.0")
    publisher = team.spawn("publisher", "agent run")
    site.wait_for_delivery("1.0", "delivered")
    team.run("alice", "revoke widget@1.0 --reason Broken --yes")
    team.run("bob", "revoke widget@1.0 --reason Broken --yes")
    site.wait_for_delivery("1.0", "not-withdrawn")
    publisher.kill()
    skip_time(team, timedelta(hours=2))
    yield "may still be at one of its targets"


def test_every_shipped_alert_has_a_fault_that_fires_it() -> None:
    assert set().union(*FAULTS.values()) == ALERTS.keys()


@pytest.mark.deep("alerts")
@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: fault.__name__)
def test_a_fault_fires_exactly_its_alerts(fault: Fault, site: AlertHarness) -> None:
    steps = fault(site)
    diagnosis = next(steps)
    names = "|".join(FAULTS[fault])
    firing = 'count by (alertname) (ALERTS{alertstate="firing"%s})'
    own = firing % f',alertname=~"{names}"'
    site.prometheus.wait_for(f"count({own}) == {len(FAULTS[fault])} and count({own}) == count({firing % ''})")
    doctor = site.team.run(OPERATOR, OPERATOR_DOCTOR, exit_code=None).text
    assert diagnosis in doctor
    if "QuorumsealStandbyMissing" not in FAULTS[fault]:  # A stopped coordinator has no health check.
        status, health = site.health()
        assert status == (200 if FAULTS[fault] <= {*NOT_IN_HEALTH, "QuorumsealHolderAwaited"} else 503)
        for kind, query in PROBLEM_QUERIES.items():
            shown = {series["metric"]["code"] for series in site.prometheus.query(query)}
            assert shown == {problem["code"] for problem in health[kind]}
    for _ in steps:
        site.prometheus.wait_for("absent(ALERTS)")


def run_releases(team: ProcessOrg, numbers: range) -> None:
    """Release these versions, while the members take turns at keeping an agent running."""
    agents = []
    for number in numbers:
        if number % 5 == 0:
            agents.append(team.spawn(("alice", "bob", "carol")[number // 5 % 3], "agent run"))
        team.release(f"1.{number}")
        if number % 5 == 3:
            agents.pop().kill()  # A laptop goes offline in the middle of a long poll.


@pytest.mark.deep("alerts")
@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_an_ordinary_day_raises_no_alert_and_fills_the_dashboard(site: AlertHarness) -> None:
    """The working hours take a few minutes. The restart then skips a night of 16 hours without any agent.

    While the only coordinator restarts, the two alerts that report its absence are pending, as they must be.
    At any other time, no alert may even be pending, so the result does not depend on the ``for`` delays.
    """
    team = site.create()
    site.add_publisher()
    site.add_webhook(site.enter_context(http_server(Receiver)))
    # The interval limits the scrape timeout. This one keeps the default, which a busy computer needs.
    publisher = team.spawn("publisher", "agent run")
    prometheus = site.watch(rules=dict, interval="10s")
    began = time.time()

    run_releases(team, range(15))
    team.run("alice", f"request widget@2.0 {team.build('2.0')} --yes")
    team.run("bob", "reject widget@2.0 --reason 'It loses rows.' --yes")
    site.wait_for_delivery("1.14", "delivered")  # After a policy change, it would need `quorumseal publish`.
    team.run("alice", "policy edit --renew --yes")
    team.sign_proposal("bob")
    team.run("alice", "fetch widget@2.0", exit_code=None)
    stranger = team.run(OPERATOR, "coordinator invite dan --auditor --json").json["invitation"]
    team.run(OPERATOR, "coordinator invite dan --auditor")  # The new invitation replaces the first one.
    for _ in range(3):
        joining = f"join {stranger} --new-key --no-passphrase --yes"
        assert team.run("dan", joining, exit_code=None).exit != 0
    prometheus.wait_for('sum(quorumseal_call_seconds_count{outcome="refused"}) >= 3')
    run_releases(team, range(15, 29))
    site.wait_for_delivery("1.28", "delivered")  # The metric below can be from before that approval.
    team.run("alice", f"request widget@1.29 {team.build('1.29')} --yes")
    prometheus.wait_for("quorumseal_undelivered_releases == 0 and quorumseal_open_requests == 1")

    publisher.kill()
    stopped = time.time()
    skip_time(team, timedelta(hours=16))
    prometheus.wait_for(f"timestamp(quorumseal_serving) > {time.time()} unless on () ALERTS")
    started = time.time()
    team.spawn("publisher", "agent run")
    for name in ("bob", "carol"):
        team.run(name, "approve widget@1.29 --yes")
    team.run("alice", "wait widget@1.29")
    # Let the progress monitor, which measures every 15 seconds, see the end of the day.
    prometheus.wait_for(f"timestamp(up) > {time.time() + 17} and quorumseal_undelivered_releases == 0")

    assert len([*site.settings.publish_to[0].glob("widget@*.quorumseal.json")]) == 30
    for series in prometheus.query("ALERTS[1h]"):
        times = [at for at, _ in series["values"] if at > began]
        if times:
            assert series["metric"]["alertname"] in ("QuorumsealDown", "QuorumsealStandbyMissing")
            assert series["metric"]["alertstate"] == "pending"
            assert stopped < times[0]
            assert times[-1] < started

    dashboard = json.loads((ROOT / "deploy/monitoring/grafana.json").read_text())
    queries = [target["expr"] for panel in dashboard["panels"] for target in panel["targets"]]
    assert {*PROBLEM_QUERIES.values()} < {*queries}
    for query in queries:
        found = prometheus.query(query.replace("$__rate_interval", "5m"))
        has_data = any(series["value"][1] != "NaN" for series in found)
        assert has_data == (query not in PROBLEM_QUERIES.values()), query
    assert site.health()[0] == 200
