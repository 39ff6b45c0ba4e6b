# SPDX-License-Identifier: Apache-2.0
"""Every module that the core imports by name must implement the protocol that the core expects.

mypy checks the modules against the protocols. The assertions check that no registered module is left out.
"""

from collections.abc import Iterable
from typing import Any, TypeVar

import coordinator.operator.backup_command
import coordinator.operator.doctor_checks
import coordinator.operator.init_command
import coordinator.operator.invite_command
import coordinator.operator.restore_command
import coordinator.operator.rotate_key_command
import coordinator.operator.run_command
import coordinator.operator.try_command
import quorumseal.cli.doctor_command
import quorumseal.consumer.trust_update_command
import quorumseal.consumer.verify_command
import quorumseal_addons.audit.check_command
import quorumseal_addons.audit.export_command
import quorumseal_addons.audit.query_command
import quorumseal_addons.ci.as_job
import quorumseal_addons.ci.job_request_checks
import quorumseal_addons.ci.oidc_admission
import quorumseal_addons.dashboard.phone.invitation
import quorumseal_addons.dashboard.phone.page_command
import quorumseal_addons.dashboard.phone.page_integrity
import quorumseal_addons.dashboard.service
import quorumseal_addons.exports.policy_command
import quorumseal_addons.images.lookup_worker
import quorumseal_addons.images.verification
import quorumseal_addons.inspect.compare_command
import quorumseal_addons.inspect.diff.worker
import quorumseal_addons.inspect.inspector
import quorumseal_addons.monitor.command
import quorumseal_addons.monitor.service
import quorumseal_addons.notifications.service
import quorumseal_addons.release_key.create_command
import quorumseal_addons.release_key.platform_signing.verification
import quorumseal_addons.release_key.policy_updates
import quorumseal_addons.release_key.published_files
import quorumseal_addons.release_key.service
import quorumseal_addons.release_key.sign_command
import quorumseal_addons.release_key.signatures
import quorumseal_addons.release_key.threshold.holder_service
import quorumseal_addons.release_key.threshold.reshare_command
import quorumseal_addons.timestamps.service
import quorumseal_addons.timestamps.verification
import signer_agent.addon_host
import signer_agent.decisions.approve_command
import signer_agent.decisions.list_command
import signer_agent.decisions.reject_command
import signer_agent.decisions.review_command
import signer_agent.organization.block_command
import signer_agent.organization.check_command
import signer_agent.organization.edit_command
import signer_agent.organization.join_command
import signer_agent.organization.offline_key_command
import signer_agent.organization.rotate_command
import signer_agent.organization.show_command
import signer_agent.organization.sign_command
import signer_agent.releases.fetch_command
import signer_agent.releases.show_command
import signer_agent.releases.submit_command
import signer_agent.releases.wait_command
import signer_agent.requests.break_glass_command
import signer_agent.requests.cancel_command
import signer_agent.requests.extend_command
import signer_agent.requests.hold_command
import signer_agent.requests.publish_command
import signer_agent.requests.remind_command
import signer_agent.requests.report_command
import signer_agent.requests.request_command
import signer_agent.requests.revoke_command
import signer_agent.service.doctor_checks
import signer_agent.service.run_command
import signer_agent.service.token_command
from quorumseal import addon_registry
from quorumseal.addon_api import hooks
from quorumseal.addon_api.child_process import Worker
from quorumseal.addon_api.host_interfaces import AgentHost, AgentHostProvider, Service
from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal.addon_api.policy_proposals import PolicyProposer
from quorumseal.cli.command_table import COMMANDS, CommandModule
from quorumseal.cli.doctor_results import DoctorChecks

_Type = TypeVar("_Type")

AGENT_HOST_PROVIDER: AgentHostProvider = signer_agent.addon_host
POLICY_PROPOSER: PolicyProposer = signer_agent.organization.edit_command
DOCTOR_CHECKS: list[DoctorChecks] = [signer_agent.service.doctor_checks, coordinator.operator.doctor_checks]


def names(modules: Iterable[Any]) -> set[str]:
    return {module.__name__ for module in modules}


def implemented(hook: hooks.Hook[_Type], module: _Type) -> str:
    assert hook.load() is module
    return hook.name


def command(module: CommandModule[_Type]) -> object:
    """Have mypy check that the module's ``run`` function accepts the module's own ``Options`` class."""
    return module


def test_every_hook_loads_a_module_that_implements_its_protocol() -> None:
    assert set(addon_registry.HOOK_MODULES) == {
        implemented(
            hooks.PLATFORM_SIGNATURE_VERIFIER, quorumseal_addons.release_key.platform_signing.verification
        ),
        implemented(hooks.POLICY_RECEIPT_CHECKER, quorumseal_addons.release_key.policy_updates),
        implemented(hooks.PASSKEY_INVITER, quorumseal_addons.dashboard.phone.invitation),
        implemented(hooks.JOB_REQUESTER, quorumseal_addons.ci.as_job),
        implemented(hooks.JOB_CHECKER, quorumseal_addons.ci.job_request_checks),
        implemented(hooks.IMAGE_VERIFIER, quorumseal_addons.images.verification),
        implemented(hooks.RELEASE_KEY_FILE_VERIFIER, quorumseal_addons.release_key.published_files),
        implemented(hooks.IMAGE_SIGNATURE_VERIFIER, quorumseal_addons.release_key.signatures),
        implemented(hooks.TIMESTAMP_VERIFIER, quorumseal_addons.timestamps.verification),
    }


def test_every_service_accepts_the_host_that_runs_it() -> None:
    in_agent: list[Service[AgentHost]] = [
        quorumseal_addons.release_key.threshold.holder_service,
        quorumseal_addons.dashboard.phone.page_integrity,
        quorumseal_addons.monitor.service,
    ]
    in_coordinator: list[Service[SubscriberHost]] = [
        quorumseal_addons.release_key.service,
        quorumseal_addons.notifications.service,
        quorumseal_addons.dashboard.service,
        quorumseal_addons.ci.oidc_admission,
        quorumseal_addons.timestamps.service,
    ]
    assert names(in_agent) == set(addon_registry.AGENT_SERVICES)
    assert names(in_coordinator) == set(addon_registry.COORDINATOR_SERVICES)


def test_every_worker_can_run_as_a_child_process() -> None:
    workers: list[Worker] = [
        quorumseal_addons.inspect.inspector,
        quorumseal_addons.inspect.diff.worker,
        quorumseal_addons.images.lookup_worker,
    ]
    assert names(workers) == {
        *addon_registry.INSPECTORS,
        *addon_registry.DIFF_READERS,
        *addon_registry.IMAGE_READERS,
    }


def test_every_command_module_implements_the_command_protocol() -> None:
    modules = [
        command(quorumseal.consumer.verify_command),
        command(quorumseal.consumer.trust_update_command),
        command(signer_agent.requests.request_command),
        command(signer_agent.requests.extend_command),
        command(signer_agent.requests.cancel_command),
        command(signer_agent.requests.remind_command),
        command(signer_agent.requests.revoke_command),
        command(signer_agent.requests.break_glass_command),
        command(signer_agent.requests.hold_command),
        command(signer_agent.requests.report_command),
        command(signer_agent.decisions.list_command),
        command(signer_agent.decisions.review_command),
        command(signer_agent.decisions.approve_command),
        command(signer_agent.decisions.reject_command),
        command(signer_agent.releases.show_command),
        command(signer_agent.releases.wait_command),
        command(signer_agent.releases.fetch_command),
        command(signer_agent.releases.submit_command),
        command(signer_agent.organization.join_command),
        command(signer_agent.service.run_command),
        command(signer_agent.service.token_command),
        command(signer_agent.organization.show_command),
        command(signer_agent.organization.check_command),
        command(signer_agent.organization.edit_command),
        command(signer_agent.organization.sign_command),
        command(signer_agent.organization.rotate_command),
        command(signer_agent.organization.offline_key_command),
        command(signer_agent.requests.publish_command),
        command(signer_agent.organization.block_command),
        command(coordinator.operator.try_command),
        command(quorumseal.cli.doctor_command),
        command(coordinator.operator.init_command),
        command(coordinator.operator.invite_command),
        command(coordinator.operator.run_command),
        command(coordinator.operator.backup_command),
        command(coordinator.operator.restore_command),
        command(coordinator.operator.rotate_key_command),
        command(quorumseal_addons.release_key.create_command),
        command(quorumseal_addons.release_key.sign_command),
        command(quorumseal_addons.release_key.threshold.reshare_command),
        command(quorumseal_addons.inspect.compare_command),
        command(quorumseal_addons.dashboard.phone.page_command),
        command(quorumseal_addons.exports.policy_command),
        command(quorumseal_addons.monitor.command),
        command(quorumseal_addons.audit.query_command),
        command(quorumseal_addons.audit.check_command),
        command(quorumseal_addons.audit.export_command),
    ]
    assert names(modules) == {entry.module for entry in COMMANDS.values()}
