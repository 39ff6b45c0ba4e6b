# SPDX-License-Identifier: Apache-2.0
"""Which job will publish a release, as its requester says, and whether its workflow was used before."""

from collections.abc import Iterator, Sequence

from quorumseal.artifacts.contents.change import Change, Weight
from quorumseal.evidence.pipeline_job import JOB_FILE, PipelineJob
from quorumseal.evidence.report import Topic, list_jobs
from quorumseal.rules.statements.statements import Request
from quorumseal.terminal.foreign_text import as_word
from quorumseal.value import replace
from signer_agent.home.agent import Agent
from signer_agent.review.evidence_reports import read_evidence
from signer_agent.review.review import Review


def describe_jobs(agent: Agent, review: Review, last: Request | None) -> Iterator[Change]:
    """Describe each job that the evidence names, compared with those of the last release."""
    request, jobs = review.request.statement, list_jobs(review.evidence)
    before = _read_last_jobs(agent, last) if jobs and last else []
    source, _, _ = (review.ceremony.policy.source_of(request.product) or "").partition("@")
    # A gate counts this file unread, whatever other files say.
    if any(each.name == JOB_FILE and not list_jobs([each]) for each in review.evidence):
        text = f"{JOB_FILE} can't be read here, so this review does not show which job will publish it"
        yield Change(weight=Weight.QUESTION, text=text, names=(JOB_FILE,))
    for job in jobs:
        yield compare_job(job, before, requester=request.context.signer, last=last.version if last else "")
        if source and job.repository.lower() != source.lower():  # to forges, both are one name
            text = f"The policy names {as_word(source)}, and this job is of another repository"
            yield Change(weight=Weight.QUESTION, text=text, names=(job.repository,))


def compare_job(job: PipelineJob, before: Sequence[PipelineJob], *, requester: str, last: str) -> Change:
    """Describe a job; ``last`` is the version that the jobs ``before`` published, or empty."""
    names = [f"{job.repository} at {job.commit}", f"{job.workflow}, environment {job.environment}"]
    weight, text = Weight.QUESTION, f"This job will publish it, says {requester}"
    if not before:
        text += f", and nothing shows what published {last}" if last else ""
    elif _name_workflow(job) in map(_name_workflow, before):
        weight, text = Weight.RECORD, f"The workflow that publishes it is that of {last}, says {requester}"
    else:
        text = f"The workflow that publishes it changed since {last}, says {requester}"
        names.append(f"{last}: {before[0].workflow} at {before[0].commit}")
    return Change(weight=weight, text=text, names=tuple(names))


def _read_last_jobs(agent: Agent, last: Request) -> list[PipelineJob]:
    """Return the jobs of the last release, if the coordinator still has that evidence."""
    named = tuple(each for each in last.evidence if each.kind == Topic.JOB)
    return list_jobs(each.file for each in read_evidence(agent, replace(last, evidence=named)))


def _name_workflow(job: PipelineJob) -> tuple[str, str, str]:
    return job.repository.lower(), job.workflow, job.workflow_digest
