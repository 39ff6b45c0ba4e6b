// ---- Fetching and verifying documents. The page does not trust the coordinator. The link contains the request's
// digest, the request contains the policy's digest, and the policy lists the signers' keys. Each signed decision
// contains the digests of the request and of the signer's findings.

/** An error whose message is shown to the user, and tells them what to do. */
class UserFacingError extends Error {}
class NoResponseError extends UserFacingError {}

const IN_TOTO = 'https://in-toto.io/Statement/v1'
const typeOf = kind => `https://quorumseal.dev/${kind}/${kind == 'enrollment' ? 'v2' : 'v1'}`
const NOTHING = [{name: 'nothing', digest: {sha256: '0'.repeat(64)}}]
const NAME = /^[a-z0-9]([a-z0-9._-]{0,62}[a-z0-9])?$/
const DIGEST = /^sha256:[0-9a-f]{64}$/
const INSTANT = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/
const SALT_BYTES = 16
const MAX_TEXT_CHARS = 4000
/** The page signs nothing for a request that has other fields, because it could not display them. Notes are checked separately. */
const REQUEST = {
  signer: NAME, on_behalf_of: optional(NAME), signed_at: INSTANT, expires: INSTANT, policy: DIGEST,
  action: /^(release|revoke|break-glass|hold)$/, product: NAME, version: /^[A-Za-z0-9][A-Za-z0-9._+-]{0,63}$/,
  artifacts: listOf({name: /^.{1,512}$/su, digest: {sha256: /^[0-9a-f]{64}$/}, uri: optional(/^[!-~]{1,2048}$/)}, 1000),
  waivers: listOf(NAME, Infinity), lifts: listOf(DIGEST, Infinity), notes: () => true,
}
/** The notes that this version understands. If a request has other notes, the user can reject it but not approve it. */
const REQUEST_NOTES = optional({
  deadline: INSTANT, escalates: optional(DIGEST), reason: optional(DIGEST),
  evidence: listOf({name: /^.{1,512}$/su, attachment: DIGEST}, Infinity), ticket: optional(/^[!-~]{1,200}$/),
  vetoes: optional(listOf(DIGEST, Infinity)),
})
const DECISION_NOTES = optional({
  findings: optional(DIGEST), reason: optional(DIGEST), cancels: optional(flag => typeof flag == 'boolean'),
  organization: optional(NAME), product: optional(NAME),
})
/** The known policy settings. Only agents check their values, and a passkey approval counts only alongside an agent's. */
const SETTINGS = [
  'accounts', 'agents', 'break_glass_per_quarter', 'deadline_seconds', 'drill',
  'discarded', 'jobs', 'max_extensions', 'report_within_seconds', 'seal', 'shipped', 'sources', 'status_url', 'tag_prefixes', 'targets',
  'threshold_keys', 'blocks', 'unblocks', 'veto_window_seconds',
]
/** An approval causes publication, so the page approves nothing if a target has a field that it does not understand. */
const TARGETS = optional(listOf({
  name: NAME, product: NAME, files: listOf(/^[!-~]+$/, 100), location: optional(/^[!-~]{1,300}( [!-~]{1,300})?$/),
  publisher: optional(NAME),
  manual: optional(flag => typeof flag == 'boolean'), break_glass: optional(flag => typeof flag == 'boolean'),
  staging: optional(/^[!-~]{1,300}$/), tags_start_requests: optional(flag => typeof flag == 'boolean'),
}, Infinity))
const UPGRADE = 'The approval page cannot read all of the request or the policy. Ask whoever hosts the page to upgrade it'

const writePayload = (kind, predicate, subject = NOTHING) =>
  utf8(canonical({_type: IN_TOTO, predicateType: typeOf(kind), subject, predicate}))

function writeAttachment(text) {
  return join(crypto.getRandomValues(new Uint8Array(SALT_BYTES)), utf8(text))
}

/** Return the content of the attachment with this digest, or null if it is missing or was modified. */
async function findAttachment(answer, digest) {
  try {
    const data = fromBase64(answer.attachments[digest])
    return await digestOf(data) == digest ? data.slice(SALT_BYTES) : null
  } catch { return null }
}

async function findText(answer, digest) {
  const content = digest ? await findAttachment(answer, digest) : new Uint8Array()
  return content && shorten(new TextDecoder().decode(content), MAX_TEXT_CHARS)
}

function shorten(text, limit) {
  const chars = Array.from(text)
  return chars.length > limit ? chars.slice(0, limit - 1).join('') + '…' : text
}

async function openNamed(base64, digest, kind) {
  const payload = fromBase64(base64), statement = await digestOf(payload) == digest && readJson(payload)
  if (statement?.predicateType == typeOf(kind)) return statement.predicate
  throw new UserFacingError(`The coordinator sent a ${kind} that does not match your link. Tell your colleagues.`)
}

/** Return the named signer's key that signed the envelope, or undefined if none of their keys did. */
async function findSigningKey(policy, name, {payload, signatures}) {
  for (const key of policy.signers.find(signer => signer.name == name)?.keys ?? []) {
    if (await hasSigned(key, fromBase64(payload), signatures[0].sig)) return key
  }
}

/** Verify a decision and load its attachments. Return null unless a key in the policy signed it for this request. */
async function openDecision(answer, envelope, digest, policy) {
  const {predicateType, predicate} = readJson(fromBase64(envelope.payload))
  const kind = ['approval', 'rejection'].find(candidate => typeOf(candidate) == predicateType)
  const key = kind && predicate.request == digest && await findSigningKey(policy, predicate.signer, envelope)
  if (!key) return null
  const signer = policy.signers.find(({name}) => name == predicate.signer), isReadable = fits(predicate.notes, DECISION_NOTES)
  const {findings, reason} = isReadable && predicate.notes || {}
  return {
    kind, isReadable,
    name: signer.name, isMachine: signer.machine, byPasskey: key.scheme == PASSKEY,
    roles: signer.roles.filter(role => predicate.roles.includes(role)),
    checks: kind == 'approval' && listOf(NAME, Infinity)(predicate.checks) ? predicate.checks : [],
    findings: findings ? await findAttachment(answer, findings) : new Uint8Array(), wrote: await findText(answer, reason),
  }
}

/** Return who escalated this request to an emergency and why, or null unless a key in the policy signed such a request. */
async function openEmergency(answer, digest, policy) {
  const {predicateType, predicate} = readJson(fromBase64(answer.emergency.payload))
  const escalates = predicateType == typeOf('request') && fits(predicate, REQUEST) && predicate.action == 'break-glass' && predicate.notes?.escalates == digest
  if (!escalates || !await findSigningKey(policy, predicate.signer, answer.emergency)) return null
  return {signer: predicate.signer, reason: await findText(answer, predicate.notes.reason)}
}

/** Verify the coordinator's response and return the data for the screens. Any `flaws` prevent approving, but never rejecting. */
async function openTask(answer, digest, name) {
  const request = await openNamed(answer.request.payload, digest, 'request')
  if (!fits(request, REQUEST)) throw new UserFacingError('This page cannot show all of this request. Ask a colleague to review it on a computer.')
  const policy = await openNamed(answer.policy, request.policy, 'policy'), root = await openNamed(answer.root, policy.root, 'root')
  const reader = policy.signers.find(signer => signer.name == name)
  const key = reader?.keys.find(({scheme, application}) => scheme == PASSKEY && application == location.origin)
  const rule = policy.rules.find(({action, products}) => action == request.action && products.includes(request.product))
  if (!key || !rule) throw new UserFacingError(ERROR_MESSAGES['phone.no_request'])

  const sent = new Map(answer.decisions.map(envelope => [envelope?.payload, envelope]))
  const opened = await Promise.all([...sent.values()].map(envelope => openDecision(answer, envelope, digest, policy).catch(() => null)))
  const decisions = opened.filter(Boolean), reason = await findText(answer, request.notes?.reason)
  const isSigned = await findSigningKey(policy, request.signer, answer.request) && !opened.includes(null)
  const withheld = decisions.filter(({byPasskey, findings, wrote}) => !byPasskey && (findings === null || wrote === null))
  const knowsSettings = Object.keys(policy.notes ?? {}).every(setting => SETTINGS.includes(setting)) && !Object.keys(root.notes ?? {}).length
    && fits(policy.notes?.targets, TARGETS)
  const targets = (knowsSettings && request.action == 'release' && policy.notes?.targets || [])
    .filter(({product, publisher}) => product == request.product && publisher)
  const flaws = [
    ...fits(request.notes, REQUEST_NOTES) && (knowsSettings || request.action == 'hold') ? [] : [UPGRADE],
    ...isSigned ? [] : ['A signature is invalid, or the browser is too old to verify it'],
    // The page cannot know about newer policies, and former signers could backdate a commit entry under an expired one.
    ...request.action == 'release' && new Date(policy.expires) <= new Date() ? ['The request’s policy has expired'] : [],
    ...reason === null ? [`The reason given by ${request.signer} is missing or was modified`] : [],
    ...withheld.length ? [`Findings or comments from ${listNames(namesOf(withheld))} are missing or were modified`] : [],
  ]
  const emergency = await openEmergency(answer, digest, policy).catch(() => null)
  return {digest, request, organization: root.organisation, reader, key, rule, targets, decisions, reason, flaws, emergency, reported: readReportedStatus(answer, policy)}
}

const signersAmong = (names, policy) => Array.isArray(names) ? namesOf(policy.signers).filter(name => names.includes(name)) : []

/** Return the status fields, which the page cannot verify. They contain no free-form text. */
const readReportedStatus = ({state, until, ratifies, missing, pending_approvers: pending, has_twin: hasTwin, has_threshold_key: hasThresholdKey, vetoed_by: vetoers, skipped_rebuilders: skipped}, policy) => ({
  state: Object.hasOwn(STATES, state) ? state : 'ended', until: fits(until, INSTANT) ? until : null,
  hasTwin: hasTwin === true, hasThresholdKey: hasThresholdKey === true, ratifies: ratifies === true,
  missing: Number(missing), pendingApprovers: listOf(NAME, 1000)(pending) ? pending : [],
  vetoers: signersAmong(vetoers, policy), skipped: {problem: skipped?.problem, names: signersAmong(skipped?.names, policy)},
})

const COORDINATOR = document.querySelector('meta[name=coordinator]').content
const COORDINATOR_HOST = new URL(COORDINATOR).host
const INVITE_AGAIN = 'Ask the person who invited you for a new link.'
/** The messages for error codes. The coordinator sends only a code, so it cannot put its own text on this page. */
const ERROR_MESSAGES = {
  'phone.no_request': 'This link does not lead to a request for your passkey. Open the link in your most recent notification.',
  'statement.too_large': 'The coordinator refused this message because it is too large, so nothing was recorded. Ask a colleague to decide on a computer.',
  'ceremony.ended': 'This request has already ended, so your decision was not recorded.',
  'ceremony.expired': 'This request has expired, so your decision was not recorded.',
  'decision.repeated': 'You have already approved this request.',
  'decision.final': 'You have already rejected this request, and a rejection cannot be undone.',
  'decision.unreviewed': 'Your approval was not recorded, because someone other than the requester must first approve on a computer.',
  'decision.not_allowed no_role': 'You do not have a role that can approve or reject this request.',
  'statement.time': 'This device’s clock is ahead. Correct the time, and try again.',
  'invitation.used': 'This link has already been used. If you did not use it, tell the person who invited you immediately.',
  'invitation.expired': `This link has expired. ${INVITE_AGAIN}`,
  'invitation.expired withdrawn': `This link was withdrawn or replaced. ${INVITE_AGAIN}`,
  'enrollment.unauthorized': `The coordinator does not recognize this link. ${INVITE_AGAIN}`,
}

async function callCoordinator(path, body) {
  let answer, json
  try {
    answer = await fetch(`${COORDINATOR}/phone/${path}`, {
      ...body && {method: 'POST', body: JSON.stringify(body)},
      credentials: 'omit', cache: 'no-store', redirect: 'error', signal: AbortSignal.timeout?.(30_000),
    })
    json = await answer.json()
  } catch { answer = null }
  if (answer?.ok) return json
  if (!answer || answer.status >= 500) {
    throw new NoResponseError(`${COORDINATOR_HOST} is not responding. Connect to your organization’s network, and try again.`)
  }
  const code = fits(json?.code, /^[a-z_]{1,16}\.[a-z_]{1,16}$/) ? json.code : 'coordinator.refused'
  const error = fits(json?.cause, /^[a-z_]{1,16}$/) ? `${code} ${json.cause}` : code
  throw new UserFacingError(ERROR_MESSAGES[error] ?? ERROR_MESSAGES[code] ?? `${COORDINATOR_HOST} returned an error (${error}). Tell your colleagues.`)
}
