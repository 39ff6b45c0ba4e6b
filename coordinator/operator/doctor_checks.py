# SPDX-License-Identifier: Apache-2.0
"""The coordinator's part of ``doctor``: it tries all that the settings name, and changes nothing."""

import os
import shutil
import socket
import ssl
import stat
from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

from coordinator.log.rollback_detector import find_rewind
from coordinator.membership.operations import read_pending
from coordinator.operator.invitations import address_for_jobs
from coordinator.process.server_certificate import ServerTls, read_tls
from coordinator.server.addresses import find_free_port, host_of, port_of
from coordinator.server.database_checks import check_database
from coordinator.server.monitoring_server import Health, fetch_health
from coordinator.server.settings import CoordinatorSettings, DataDirectory, read_settings
from coordinator.storage.engines import file_of
from coordinator.storage.location import find_timeline
from coordinator.storage.replication import count_replicas, is_synchronous
from coordinator.storage.sessions import has_serving_coordinator
from coordinator.storage.storage import Storage
from quorumseal.cli.diagnostics import DiagnosticResult, fine, refused, warning, wrong
from quorumseal.errors import UserFacingError
from quorumseal.governance.policy_warnings import RENEWAL_NOTICE
from quorumseal.keys.sources import SSH_AGENT
from quorumseal.rules.notes import Unreadable
from quorumseal.rules.proposals import awaited_signers
from quorumseal.rules.state import LogState
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.times import day_text
from quorumseal.terminal.untrusted_text import shell_quote, visible
from quorumseal.wire.transport import PendingPolicyChanges

_CONNECT_SECONDS: Final = 3
_CERTIFICATE_NOTICE: Final = timedelta(days=14)
_MIN_FREE_BYTES: Final = 64 << 20
_LOW_FREE_BYTES: Final = 1 << 30


def examine(directory: Path) -> Iterator[DiagnosticResult]:
    settings = read_settings(DataDirectory(path=directory, is_named=directory != DataDirectory.usual().path))
    at = datetime.now(UTC)
    said = set[str]()  # the running coordinator and its database may tell of the same fault
    # The first fault becomes the last line, and "Start it" helps only when nothing else is wrong.
    for part in (_examine_database, _examine_keys, _examine_certificate, _examine_places, _examine_process):
        found: list[DiagnosticResult] = []
        try:
            found.extend(part(settings, at))
        except UserFacingError as error:
            found.append(refused(settings.directory.complete(error)))
        yield from (result for result in found if result.says not in said)
        said.update(result.says for result in found)


def _examine_process(settings: CoordinatorSettings, _: datetime) -> Iterator[DiagnosticResult]:
    try:
        health = fetch_health(settings)
    except TimeoutError:
        yield wrong("It hangs: it runs, and does not answer", "End its process, and start it again.")
        return
    if health is not None:
        yield from _examine_running(settings, health)
        return
    try:
        find_free_port(settings.listen)
    except OSError as error:
        next_step = "End the program that listens there, or change listen in the settings."
        yield wrong(f"It cannot listen on {settings.listen}: {os.strerror(error.errno or 0)}", next_step)
    yield wrong("It does not run", "Start it", settings.directory.command("coordinator run"))


def _examine_running(settings: CoordinatorSettings, health: Health) -> Iterator[DiagnosticResult]:
    yield fine(f"It {'serves' if health.is_serving else 'stands by'} on {settings.listen}")
    yield from (refused(settings.directory.complete(error)) for error in health.faults)
    if not health.is_serving:
        yield from _examine_other_coordinator(settings)
    tls = read_tls(settings.tls_certificate, settings.tls_key)
    for address in settings.address.split(","):
        yield _try_address(address, tls)


def _examine_other_coordinator(settings: CoordinatorSettings) -> Iterator[DiagnosticResult]:
    """A standby is healthy only while another coordinator serves and may write."""
    with closing(Storage(settings.database, settings.organisation)) as storage:
        with storage.engines.reading() as connection:
            is_served = storage.engines.postgresql and has_serving_coordinator(connection)
        if not is_served:
            yield wrong(
                "No coordinator serves",
                "If a failover is in progress, try again in a few seconds. Otherwise, read this "
                "coordinator's running log to see why it does not take over.",
            )
        if rewind := find_rewind(storage, settings.high_water_mark):
            yield refused(settings.directory.complete(rewind))


def _examine_replication(storage: Storage) -> list[DiagnosticResult]:
    if not storage.engines.postgresql:
        return []
    with storage.engines.reading() as connection:
        synchronous, replicas = is_synchronous(connection), count_replicas(connection)
        timeline = find_timeline(connection)
    found = []
    if synchronous and replicas:
        found.append(fine("PostgreSQL replicates synchronously"))
    elif synchronous:
        says = "PostgreSQL waits for a synchronous replica and none is connected, so nothing can be written"
        found.append(wrong(says, "Start a replica, or repair its connection to the primary."))
    elif replicas:
        says = (
            "PostgreSQL replicates asynchronously, so a failover can lose entries and waits for every witness"
        )
        found.append(warning(says, "Set synchronous_standby_names, and keep synchronous_commit on."))
    if timeline is None:
        says = (
            "PostgreSQL does not reveal its timeline, so a point-in-time recovery in place can go unnoticed"
        )
        found.append(warning(says, "Allow pg_current_wal_lsn(), or always restore to a new host name."))
    return found


def _try_address(address: str, tls: ServerTls) -> DiagnosticResult:
    """Only warn: a machine may not reach its own public name, and a standby's fault is not this one's."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # it is compared, and nothing is sent
    context.set_alpn_protocols(["h2"])
    try:
        with (
            socket.create_connection((host_of(address), port_of(address)), _CONNECT_SECONDS) as connected,
            context.wrap_socket(connected, server_hostname=host_of(address)) as secured,
        ):
            shown = secured.getpeercert(binary_form=True) or b""
    except TimeoutError:
        return warning(f"{address} does not answer in time", "Check the firewall, and run doctor there.")
    except (OSError, ValueError) as error:
        reason = visible(getattr(error, "strerror", None) or str(error))
        return warning(
            f"{address} cannot be reached from here: {reason}",
            "Check that it runs, its name, and the firewall.",
        )
    if tls.is_self_signed and shown != tls.der:
        next_step = "Let a proxy pass TLS through, and give each standby the same certificate."
        return warning(f"{address} shows another certificate, which agents refuse", next_step)
    return fine(f"{address} answers")


def _examine_database(settings: CoordinatorSettings, at: datetime) -> Iterator[DiagnosticResult]:
    with closing(Storage(settings.database, settings.organisation)) as storage:
        state = check_database(settings, storage)
        with storage.reading() as transaction:
            pending = read_pending(transaction, state, at=at)
        coordinators, replication = storage.coordinators(), _examine_replication(storage)
    yield from replication
    if state is None:
        yield _judge_founding(settings, pending)
        return
    yield fine(f"The log of {settings.organisation} has {count_text(state.size, 'entry', 'entries')}")
    yield _judge_policy(state, at)
    if isinstance(state.settings, Unreadable):
        says = "This version cannot read the policy's settings, so it accepts no releases or policy changes"
        yield wrong(says, "Upgrade Quorumseal on this machine")
    elif state.settings.jobs:
        yield fine(f"Jobs ask with --as-job {address_for_jobs(settings)}")
    for proposal in (
        proposal for proposal in pending.proposals if proposal.policy.log.key != state.policy.log.key
    ):
        awaited = names_text(awaited_signers(proposal, state), "or")
        is_new_log = proposal.policy.log.origin != state.policy.log.origin
        says = f"A new {'log' if is_new_log else 'key for the log'} waits for {awaited}"
        if is_new_log:
            yield warning(says, "Each of them runs the quorumseal join line that restore printed for them.")
        else:
            yield warning(says, "They run", "quorumseal policy sign")
        if proposal.policy.log.key not in settings.public_log_keys():
            next_step = "Before they sign, copy it here, and add it to log_key in the settings."
            yield warning("This directory lacks that new key", next_step)
    if standbys := [visible(coordinator.machine) for coordinator in coordinators if not coordinator.writes]:
        yield fine(f"Standing by: {names_text(standbys)}")


def _judge_founding(settings: CoordinatorSettings, pending: PendingPolicyChanges) -> DiagnosticResult:
    says = f"{settings.organisation} is not founded yet"
    if pending.proposals:
        awaited = names_text(awaited_signers(pending.proposals[0], None))
        return warning(f"{says}: it waits for {awaited} to sign", "They run", "quorumseal join")
    waits = f": it waits for {names_text(pending.invited)} to join" if pending.invited else ""
    again = settings.directory.command(f"coordinator invite {min(pending.invited, default='NAME')}")
    return warning(says + waits, "For an invitation that is lost or too old", again)


def _judge_policy(state: LogState, at: datetime) -> DiagnosticResult:
    """Only warn: no restart would help, and members need the coordinator to renew it."""
    expires = state.policy.expires
    if expires - at > RENEWAL_NOTICE:
        return fine(f"Its policy holds until {day_text(expires)}")
    says = f"Nothing is released from {day_text(expires)} on, when the policy expires"
    return warning(says, "A member of the root runs", "quorumseal policy edit --renew")


def _examine_keys(settings: CoordinatorSettings, _: datetime) -> Iterator[DiagnosticResult]:
    sources = map(settings.source_of, settings.log_key)
    files = [Path(source) for source in sources if not source.startswith(SSH_AGENT)]
    for path in filter(None, (*files, settings.passphrase_file, settings.tls_key)):
        name = shell_quote(str(path))
        try:
            if path.stat().st_mode & stat.S_IRWXO:  # a group may be a service's
                yield warning(f"Other users of this machine can read {name}", "Close it", f"chmod o= {name}")
        except OSError as error:
            yield wrong(f"{name} cannot be read: {error.strerror}", "Put it back, or correct the settings.")
    for each in settings.log_key:
        settings.open_log_key(each)
    yield fine("The log's key can be opened")


def _examine_certificate(settings: CoordinatorSettings, at: datetime) -> Iterator[DiagnosticResult]:
    tls = read_tls(settings.tls_certificate, settings.tls_key)
    says = f"Its certificate is valid until {day_text(tls.expires)}"
    if tls.expires - at <= _CERTIFICATE_NOTICE:
        yield (warning if at < tls.expires else wrong)(says, "Replace its files; it needs no restart.")
    elif not tls.is_self_signed:
        yield fine(says)


def _examine_places(settings: CoordinatorSettings, _: datetime) -> Iterator[DiagnosticResult]:
    files = filter(None, (file_of(settings.database), settings.high_water_mark))
    for place in dict.fromkeys([*(path.parent for path in files), *settings.publish_to]):
        there = next(path for path in (place, *place.parents) if os.path.exists(path))  # noqa: PTH110
        name, free = shell_quote(str(place)), shutil.disk_usage(there).free
        if not (there.is_dir() and os.access(there, os.W_OK | os.X_OK)):
            yield wrong(f"It cannot write in {name}", "Make its user the owner, or name another directory.")
        elif free < _LOW_FREE_BYTES:
            judge = warning if free > _MIN_FREE_BYTES else wrong
            yield judge(f"Only {free >> 20} MiB are free in {name}", "Make room there.")
