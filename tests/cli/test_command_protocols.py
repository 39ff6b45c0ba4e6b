# SPDX-License-Identifier: Apache-2.0
"""Every module that the command table imports by name must implement the protocol that its caller expects.

mypy checks the modules against the protocols. The assertions check that no module is left out.
"""

import auditor.check_command
import auditor.export_command
import auditor.query_command
import coordinator.commands.backup_command
import coordinator.commands.demo.command
import coordinator.commands.doctor_checks
import coordinator.commands.email_command
import coordinator.commands.init_command
import coordinator.commands.invite_command
import coordinator.commands.restore_command
import coordinator.commands.rotate_key_command
import coordinator.commands.run_command
import quorumseal.cli.doctor_command
import quorumseal.verification.trust_update_command
import quorumseal.verification.verify_command
import signer_agent.decisions.approve_command
import signer_agent.decisions.reject_command
import signer_agent.decisions.review_command
import signer_agent.inspection.compare_command
import signer_agent.monitor.command
import signer_agent.organization.approval_page_command
import signer_agent.organization.block_command
import signer_agent.organization.dismiss_command
import signer_agent.organization.edit_command
import signer_agent.organization.join_command
import signer_agent.organization.offline_key_command
import signer_agent.organization.rotate_command
import signer_agent.organization.show_command
import signer_agent.organization.sign_command
import signer_agent.release_key.create_command
import signer_agent.release_key.sign_command
import signer_agent.release_key.threshold.accept_command
import signer_agent.release_key.threshold.share_command
import signer_agent.releases.fetch_command
import signer_agent.releases.show_command
import signer_agent.releases.submit_command
import signer_agent.releases.wait_command
import signer_agent.requests.break_glass_command
import signer_agent.requests.cancel_command
import signer_agent.requests.extend_command
import signer_agent.requests.hold_command
import signer_agent.requests.publish_command
import signer_agent.requests.report_command
import signer_agent.requests.request_command
import signer_agent.requests.revoke_command
import signer_agent.service.doctor_checks
import signer_agent.service.list_command
import signer_agent.service.run_command
import signer_agent.service.token_command
import signer_agent.team.add_command
import signer_agent.team.remove_command
import signer_agent.team.reset_command
import signer_agent.team.roles_command
from quorumseal.cli.command_table import COMMANDS, CommandModule, load_command, load_doctor_checks
from quorumseal.cli.doctor_results import DoctorChecks


def command[T](module: CommandModule[T]) -> object:
    """Have mypy check that the module's ``run`` function accepts the module's own ``Options`` class."""
    return module


def test_every_command_module_implements_the_command_protocol() -> None:
    modules = {
        command(auditor.check_command),
        command(auditor.export_command),
        command(auditor.query_command),
        command(coordinator.commands.backup_command),
        command(coordinator.commands.init_command),
        command(coordinator.commands.invite_command),
        command(coordinator.commands.email_command),
        command(coordinator.commands.restore_command),
        command(coordinator.commands.rotate_key_command),
        command(coordinator.commands.run_command),
        command(coordinator.commands.demo.command),
        command(quorumseal.cli.doctor_command),
        command(quorumseal.verification.trust_update_command),
        command(quorumseal.verification.verify_command),
        command(signer_agent.decisions.approve_command),
        command(signer_agent.service.list_command),
        command(signer_agent.decisions.reject_command),
        command(signer_agent.decisions.review_command),
        command(signer_agent.inspection.compare_command),
        command(signer_agent.monitor.command),
        command(signer_agent.organization.approval_page_command),
        command(signer_agent.organization.block_command),
        command(signer_agent.organization.dismiss_command),
        command(signer_agent.organization.edit_command),
        command(signer_agent.organization.join_command),
        command(signer_agent.organization.offline_key_command),
        command(signer_agent.organization.rotate_command),
        command(signer_agent.organization.show_command),
        command(signer_agent.organization.sign_command),
        command(signer_agent.release_key.create_command),
        command(signer_agent.release_key.sign_command),
        command(signer_agent.release_key.threshold.accept_command),
        command(signer_agent.release_key.threshold.share_command),
        command(signer_agent.releases.fetch_command),
        command(signer_agent.releases.show_command),
        command(signer_agent.releases.submit_command),
        command(signer_agent.releases.wait_command),
        command(signer_agent.requests.break_glass_command),
        command(signer_agent.requests.cancel_command),
        command(signer_agent.requests.extend_command),
        command(signer_agent.requests.hold_command),
        command(signer_agent.requests.publish_command),
        command(signer_agent.requests.report_command),
        command(signer_agent.requests.request_command),
        command(signer_agent.requests.revoke_command),
        command(signer_agent.service.run_command),
        command(signer_agent.service.token_command),
        command(signer_agent.team.add_command),
        command(signer_agent.team.remove_command),
        command(signer_agent.team.reset_command),
        command(signer_agent.team.roles_command),
    }
    assert modules == {load_command(name) for name in COMMANDS}


def test_the_doctor_checks_of_both_programs_implement_their_protocol() -> None:
    modules: list[DoctorChecks] = [signer_agent.service.doctor_checks, coordinator.commands.doctor_checks]
    assert modules == [load_doctor_checks("agent"), load_doctor_checks("coordinator")]
