// ---- Deciding on a request

const VERBS = {'release': 'Release', 'revoke': 'Revoke', 'hold': 'Hold', 'break-glass': 'Break-glass of'}
const NO_JUDGE = 'No program judged what the code does.'
/** Mark and words for what the coordinator says. Only "published" may sound like it. */
const STATES = {
  open: ['waiting', 'It is still open', 'A message follows when it is decided. You can close this page.'],
  approved: ['waiting', 'Approved, waits for a witness',
    'It is not out yet: a colleague’s computer checks the log first. That takes seconds if one is online.'],
  published: ['claim', 'Published', 'A witness has seen it. You can close this page.'],
  stopping: ['stop', 'It has its quorum', 'Verifiers refuse this version once they have the new status file.'],
  stopped: ['stop', 'It was approved, but does not count now', 'A colleague’s computer shows why.'],
  ended: ['stop', 'The request has ended without effect', 'You can close this page.'],
}

const releaseOf = ({request}) => `${request.product} ${request.version}`
const subjectOf = task => ({'revoke': 'the revocation of ', 'hold': 'the hold of ', 'break-glass': 'the break-glass of '}[task.request.action] ?? '') + releaseOf(task)
const ownDecision = ({decisions, reader}, kind) => decisions.some(each => each.name == reader.name && each.kind == kind)
const hasVeto = ({reader, rule}) => reader.roles.some(role => rule.veto.includes(role))
const noOf = task => hasVeto(task) && task.request.action == 'break-glass' ? 'Veto' : 'Reject'
const fetchTask = async (digest, name) => openTask(await callCoordinator(`requests/${digest.slice(7)}/${name}`), digest, name)

async function openRequest(digest, name) {
  const task = await fetchTask(digest, name)
  showHeader(task.organisation, [name, task.reader.roles.filter(role => role != 'everyone').join(', ')].filter(Boolean).join(' · '))
  const decided = ['rejection', 'approval'].find(kind => ownDecision(task, kind))
  if (decided || task.said.state != 'open') showOutcome(task, decided)
  else showRequest(task)
}

function showRequest(task) {
  const {request, said, why} = task, shown = gatherFindings(task), warnings = shown.filter(isWarning)
  const asks = request.on_behalf_of ? `${request.signer} asks for ${request.on_behalf_of}` : `${request.signer} asks`
  const folded = warnings.length ? shown.filter(isCalm) : []
  const note = why ? [element('h2', '', `${request.signer} writes`), theirs(why)] : []
  const isNoteFolded = warnings.length && request.action == 'release'  // "all green, be quick" must not outshine a warning
  const more = [folded.length && countOf(folded.length, 'more finding'), isNoteFolded && why && `${request.signer}’s note`]
  showScreen(`${VERBS[request.action]} ${releaseOf(task)}${request.action == 'break-glass' ? '' : '?'}`,
    under(said.until ? `${asks} · open until ${moment(said.until)}` : asks),
    ...drawVerdicts(task, warnings),
    ...said.ratifies ? [under('The coordinator says that this ratifies a break-glass: it makes it a full release.')] : [],
    ...drawFindings(shown.filter(each => !folded.includes(each))), ...drawDecisions(task), ...drawImages(request),
    ...isNoteFolded ? [] : note,
    element('details', '', element('summary', '', [...more.filter(Boolean), 'Files and full request'].join(' · ')),
      ...drawFindings(folded), ...isNoteFolded ? note : [], ...drawWhole(task)))
  if (window.PublicKeyCredential) offerDecisions(task, shown, warnings)
  else tell(`This browser has no passkeys. To decide, ${BROWSER}`, 'bad')
}

function* drawVerdicts(task, warnings) {
  const {request: {action}, rule} = task, looked = namesOf(looksAt(task))
  const lasts = countOf(Math.ceil(rule.lasts_seconds / 3600), 'hour'), refusal = `Verifiers will refuse ${releaseOf(task)} and its files`
  if (action == 'revoke') yield verdict('stop', 'This cannot be undone', `${refusal} once they have the new status file.`)
  if (action == 'hold') yield verdict('stop', 'This stops it for a while', `${refusal} for up to ${lasts}.`)
  if (action == 'break-glass') yield verdict('warning', 'An emergency release by fewer people', `It counts for up to ${lasts}. A phone cannot approve it.`)
  if (task.flaws.includes(UPGRADE)) yield verdict('alarm', 'This cannot be approved here', 'This page needs an upgrade. You can still reject.')
  else if (task.flaws.length) yield verdict('alarm', 'This cannot be approved here', 'What the coordinator sent does not hold up. Tell your colleagues.')
  else if (warnings.length && action != 'break-glass') {
    const despite = namesOf(looksAt(task).filter(each => foundIn(each).some(isWarning)))
    yield verdict(warnings[0].mark, `${countOf(warnings.length, 'warning')}. Ask before you approve`,
      despite.length ? `${inWords(despite)} approved anyway.` : 'A phone cannot look into the files.')
  } else if (action == 'release') yield verdict('unknown', `${inWords(looked)} ${looked.length == 1 ? 'has' : 'have'} looked`, NO_JUDGE)
}

/** The page's own findings stand apart, so that no colleague can write one. */
function drawFindings(findings) {
  const theirFindings = findings.filter(each => each.by.length), finders = [...new Set(theirFindings.flatMap(each => each.by))].sort()
  const draw = each => element('li', '', icon(each.mark), element('p', '', element(isWarning(each) ? 'b' : 'span', '', visible(each.says))),
    element('small', '', each.by.length < finders.length ? inWords(each.by) : ''),
    ...each.quotes.map(quote => element('blockquote', 'theirs', element('code', '', visible(quote)))))
  return [
    ...section([`Found by ${inWords(finders)}`], theirFindings.map(draw)),
    ...section(['Found by this phone'], findings.filter(each => !each.by.length).map(draw)),
  ]
}

function drawDecisions({decisions}) {
  const how = ({kind, roles, byPasskey, isMachine, isRenewed}) => [kind == 'rejection' ? 'rejected' : roles.join(', '),
    byPasskey && 'by phone', isMachine && 'a machine', isRenewed && 'renewed'].filter(Boolean).join(' · ')
  const draw = each => {
    const face = element('span', 'face', each.name[0])
    face.setAttribute('aria-hidden', 'true')
    return element('li', '', face, element('p', '', each.name), element('small', '', how(each)), ...each.wrote ? [theirs(each.wrote)] : [])
  }
  return section(['Decisions', element('span', '', icon('proved'), 'signatures checked on this phone')], decisions.map(draw))
}

/** Where an image goes is signed, too, so it is not folded away. */
function drawImages({artifacts}) {
  const addresses = [...new Set(artifacts.map(each => each.uri).filter(Boolean))]
  return addresses.length ? [element('h2', '', countOf(addresses.length, 'image')), theirs(addresses.join('\n'), 'code')] : []
}

function drawWhole({request, digest}) {
  const files = request.artifacts.map(({name, uri, digest}) => element('blockquote', 'theirs',
    element('p', '', visible([name, uri].filter(Boolean).join(' '))), element('code', '', `sha256:${digest.sha256}`)))
  const whole = JSON.stringify({digest, ...request, artifacts: undefined}, null, 1)
  return [element('h2', '', countOf(files.length, 'file')), ...files, element('h2', '', 'The request'), theirs(whole, 'pre')]
}

function offerDecisions(task, shown, warnings) {
  const {action} = task.request, isAsked = seatsOf(task, task.reader).length > 0
  const mayApprove = isAsked && action != 'break-glass' && !task.flaws.length && !ownDecision(task, 'approval')
  if (isAsked || hasVeto(task) || requestersOf(task.request).includes(task.reader.name)) {
    offer(`${noOf(task)}…`, () => askRejection(task), warnings.length || !mayApprove ? 'main' : '')
  } else tell('You have no role that decides on this.')
  if (!mayApprove) return
  if (warnings.length) offer('Approve anyway…', () => askDespite(task, shown, warnings))
  else if (action == 'release') offer('Approve', () => approve(task, shown, ''), 'main signs')
  else offer(VERBS[action], () => approve(task, shown, ''), 'danger signs')
  tell(warnings.length ? NO_JUDGE : whoIsLeft(task))
}

function whoIsLeft({said: {missing, awaits}, reader}) {
  if (!awaits.includes(reader.name) || !(missing > 0)) return ''
  return missing == 1 ? 'Yours is the last approval.' : `After yours, it needs ${countOf(missing - 1, 'more approval')}.`
}

/** Return a field for the reader's words, and a function that reads them. */
function drawReason(question, isNeeded) {
  const field = element('textarea', '')
  Object.assign(field, {rows: 4, maxLength: MAX_TEXT_CHARS})
  return [element('label', '', question, field), () => {
    if (isNeeded && !field.value.trim()) throw new Problem('Please say why.')
    return field.value.trim().normalize('NFC')
  }]
}

function askDespite(task, shown, warnings) {
  const despite = `despite ${countOf(warnings.length, 'warning')}`, hasAlarm = warnings[0].mark == 'alarm'
  const [field, read] = drawReason(`Why is that acceptable?${hasAlarm ? '' : ' (optional)'}`, hasAlarm)
  showScreen(`Approve ${subjectOf(task)} ${despite}?`, under('Your signature will name them. Colleagues and auditors can read that.'),
    ...section(['You were shown'], warnings.map(each => element('li', '', icon(each.mark), element('p', '', visible(each.says))))), field)
  offer(`Approve ${despite}`, () => approve(task, shown, read()), 'danger whole signs')
  offer('Back', () => showRequest(task), 'whole')
  tell(whoIsLeft(task))
}

function askRejection(task) {
  const [field, read] = drawReason('Why? Your colleagues read it.', true)
  const ends = hasVeto(task) || requestersOf(task.request).includes(task.reader.name)
  showScreen(`${noOf(task)} ${subjectOf(task)}?`,
    under(`${ends ? 'Your no ends the request.' : 'You have no veto: enough others can still approve it.'} It is final.`), field)
  offer(noOf(task), () => decide(task, 'rejection', {roles: task.reader.roles}, {reason: read()}), 'danger whole signs')
  offer('Back', () => showRequest(task), 'whole')
}

const approve = (task, shown, reason) => decide(task, 'approval', {roles: seatsOf(task, task.reader), checks: []},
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
    throw new Problem(`That is not the passkey that ${task.organisation} lists for ${task.reader.name}. Nothing was sent.`)
  }
  await send(task, kind, {envelope: await writeEnvelope(payload, [task.key, signature]), attachments})
}

/** Without an answer, offer to send the same bytes again: they count once. */
async function send(task, kind, body) {
  tell('Sending…')
  try {
    await callCoordinator('decisions', body)
  } catch (error) {
    if (!(error instanceof NoAnswer)) throw error
    showScreen('Signed, but not sent yet', under(error.message))
    return offer('Send again', () => send(task, kind, body), 'main')
  }
  showOutcome(await fetchTask(task.digest, task.reader.name).catch(() => task), kind)
}

/** A coordinator can drop a rejection and say anything, so after one the page promises nothing. */
function showOutcome(task, decided) {
  if (decided == 'rejection') {
    return showScreen(`You sent your no to ${subjectOf(task)}`,
      verdict('unknown', `Sent to ${COORDINATOR_HOST}`, 'Only a colleague’s computer can check that it arrived. If much depends on it, call one.'))
  }
  const {state} = task.said
  showScreen(decided ? `You approved ${subjectOf(task)}` : `Nothing to decide on ${subjectOf(task)}`, verdict(...STATES[state]), ...drawDecisions(task))
  tell(`How it stands is the word of ${COORDINATOR_HOST}.`)
  if (state == 'open') offer('Look again', () => showRequest(task))
  if (state == 'approved') awaitWitness(task, decided)
}

async function awaitWitness(task, decided) {
  for (let pause = 1000; pause < 300_000; pause *= 1.5) {
    await new Promise(resume => setTimeout(resume, pause))
    const now = await fetchTask(task.digest, task.reader.name).catch(() => task)
    if (now.said.state != 'approved') return showOutcome(now, decided)
  }
}
