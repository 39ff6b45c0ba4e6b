// ---- The screens for approving or rejecting a request

const VERBS = {'release': 'Release', 'revoke': 'Revoke', 'hold': 'Hold', 'break-glass': 'Break-glass release of'}
const MAX_SUMMARY_CHARS = 300
const DISCLAIMER = 'Quorumseal does not assess whether the code is safe.'
/** The icon, heading, and explanation for each status that the coordinator reports. Only "approved" may sound final. */
const STATES = {
  open: ['waiting', 'The request is still open', 'You can close this page.'],
  'needs-witness': ['waiting', 'Approved, waiting for a witness',
    'Before the release can be verified, a witness’s computer must cosign the log. That takes seconds if one is online.'],
  approved: ['claim', 'Bundle ready', 'The release is approved, and a witness has cosigned the log. You can close this page.'],
  stopping: ['stop', 'The request has all required approvals', 'Verification will reject this version once users have the updated status file.'],
  stopped: ['stop', 'The release was approved, but is not valid now', 'A colleague can run “quorumseal show” to see why.'],
  ended: ['stop', 'The request ended without being approved', 'You can close this page.'],
}

/** Agents sign the disclaimer as a finding. The page states it once, in its own words. */
const isDisclaimer = ({severity, message, details}) => severity == 'unknown' && `${message}.` == DISCLAIMER && !details.length
const summarize = text => shorten((text ?? '').replace(/\s+/g, ' '), MAX_SUMMARY_CHARS)
const releaseOf = ({request}) => `${request.product} ${request.version}`
const subjectOf = task => ({'revoke': 'the revocation of ', 'hold': 'the hold on ', 'break-glass': 'the break-glass release of '}[task.request.action] ?? '') + releaseOf(task)
const ownDecision = ({decisions, reader}, kind) => decisions.some(decision => decision.name == reader.name && decision.kind == kind)
const hasVeto = ({reader, rule}) => reader.roles.some(role => rule.veto.includes(role))
const rejectionEnds = task => hasVeto(task) || requestersOf(task.request).includes(task.reader.name)
const rejectLabel = task => hasVeto(task) && (task.request.action == 'break-glass' || task.emergency) ? 'Veto' : 'Reject'
const fetchTask = async (digest, name, token) =>
  ({...await openTask(await callCoordinator(`requests/${digest.slice(7)}/${name}`, {token}), digest, name), token})
const refetch = task => fetchTask(task.digest, task.reader.name, task.token).catch(() => task)

async function openRequest(digest, name, token) {
  const task = await fetchTask(digest, name, token)
  showHeader(task.organization, [name, task.reader.roles.filter(role => role != 'everyone').join(', ')].filter(Boolean).join(' · '))
  const decided = ['rejection', 'approval'].find(kind => ownDecision(task, kind))
  if (decided || task.reported.state != 'open') showOutcome(task, decided)
  else showRequest(task)
}

function showRequest(task) {
  const {request, reported, reason} = task, shown = gatherFindings(task), warnings = shown.filter(isWarning)
  const requester = `Requested by ${request.signer}${request.on_behalf_of ? ` on behalf of ${request.on_behalf_of}` : ''}`
  const folded = warnings.length ? shown.filter(isDetail) : []
  const drawNote = text => text ? [element('h2', '', `Reason given by ${request.signer}`), quoted(text)] : []
  // The reason for an urgent request comes first, but it is shortened so that it cannot push the warnings out of sight.
  // The reason for a regular release comes after the findings, so that a reassuring note cannot distract from a warning.
  const isUrgent = request.action != 'release', summary = summarize(reason)
  const ticket = typeof request.notes?.ticket == 'string' ? summarize(request.notes.ticket) : ''
  const context = [...drawNote(reason == task.emergency?.reason ? '' : summary), ...ticket ? [element('h2', '', `Ticket given by ${request.signer}`), quoted(ticket, 'code')] : []]
  const isShortened = Array.from(reason ?? '').length > MAX_SUMMARY_CHARS
  const more = [folded.length && countOf(folded.length, 'more finding'), isShortened && 'Full reason', 'Files and full request']
  showScreen(`${VERBS[request.action]} ${releaseOf(task)}${request.action == 'break-glass' ? '' : '?'}`,
    subtitle(reported.until && !task.emergency ? `${requester} · open until ${formatTime(reported.until)}` : requester),
    ...isUrgent ? context : [], ...drawTwin(task), ...drawSkippedRebuilders(task), ...drawVerdicts(task, warnings), ...drawEmergency(task), ...drawTargets(task),
    ...reported.ratifies ? [subtitle('The coordinator reports that this request ratifies a break-glass release, which makes it a regular release.')] : [],
    ...drawFindings(shown.filter(finding => !folded.includes(finding) && !isDisclaimer(finding))),
    ...request.action == 'break-glass' || request.action == 'release' && warnings.length ? [subtitle(DISCLAIMER)] : [],
    ...isUrgent ? [] : context, ...drawDecisions(task), ...drawImages(request),
    element('details', '', element('summary', '', more.filter(Boolean).join(' · ')),
      ...drawFindings(folded), ...isShortened ? drawNote(reason) : [], ...drawFullRequest(task)))
  if (window.PublicKeyCredential) offerDecisions(task, shown, warnings)
  else setStatus(`This browser does not support passkeys. To approve or reject, ${BROWSER}`, 'bad')
}

/** A requester could open a second request as a decoy, so that a rejection leaves the real request open. */
const drawTwin = task => task.reported.hasTwin ? [verdict('warning', `Another request for ${releaseOf(task)} is open`,
  'A decision here may not apply to it. Open the link in its own notification, or tell your colleagues.')] : []

/** The requester could sign findings without this warning, so it comes from the coordinator's reading of the log. */
function* drawSkippedRebuilders({reported: {skipped}}) {
  if (!skipped.names.length) return
  const names = listNames(skipped.names), advice = 'Do not assume an outage. Ask whether the independent build matches.'
  if (skipped.problem == 'rejected') yield verdict('critical', `The emergency overrules a rejection by ${names}`, 'These files may not have been built from the source.')
  else if (skipped.problem == 'other-files') yield verdict('critical', `The emergency skips ${names}, which decided on other files`, advice)
  else yield verdict('warning', `The emergency skips ${names}, which has not approved these files`, advice)
}

/** A rejection that ends the regular request also ends its emergency. This follows the count of warnings, so that the reason cannot hide it. */
function drawEmergency(task) {
  if (!task.emergency) return []
  const {signer, reason} = task.emergency, isOpen = task.reported.state == 'open'
  const advice = isOpen && rejectionEnds(task) ? 'If you object, your rejection here stops both the emergency and the regular release.'
    : 'A decision here does not stop it. If you object, open the link in the newest notification about it, or call a colleague.'
  return [verdict('warning', `${signer} requested an emergency release`, `You cannot approve the emergency on a phone. ${advice}`),
    ...reason ? [element('h2', '', `Reason for the emergency, given by ${signer}`), quoted(summarize(reason))] : []]
}

function* drawVerdicts(task, warnings) {
  const {request: {action}, rule} = task, reviewers = namesOf(reviewsOf(task))
  const duration = countOf(Math.ceil(rule.lasts_seconds / 3600), 'hour'), effect = `Verification will reject ${releaseOf(task)} and its files`
  if (action == 'revoke') yield verdict('stop', 'This cannot be undone', `${effect} once users have the updated status file.`)
  if (action == 'hold') yield verdict('stop', 'This suspends the release', `${effect} for up to ${duration}.`)
  if (action == 'break-glass') yield verdict('warning', 'Emergency release without the regular approvals', `It is valid for up to ${duration}. You cannot approve it on a phone.`)
  if (task.flaws.includes(UPGRADE)) yield verdict('critical', 'You cannot approve this request here', 'This page needs an upgrade. You can still reject the request.')
  else if (task.flaws.length) yield verdict('critical', 'You cannot approve this request here', 'The data from the coordinator failed verification. Tell your colleagues.')
  else if (task.reported.hasThresholdKey) yield verdict(warnings[0]?.severity ?? 'unknown', 'You cannot approve this release on a phone',
    `The threshold key of ${task.request.product} counts only approvals that were made on a computer. You can still reject the request.`)
  else if (!reviewers.length && action != 'break-glass') yield verdict('waiting', 'You cannot approve this request yet',
    'Someone other than the requester must first approve it on a computer. You can reject it now.')
  else if (warnings.length && action != 'break-glass') {
    const accepting = namesOf(agentApprovalsOf(task).filter(review => foundIn(review).some(isWarning)))
    const advice = warnings.some(needsDiscussion) ? 'Talk to the requester' : 'Read what changed'
    const when = eligibleRoles(task, task.reader).length ? ' before you approve' : ''
    yield verdict(warnings[0].severity, `This request has ${countOf(warnings.length, 'warning')}`, `${advice}${when}. `
      + (accepting.length ? `${listNames(accepting)} approved anyway.` : 'A phone cannot inspect the files.'))
  } else if (action == 'release') yield verdict('unknown', `Reviewed by ${listNames(reviewers)}`, DISCLAIMER)
}

/** The page's own findings come first in a separate section, so that a signer can neither forge nor bury one of them. */
function drawFindings(findings) {
  const signed = findings.filter(({by}) => by.length), signers = [...new Set(signed.flatMap(({by}) => by))].sort()
  const draw = finding => element('li', '', icon(finding.severity), element('p', '', element(isWarning(finding) ? 'b' : 'span', '', visible(finding.message))),
    element('small', '', finding.by.length < signers.length ? listNames(finding.by) : ''),
    ...excerptOf(finding).map(quote => element('blockquote', 'theirs', element('code', '', visible(quote)))),
    ...finding.details.length > excerptOf(finding).length ? [element('blockquote', '', `and ${finding.details.length - excerptOf(finding).length} more`)] : [])
  return [
    ...section(['Findings on this phone'], findings.filter(({by}) => !by.length).map(draw)),
    ...section([`Reported by ${listNames(signers)} from their own review`], signed.map(draw)),
  ]
}

function drawDecisions({decisions}) {
  const how = ({kind, roles, checks, byPasskey, isMachine}) => [kind == 'rejection' ? 'rejected' : roles.filter(role => role != 'everyone').join(', '),
    checks.length && `checks passed: ${checks.join(', ')}`, byPasskey && 'by passkey', isMachine && 'machine signer'].filter(Boolean).join(' · ')
  const draw = decision => {
    const face = element('span', 'face', decision.name[0])
    face.setAttribute('aria-hidden', 'true')
    return element('li', '', face, element('p', '', decision.name), element('small', '', how(decision)), ...decision.wrote ? [quoted(decision.wrote)] : [])
  }
  return section(['Decisions', element('span', '', icon('proved'), 'signatures verified on this phone')], decisions.map(draw))
}

/** The targets come from the policy that the request names by its digest, so the coordinator cannot hide one. */
function drawTargets({targets}) {
  const draw = ({name, location, manual}) => element('li', '', icon('fact'), element('p', '', location ? `${name} (${visible(location)})` : name),
    element('small', '', manual ? 'after “quorumseal publish”' : ''))
  return section(['Once approved, this release is due to be published to'], targets.map(draw))
}

/** An approval also covers each image's destination, so the destinations are always visible. */
function drawImages({artifacts}) {
  const uris = [...new Set(artifacts.map(artifact => artifact.uri).filter(Boolean))]
  return uris.length ? [element('h2', '', countOf(uris.length, 'image')), quoted(uris.join('\n'), 'code')] : []
}

function drawFullRequest({request, digest}) {
  const files = request.artifacts.map(({name, uri, digest}) => element('blockquote', 'theirs',
    element('p', '', visible([name, uri].filter(Boolean).join(' '))), element('code', '', `sha256:${digest.sha256}`)))
  const whole = JSON.stringify({digest, ...request, artifacts: undefined}, null, 1)
  return [element('h2', '', countOf(files.length, 'file')), ...files, element('h2', '', 'The request'), quoted(whole, 'pre')]
}

function offerDecisions(task, shown, warnings) {
  const {action} = task.request, isAsked = eligibleRoles(task, task.reader).length > 0
  const mayApprove = isAsked && action != 'break-glass' && !task.reported.hasThresholdKey
    && !task.flaws.length && reviewsOf(task).length && !ownDecision(task, 'approval')
  if (isAsked || rejectionEnds(task)) {
    offer(`${rejectLabel(task)}…`, () => askRejection(task), warnings.length || !mayApprove ? 'main' : '')
  } else setStatus('You do not have a role that can approve or reject this request.')
  if (!mayApprove) return
  if (warnings.length) offer('Approve anyway…', () => askToAcceptWarnings(task, shown, warnings))
  else if (action == 'release') offer('Approve', () => approve(task, shown, ''), 'main signs')
  else offer(VERBS[action], () => approve(task, shown, ''), 'danger signs')
  if (!warnings.length) setStatus(remainingApprovalsText(task))
}

function remainingApprovalsText({reported: {missing, pendingApprovers}, reader}) {
  if (!pendingApprovers.includes(reader.name) || !(missing > 0)) return ''
  return missing == 1 ? 'Yours is the last required approval.' : `After yours, the request needs ${countOf(missing - 1, 'more approval')}.`
}

/** Return a text field for the approver's reason, and a function that validates and returns its value. */
function drawReason(question) {
  const field = element('textarea', '')
  Object.assign(field, {rows: 4, maxLength: MAX_TEXT_CHARS})
  return [element('label', '', question, field), () => {
    if (!field.value.trim()) throw new UserFacingError('Enter a reason.')
    return field.value.trim().normalize('NFC')
  }]
}

function askToAcceptWarnings(task, shown, warnings) {
  const count = countOf(warnings.length, 'warning')
  const needsReason = warnings.some(({severity}) => severity == 'critical')
  const [field, read] = needsReason ? drawReason(`Why do you accept ${warnings.length == 1 ? 'this warning' : 'these warnings'}?`) : ['', () => '']
  showScreen(`Approve ${subjectOf(task)} with ${count}?`, subtitle(`Your approval will record the warnings${needsReason ? ' and your reason' : ''}, where colleagues and auditors can see them.`),
    ...drawTargets(task),
    ...section(['Warnings that you accept'], warnings.map(({severity, message}) => element('li', '', icon(severity), element('p', '', visible(message))))), field)
  offer(`Accept ${count} and approve`, () => approve(task, shown, read()), 'danger whole signs')
  offer('Back', () => showRequest(task), 'whole')
  setStatus(remainingApprovalsText(task))
}

function askRejection(task) {
  const [field, read] = drawReason('Reason (visible to your colleagues)')
  const effect = !rejectionEnds(task) ? 'You do not have a veto, so other people may still approve the request.'
    : task.request.notes?.escalates ? 'Your rejection ends only the emergency, and not the regular request for the same files.'
    : task.emergency ? 'Your rejection ends the request and its emergency release.' : 'Your rejection ends the request.'
  showScreen(`${rejectLabel(task)} ${subjectOf(task)}?`, subtitle(`${effect} You cannot undo a rejection.`), field)
  offer(rejectLabel(task), () => decide(task, 'rejection', {roles: task.reader.roles}, {reason: read()}), 'danger whole signs')
  offer('Back', () => showRequest(task), 'whole')
}

const approve = (task, shown, reason) => decide(task, 'approval', {roles: eligibleRoles(task, task.reader), checks: []},
  {findings: writeFindings(task, shown), reason}, task.request.action == 'release' ? task.request.artifacts : NOTHING)

async function decide(task, kind, fields, texts, subject = NOTHING) {
  const notes = {}, attachments = []
  for (const [name, text] of Object.entries(texts).filter(([, text]) => text)) {
    const attachment = writeAttachment(text)
    notes[name] = await digestOf(attachment)
    attachments.push(toBase64(attachment))
  }
  const predicate = {signer: task.reader.name, signed_at: new Date().toISOString(), request: task.digest, notes, ...fields}
  const payload = writePayload(kind, predicate, subject), signature = await signWithPasskey(payload)
  if (!await hasSigned(task.key, payload, signature)) {
    throw new UserFacingError(`That is not the passkey that ${task.organization} has registered for ${task.reader.name}. Nothing was sent.`)
  }
  await send(task, kind, {envelope: await writeEnvelope(payload, [task.key, signature]), attachments})
}

/** Submit a signed decision. If there is no response, offer to resend the same bytes, which is idempotent. */
async function send(task, kind, body) {
  setStatus('Sending…')
  try {
    await callCoordinator('decisions', body)
  } catch (error) {
    if (!(error instanceof NoResponseError)) throw error
    showScreen('Signed, but not sent yet', subtitle(error.message))
    return offer('Send again', () => send(task, kind, body), 'main')
  }
  showOutcome(await refetch(task), kind)
}

/** A veto from a computer belongs to no request, so it is not among the decisions. */
function* drawVetoers(task) {
  const {vetoers} = task.reported
  if (vetoers.length) yield verdict('stop', `${listNames(vetoers)} vetoed ${subjectOf(task)}`, 'A colleague can run “quorumseal show” to see why.')
}

/** Show the result. A malicious coordinator can drop a rejection and lie about it, so no status is shown after one. */
function showOutcome(task, decided) {
  if (decided == 'rejection') {
    return showScreen(`You sent your rejection of ${subjectOf(task)}`, ...rejectionEnds(task) ? [] : drawEmergency(task), ...drawTwin(task),
      verdict('unknown', 'Sent.', 'A phone cannot check that it arrived. If it is urgent, tell a colleague.'))
  }
  const {state} = task.reported
  showScreen(decided ? `You approved ${subjectOf(task)}` : `No decision is needed on ${subjectOf(task)}`,
    ...drawSkippedRebuilders(task), ...drawEmergency(task), ...drawTwin(task), ...drawVetoers(task), verdict(...STATES[state]), ...drawDecisions(task))
  setStatus(`This status is reported by ${COORDINATOR_HOST}. This phone cannot verify it.`)
  if (state == 'open') offer('View the request again', () => showRequest(task))
  if (state == 'needs-witness') awaitWitness(task, decided)
}

async function awaitWitness(task, decided) {
  for (let pause = 1000; pause < 300_000; pause *= 1.5) {
    await new Promise(resume => setTimeout(resume, pause))
    const now = await refetch(task)
    if (now.reported.state != 'needs-witness') return showOutcome(now, decided)
  }
}
