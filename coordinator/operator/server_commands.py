# SPDX-License-Identifier: Apache-2.0
"""``quorumseal coordinator run`` and ``rotate-log-key``."""

import asyncio
import gc
import json
import logging
import os
import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Callable
from pathlib import Path

from coordinator.errors import SettingsError
from coordinator.process import running_log
from coordinator.server.settings import Settings, read_settings
from coordinator.server.settings_files import add_settings_argument
from coordinator.storage import Storage
from quorumseal.cli.files import edit_toml, next_key_file, replace_file, write_new_file
from quorumseal.proofs.log.merkle import hash_text
from quorumseal.proofs.signatures.key_files import write_key_file
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey, PublicKey, Scheme, generate_key
from quorumseal.rules.policy.log import LogKey
from quorumseal.rules.policy.policy import Policy
from quorumseal.rules.policy.signed_policy import SignedPolicy
from quorumseal.rules.policy_change.succession import next_policy
from quorumseal.terminal import Mark
from quorumseal.terminal.screen import open_screen, print_json
from quorumseal.value import replace

add_coordinator_arguments = add_settings_argument


def run_coordinator(arguments: Namespace) -> int:
    """Run the server until SIGTERM or SIGINT, which let calls finish.

    Of several coordinators on one PostgreSQL database, one serves. The others stand by, and open no port. If
    the log has lost entries, the coordinator answers only reads: see `coordinator recover`.
    """
    settings = read_settings(arguments.settings)
    running_log.configure_logging(settings.lines)
    from coordinator.server.coordinator_server import Addresses, serve

    def ready(at: Addresses) -> None:
        said = f"the coordinator of {settings.organisation} listens on {at.address}"
        said += f"; its pages: {at.pages}" if at.pages else ""
        if arguments.json:  # on one line, for programs that read line by line
            facts = {"listening": at.address, "metrics": at.metrics, "pages": at.pages}
            sys.stdout.write(json.dumps(facts) + "\n")
            sys.stdout.flush()
        else:
            open_screen().answer(Mark.DONE, said)
        status = f"STATUS=listens on {at.address}"
        running_log.notify_systemd(running_log.READY, status, environment=os.environ)

    def stands_by(reason: str) -> None:
        logging.getLogger(__name__).warning("this coordinator stands by and opens no port: %s", reason)
        running_log.notify_systemd(running_log.READY, f"STATUS=stands by: {reason}", environment=os.environ)

    def stopping() -> None:
        running_log.notify_systemd(running_log.STOPPING, environment=os.environ)

    gc.freeze()  # each garbage collection would spend 0.1 s on the loaded modules
    asyncio.run(serve(settings, ready=ready, stands_by=stands_by, stopping=stopping))
    return 0


def add_rotate_log_key_arguments(parser: ArgumentParser) -> None:
    add_settings_argument(parser)
    parser.add_argument(
        "--out",
        type=Path,
        metavar="FILE",
        help="write the next policy to this file (default: policy-VERSION.toml)",
    )


def run_rotate_log_key(arguments: Namespace) -> int:
    """Replace the key that signs the log, in two runs.

    The first run makes a new key, adds it to the settings, and writes a policy that names it. Restart the
    coordinator, and have a signer propose that policy. Once it is in force, the coordinator signs with the
    new key. Then run this again to remove the old one from the settings.
    """
    from coordinator.log.policies import Policies, open_log

    settings = read_settings(arguments.settings)
    with open_log(settings.database, settings.organisation) as storage:
        current = Policies(storage).newest
        key = _next_key(arguments.settings, settings)
        if current.policy.log.keys[-1].key != key.public:
            _draw_next_steps(arguments, _next_policy(storage, current, key.public))
            return 0
    _retire_old_key(arguments, read_settings(arguments.settings))
    return 0


def _next_key(file: Path, settings: Settings) -> Ed25519PrivateKey:
    from coordinator.server.settings_files import read_log_key, read_passphrase

    if settings.next_log_key is not None:
        return read_log_key(settings.next_log_key)
    read_log_key(settings.log_key)  # both keys have one passphrase: this checks it
    return _make_next_key(settings, read_passphrase(settings.log_key.passphrase_file), file)


def _make_next_key(settings: Settings, passphrase: bytes | None, file: Path) -> Ed25519PrivateKey:
    key = generate_key(Scheme.ED25519, os.urandom)
    assert isinstance(key, Ed25519PrivateKey)  # noqa: S101 - that is what was asked for
    new = next_key_file(settings.log_key.file)
    write_new_file(new, write_key_file(key, passphrase), mode=0o600, like=settings.log_key.file)
    _edit_settings(file, lambda text: edit_toml(text, "log_key", next=_name_in_settings(file, new)))
    return key


def _edit_settings(file: Path, change: Callable[[str], str]) -> None:
    try:
        changed = change(file.read_text())
    except ValueError as error:
        raise SettingsError(
            "settings.invalid", f"settings: {error}", hint="write one setting on a line"
        ) from None
    replace_file(file, changed.encode())


def _name_in_settings(settings: Path, file: Path) -> str:
    """Return a path as the settings should name it: relative to their folder, if it is inside."""
    folder = settings.resolve().parent
    return str(file.relative_to(folder)) if file.is_relative_to(folder) else str(file)


def _next_policy(storage: Storage, current: SignedPolicy, key: PublicKey) -> Policy:
    """Return the next policy, in which ``key`` signs from the log's head on."""
    head = storage.log.head()
    added = LogKey(key=key, from_size=head.size, from_root=hash_text(head.root))
    log = current.policy.log
    return next_policy(current, log=replace(log, keys=(*log.keys, added)))


def _draw_next_steps(arguments: Namespace, policy: Policy) -> None:
    from quorumseal.rules.policy_toml.writer import policy_text

    file = arguments.out or Path(f"policy-{policy.version}.toml")
    write_new_file(file, policy_text(policy).encode())
    if arguments.json:
        print_json({"key": policy.log.keys[-1].key.key_id, "version": policy.version, "out": str(file)})
        return
    screen = open_screen()
    screen.answer(Mark.DONE, f"the log's next key is made; the settings and {file} name it")
    screen.item(Mark.WAITING, "restart the coordinator: it accepts no policy with a key that it lacks")
    screen.item(Mark.WAITING, "have the policy proposed and approved; from then on the new key signs")
    screen.next("A member who governs the policy runs", ["quorumseal", "policy", "propose", str(file)])


def _retire_old_key(arguments: Namespace, settings: Settings) -> None:
    following, former, file = settings.next_log_key, settings.log_key.file, arguments.settings
    assert following is not None  # noqa: S101 - the settings have named it
    name = _name_in_settings(file, following.file)
    _edit_settings(file, lambda text: edit_toml(text, "log_key", file=name, next=None))
    if arguments.json:
        print_json({"file": str(following.file), "former": str(former)})
        return
    screen = open_screen()
    screen.answer(Mark.DONE, "the policy in force names the new key, and the settings name it alone")
    screen.facts([("  file", str(following.file)), ("  retired", str(former))])
    screen.item(Mark.WARNING, "back the database up now; then destroy the retired key, and older backups")
    screen.next("See that all is well", ["quorumseal", "doctor"])
