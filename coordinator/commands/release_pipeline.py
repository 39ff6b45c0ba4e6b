# SPDX-License-Identifier: Apache-2.0
"""The options of ``coordinator init`` that connect an organization to its CI job, registry, and web server.

These options only draft the first policy. They grant nothing until the initial signers have read and signed
that policy.

``--job`` and ``--account`` take numeric IDs. Looking up names would require a token on the coordinator.
Taking the IDs from the first CI token would let the first person who pushes choose who is trusted.
"""

import os
import re
from argparse import ArgumentParser, ArgumentTypeError
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from coordinator.commands.invitations import address_for_jobs
from coordinator.commands.new_data_dir import JOB_KEY
from coordinator.membership.enrollments import enroll
from coordinator.membership.members import MemberDirectory
from coordinator.membership.store import load_membership
from coordinator.server.settings import CoordinatorSettings
from coordinator.storage.storage import Transaction
from quorumseal.errors import UserFacingError
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.signers import Key
from quorumseal.keys.key_loader import create_key_file
from quorumseal.proofs.signatures.dsse import join_envelopes, sign_payload
from quorumseal.proofs.signatures.ed25519 import SECRET_BYTES
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey, PrivateKey
from quorumseal.rules.proposals import Enrollment
from quorumseal.statements.policy_settings import CiAccount, PolicySettings, Target, TrustedCiJob
from quorumseal.terminal.untrusted_text import visible

JOB_MACHINE: Final = "pipelines"
_GITHUB_ISSUER: Final = "https://token.actions.githubusercontent.com"


class PipelineOptions:
    """The options that ``add_pipeline_options`` adds, each as a match of the option's pattern."""

    url: re.Match[str] | None
    dashboard: re.Match[str] | None
    job: re.Match[str] | None
    gitlab: bool
    account: list[re.Match[str]] | None
    publisher: re.Match[str] | None


def add_pipeline_options(parser: ArgumentParser) -> None:
    def add(usage: str, pattern: str, example: str, purpose: str, action: str = "store") -> None:
        def read(text: str) -> re.Match[str]:
            if found := re.fullmatch(pattern, text.removesuffix("/"), re.ASCII):
                return found
            raise ArgumentTypeError(f"expected a value such as {example}")

        name, metavar = usage.split()
        parser.add_argument(name, metavar=metavar, type=read, action=action, help=f"{purpose} ({example})")

    add("--url URL", r"https://([a-z0-9.-]+)(:\d{1,5})?", "https://releases.acme.example", "your web server")
    add("--dashboard ADDRESS", r"[\w.-]+:\d{1,5}|/[\w./-]+", "127.0.0.1:7446", "a port or Unix socket")
    add("--job REPO=ID", r"(([^/=]+)/.+)=(\d+)", "github.com/acme/widget=456789", "the CI job's repository")
    parser.add_argument("--gitlab", action="store_true", help="the host in --job is a self-managed GitLab")
    add("--account NAME=ID", r"([^=]+)=(\d+)", "alice=583231", "a person who may push tags", "append")
    location = "'pypi:widget https://pypi.acme.example/simple'"
    add(
        "--publisher LOCATION",
        r"(pypi|npm):(\S+) (\S+)",
        location,
        "a PyPI or npm package and its registry",
    )


def suggest_settings(options: PipelineOptions, products: list[str]) -> PolicySettings:
    """Return the first policy's settings, with the status URL, CI job, and target from the options."""
    job = options.job
    users = options.account or []
    package = options.publisher
    if bool(job) != bool(users) or ((job or package) and len(products) > 1):
        reason = "--job and --account must be used together, and --job and --publisher allow one --product"
        raise UserFacingError("usage.arguments", reason, "You can add more products to the policy later.")
    if job and job[2] not in ("github.com", "gitlab.com") and not options.gitlab:
        next_step = (
            "If it is a self-managed GitLab, add --gitlab. Otherwise, omit --job and --account, and "
            "connect your CI system after the organization is set up."
        )
        raise UserFacingError("usage.arguments", f"The CI system at {visible(job[2])} is unknown", next_step)
    accounts = tuple(CiAccount(host=job[2], name=user[1], number=user[2]) for user in users) if job else None
    return PolicySettings(
        status_url=f"{options.url[0]}/bundles/status.json" if options.url else None,
        jobs=(_suggest_job(products[0], *job.groups()),) if job else None,
        accounts=accounts,
        targets=(_suggest_target(products[0], *package.groups()),) if package else None,
    )


def _suggest_job(product: str, repository: str, host: str, number: str) -> TrustedCiJob:
    """Return the job for a repository on github.com or on a GitLab server."""
    provider = "gitlab"
    issuer = f"https://{host}"
    workflow = ".gitlab-ci.yml"
    if host == "github.com":
        provider = "github"
        issuer = _GITHUB_ISSUER
        workflow = ".github/workflows/release.yml"
    place = {"repository": repository, "repository_id": number, "workflow": workflow}
    return TrustedCiJob(product=product, machine=JOB_MACHINE, provider=provider, issuer=issuer, **place)


def _suggest_target(product: str, registry: str, package: str, url: str) -> Target:
    """Return a target for the files that ``python -m build`` or ``npm pack`` creates for a package."""
    files: tuple[str, ...] = (package.removeprefix("@").replace("/", "-") + "-{version}.tgz",)
    if registry == "pypi":
        stem = re.sub(r"[-_.]+", "_", package).lower()
        files = stem + "-{version}-*.whl", stem + "-{version}.tar.gz"

    name = f"{product}-{registry}"
    location = f"{registry}:{package} {url}"
    return Target(
        name=name, product=product, files=files, location=location, publisher="publisher", break_glass=True
    )


def enroll_job_machine(transaction: Transaction, settings: CoordinatorSettings, voucher: PrivateKey) -> None:
    """Create the key with which the coordinator signs requests for CI jobs, and enroll it as ``join`` would.

    Every initial signer must have an agent key. This machine signer runs no agent, so its agent key is
    discarded, and no one can use it to read the log or the stored artifacts. ``voucher`` is the key of the
    machine signer's invitation.
    """
    key = create_key_file(str(settings.directory.path / JOB_KEY), None)
    keys = key, Ed25519PrivateKey(os.urandom(SECRET_BYTES)), voucher
    signing, agent, invited = (Key.of(private.public) for private in keys)
    enrollment = Enrollment(
        organization=settings.organization, name=JOB_MACHINE, key=signing, agent_key=agent, voucher=invited
    )
    envelope = join_envelopes(sign_payload(write_payload(enrollment), private) for private in keys)
    members = MemberDirectory(load_membership(transaction), None)
    enroll(transaction, members, envelope, enrollment, at=datetime.now(UTC))


def write_workflow(job: TrustedCiJob, settings: CoordinatorSettings) -> str:
    """Return the text of the workflow file with which a CI job requests releases from this coordinator.

    The workflow installs Quorumseal from a placeholder URL under a reserved domain, so it fails until someone
    edits it. Installing by name would allow dependency confusion, because Quorumseal is not on PyPI yet, and
    whoever registered the name there could run code with the job's token.
    """
    template = (Path(__file__).with_name("workflows") / f"{job.provider}.yml").read_text()
    values = {"PRODUCT": job.product, "ADDRESS": address_for_jobs(settings)}
    return re.sub("__([A-Z]+)__", lambda found: values[found[1]], template)
