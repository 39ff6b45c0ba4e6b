// ---- The findings that the page shows and the passkey signs. One signer's findings never cancel another's.

const SEVERITIES = ['critical', 'warning', 'unknown', 'proved', 'claim', 'fact']
const MAX_FINDINGS = 40
const MAX_DETAILS = 3
const MAX_WARNING_DETAILS = 16
const MAX_LISTED_FILES = 2000
const MAX_FINDING_CHARS = 200
const COLLEAGUE_WARNED = 'colleague-warned'
const SETTLED_BY_READING = ['controlling-file', 'new-module', 'new-path', 'new-address', 'new-artifact', 'changed-settings']
const SHORT_TEXT = /^\P{Cs}{0,200}$/u
const FINDINGS = {
  _type: typeOf('findings'),
  findings: listOf({code: NAME, severity: severity => SEVERITIES.includes(severity), message: SHORT_TEXT, details: listOf(SHORT_TEXT, MAX_LISTED_FILES)}, MAX_FINDINGS),
}

const isWarning = ({severity}) => severity == 'critical' || severity == 'warning'
const needsDiscussion = ({code, severity}) => severity == 'warning' ? !SETTLED_BY_READING.includes(code) : severity == 'critical'
const isInformational = finding => !isWarning(finding) && finding.severity != 'unknown'
const excerptOf = finding => finding.details.slice(0, isWarning(finding) ? MAX_WARNING_DETAILS : MAX_DETAILS)
const isDetail = ({severity}) => severity == 'fact'
const worstFirst = findings => [...findings].sort((one, other) => SEVERITIES.indexOf(one.severity) - SEVERITIES.indexOf(other.severity))
const namesOf = decisions => [...new Set(decisions.map(decision => decision.name))].sort()
const listNames = names => names.join(', ').replace(/, ([^,]*)$/, names.length > 2 ? ', and $1' : ' and $1')
const countOf = (count, noun) => `${count} ${noun}${count == 1 ? '' : 's'}`
const makeFinding = (code, severity, message) => ({code, severity, message: shorten(message, MAX_FINDING_CHARS), details: []})
const requestersOf = ({signer, on_behalf_of: person}) => [signer, person ?? signer]

/** Return the roles for which a signer's approval can count toward the quorum (C4, C5). */
function eligibleRoles({request, rule}, {name, roles}) {
  const isLeftOut = !rule.requester_counts && requestersOf(request).includes(name)
  return isLeftOut ? [] : roles.filter(role => rule.quorum.some(need => need.role == role))
}

/** Return the approvals that let a passkey approval count (C6): those by eligible people who did not use a passkey. */
function agentApprovalsOf(task) {
  const rejecting = namesOf(task.decisions.filter(decision => decision.kind == 'rejection'))
  return task.decisions.filter(decision =>
    !decision.byPasskey && !decision.isMachine && !rejecting.includes(decision.name) && eligibleRoles(task, decision).length)
}

/** Return the reviews that the page relies on. A requester could sign harmless findings for a malicious release. */
const reviewsOf = task => agentApprovalsOf(task).filter(({name}) => !requestersOf(task.request).includes(name))

/** Return a decision's findings. Verified findings become claims, because ✓ marks only what this page has verified. */
function foundIn({kind, findings, isReadable}) {
  const file = findings && readJson(findings)
  if (fits(file, FINDINGS)) return file.findings.map(finding => finding.severity == 'proved' ? {...finding, severity: 'claim'} : finding)
  return kind == 'approval' || !isReadable ? [makeFinding('findings-missing', 'critical', 'The signed findings are missing or unreadable')] : []
}

function* findOnThisPhone(task) {
  const {request, rule, decisions} = task, reviews = agentApprovalsOf(task), reviewers = namesOf(reviews)
  const required = rule.quorum.reduce((sum, need) => sum + need.threshold, 0)
  for (const flaw of task.flaws) yield makeFinding('not-proved', 'critical', flaw)
  if (reviewsOf(task).length && reviewers.length == 1 && required > 2) yield makeFinding('too-few-looked', 'warning', `Only ${reviewers[0]} has reviewed this request on a computer`)

  const rejecting = namesOf(decisions.filter(decision => decision.kind == 'rejection'))
  if (rejecting.length) yield makeFinding('rejected', 'warning', `${listNames(rejecting)} rejected this request`)
  // The requester signed this list, so neither the coordinator nor the other approvers can hide the warning.
  if (request.notes?.vetoes?.length) yield makeFinding('vetoed-version', 'warning', 'This version was vetoed. Approving this request overrides the veto')
  if (request.waivers.length) yield makeFinding('waiver', 'warning', `The request waives these checks: ${listNames(request.waivers)}`)
  const lifts = request.lifts.length
  if (lifts) yield makeFinding('lift', 'warning', `The request lifts ${lifts} ${lifts == 1 ? 'hold or revocation' : 'holds or revocations'}`)

  const warningsIn = approvals => approvals.flatMap(foundIn).filter(isWarning).map(finding => finding.code)
  const all = warningsIn(reviews).filter(code => ![COLLEAGUE_WARNED, 'baseline-missing', 'not-approved-by-you'].includes(code))
  const silent = reviewers.filter(name => {
    const own = warningsIn(reviews.filter(review => review.name == name))
    return !own.includes(COLLEAGUE_WARNED) && all.some(code => !own.includes(code))
  })
  if (silent.length) yield makeFinding('disagreement', 'warning', `${listNames(silent)} did not report some warnings that other approvers reported`)

  for (const {role, checks} of rule.quorum.filter(need => eligibleRoles(task, task.reader).includes(need.role))) {
    if (checks.length && !reviews.some(review => review.roles.includes(role))) {
      yield makeFinding('no-checks', 'unknown', `A phone cannot check ${listNames(checks)}, so its approval counts only if someone also approves for ${role} on a computer`)
    }
  }
}

/** Return the distinct findings. `by` lists the signers of each finding, and is empty for the page's own findings. */
function gatherFindings(task) {
  const found = new Map(Array.from(findOnThisPhone(task), finding => [canonical(finding), {...finding, by: []}]))
  for (const decision of task.decisions.filter(({byPasskey}) => !byPasskey)) {
    for (const finding of foundIn(decision)) {
      const key = canonical(finding), {by} = found.get(key) ?? {by: null}
      if (!by) found.set(key, {...finding, by: [decision.name]})
      else if (by.length && !by.includes(decision.name)) by.push(decision.name)
    }
  }
  return worstFirst(found.values())
}

/** Return the findings attachment for an approval. It records what the page showed, and whose reviews that came from. Those reviews have all the details. */
function writeFindings(task, shown) {
  const reviewers = namesOf(agentApprovalsOf(task)), all = shown.map(({by, ...finding}) => ({...finding, details: finding.details.slice(0, MAX_DETAILS)}))
  const last = [makeFinding('on-phone', 'fact', `Reviewed on a phone, which showed the findings of ${listNames(reviewers)}`)]
  if (all.length >= MAX_FINDINGS) {
    const omitted = all.splice(MAX_FINDINGS - 2)
    last.push(makeFinding('more-findings', isInformational(omitted[0]) ? 'fact' : omitted[0].severity, `${omitted.length} more findings were omitted`))
  }
  return canonical({_type: FINDINGS._type, findings: worstFirst([...all, ...last])})
}
