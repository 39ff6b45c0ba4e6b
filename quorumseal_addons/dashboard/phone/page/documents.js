// ---- What the coordinator sends. None of it is believed: the link names the request, the request the policy,
// the policy the keys, and each decision the request and its findings.

/** An error whose message is for the reader, and says what to do. */
class Problem extends Error {}
class NoAnswer extends Problem {}

const IN_TOTO = 'https://in-toto.io/Statement/v1'
const typeOf = kind => `https://quorumseal.dev/${kind}/v1`
const NOTHING = [{name: 'nothing', digest: {sha256: '0'.repeat(64)}}]
const NAME = /^[a-z0-9]([a-z0-9._-]{0,62}[a-z0-9])?$/
const DIGEST = /^sha256:[0-9a-f]{64}$/
const INSTANT = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/
const SALT_BYTES = 16
const MAX_TEXT_CHARS = 4000
/** The page signs for no request that it cannot show whole. No verifier judges notes. */
const REQUEST = {
  signer: NAME, on_behalf_of: optional(NAME), signed_at: INSTANT, expires: INSTANT, policy: DIGEST,
  action: /^(release|revoke|break-glass|hold)$/, product: NAME, version: /^[A-Za-z0-9][A-Za-z0-9._+-]{0,63}$/,
  artifacts: listOf({name: /^.{1,512}$/su, digest: {sha256: /^[0-9a-f]{64}$/}, uri: optional(/^[!-~]{1,2048}$/)}, 1000),
  waivers: listOf(NAME, Infinity), lifts: listOf(DIGEST, Infinity), notes: () => true,
}
/** The notes that this version can read. The page approves nothing under other notes, but it still rejects. */
const REQUEST_NOTES = optional({
  deadline: INSTANT, supersedes: optional(DIGEST), reason: optional(DIGEST), download: optional(/^[!-~]{1,2048}$/),
  evidence: listOf({name: /^.{1,512}$/su, attachment: DIGEST}, Infinity),
})
const DECISION_NOTES = optional({
  findings: optional(DIGEST), reason: optional(DIGEST), renews: optional(DIGEST),
  organisation: optional(NAME), product: optional(NAME),
})
/** The page uses no setting's value. Agents check the values, and a passkey counts only beside an agent's approval. */
const SETTINGS = [
  'accounts', 'agents', 'at_once', 'break_glass_per_quarter', 'calendar', 'deadline', 'drill', 'holders', 'jobs',
  'max_extensions', 'report_within_seconds', 'sources', 'turns', 'unblocks', 'veto_window_seconds',
]
const UPGRADE = 'This page cannot read all of the request or the policy. Ask its operator to upgrade the page'

const writePayload = (kind, predicate, subject = NOTHING) =>
  utf8(canonical({_type: IN_TOTO, predicateType: typeOf(kind), subject, predicate}))

function writeAttachment(text) {
  return join(crypto.getRandomValues(new Uint8Array(SALT_BYTES)), utf8(text))
}

/** Return the content of the attachment with this digest; null if it is withheld or changed. */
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

function shorten(text, most) {
  const signs = Array.from(text)
  return signs.length > most ? signs.slice(0, most - 1).join('') + '…' : text
}

async function openNamed(base64, digest, kind) {
  const payload = fromBase64(base64), statement = await digestOf(payload) == digest && readJson(payload)
  if (statement?.predicateType == typeOf(kind)) return statement.predicate
  throw new Problem(`The coordinator sent another ${kind} than your link leads to. Tell your colleagues.`)
}

/** Return the key of this signer that made an envelope's signature, or nothing. */
async function findSigningKey(policy, name, {payload, signatures}) {
  for (const key of policy.signers.find(each => each.name == name)?.keys ?? []) {
    if (await hasSigned(key, fromBase64(payload), signatures[0].sig)) return key
  }
}

/** Return a decision on this request by a listed key, with what it attaches; else null. */
async function openDecision(answer, envelope, digest, policy) {
  const {predicateType, predicate: said} = readJson(fromBase64(envelope.payload))
  const kind = ['approval', 'rejection'].find(each => typeOf(each) == predicateType)
  const key = kind && said.request == digest && await findSigningKey(policy, said.signer, envelope)
  if (!key) return null
  const signer = policy.signers.find(each => each.name == said.signer), isReadable = fits(said.notes, DECISION_NOTES)
  const {findings, reason, renews} = isReadable && said.notes || {}
  return {
    kind, isReadable, isRenewed: kind == 'approval' && Boolean(renews),
    name: signer.name, isMachine: signer.machine, byPasskey: key.scheme == PASSKEY,
    roles: signer.roles.filter(role => said.roles.includes(role)),
    findings: findings ? await findAttachment(answer, findings) : new Uint8Array(), wrote: await findText(answer, reason),
  }
}

/** Return all that the screens draw. `flaws` are what forbids an approval, but never a rejection. */
async function openTask(answer, digest, name) {
  const request = await openNamed(answer.request.payload, digest, 'request')
  if (!fits(request, REQUEST)) throw new Problem('This page cannot show all of this request. Ask a colleague to look.')
  const policy = await openNamed(answer.policy, request.policy, 'policy'), root = await openNamed(answer.root, policy.root, 'root')
  const reader = policy.signers.find(each => each.name == name)
  const key = reader?.keys.find(each => each.scheme == PASSKEY && each.application == location.origin)
  const rule = policy.rules.find(each => each.action == request.action && each.products.includes(request.product))
  if (!key || !rule) throw new Problem(REFUSALS['phone.not_asked'])

  const sent = new Map(answer.decisions.map(envelope => [envelope?.payload, envelope]))
  const opened = await Promise.all([...sent.values()].map(each => openDecision(answer, each, digest, policy).catch(() => null)))
  const decisions = opened.filter(Boolean), why = await findText(answer, request.notes?.reason)
  const isSigned = await findSigningKey(policy, request.signer, answer.request) && !opened.includes(null)
  const withheld = decisions.filter(each => !each.byPasskey && (each.findings === null || each.wrote === null))
  const knowsSettings = Object.keys(policy.notes ?? {}).every(setting => SETTINGS.includes(setting)) && !Object.keys(root.notes ?? {}).length
  const flaws = [
    ...fits(request.notes, REQUEST_NOTES) && (knowsSettings || request.action == 'hold') ? [] : [UPGRADE],
    ...isSigned ? [] : ['A signature is false, or this browser is too old to check it'],
    // The page knows no newer policy, and those who have left could date a commit back.
    ...request.action == 'release' && new Date(policy.expires) <= new Date() ? ['Its policy has expired'] : [],
    ...why === null ? [`What ${request.signer} wrote is withheld or changed`] : [],
    ...withheld.length ? [`What ${inWords(namesOf(withheld))} found or wrote is withheld or changed`] : [],
  ]
  return {digest, request, organisation: root.organisation, reader, key, rule, decisions, why, flaws, said: readHearsay(answer)}
}

/** Return what only the coordinator says. None of it is a text. */
const readHearsay = ({state, until, ratifies, missing, awaits}) => ({
  state: Object.hasOwn(STATES, state) ? state : 'ended', until: fits(until, INSTANT) ? until : null,
  ratifies: ratifies === true, missing: Number(missing), awaits: listOf(NAME, 1000)(awaits) ? awaits : [],
})

const COORDINATOR = document.querySelector('meta[name=coordinator]').content
const COORDINATOR_HOST = new URL(COORDINATOR).host
const INVITE_AGAIN = 'Ask for a new link.'
/** The coordinator sends only a code, so it can put no words on this page. */
const REFUSALS = {
  'phone.not_asked': 'Nothing waits for your passkey under this link. Open the link of your newest message.',
  'phone.too_large': 'The coordinator refused this message because it is too large, so nothing was recorded. Ask a colleague to decide on a computer.',
  'ceremony.ended': 'This request has ended, so your decision was not taken.',
  'ceremony.expired': 'The time for this request is over, so your decision was not taken.',
  'decision.repeated': 'You have approved this already.',
  'decision.final': 'You have rejected this, and that is final.',
  'decision.no_role': 'You have no role that decides on this.',
  'statement.time': 'The clock of this device is ahead. Set it, and try again.',
  'invitation.used': 'This link was used already. If not by you, tell the person who invited you at once.',
  'invitation.expired': `This link has expired. ${INVITE_AGAIN}`,
  'invitation.withdrawn': `This link was withdrawn or replaced. ${INVITE_AGAIN}`,
  'enrollment.voucher': `This link is not known. ${INVITE_AGAIN}`,
}

async function callCoordinator(path, body) {
  let answer, said
  try {
    answer = await fetch(`${COORDINATOR}/phone/${path}`, {
      ...body && {method: 'POST', body: JSON.stringify(body)},
      credentials: 'omit', cache: 'no-store', redirect: 'error', signal: AbortSignal.timeout?.(30_000),
    })
    said = await answer.json()
  } catch { answer = null }
  if (answer?.ok) return said
  if (!answer || answer.status >= 500) {
    throw new NoAnswer(`${COORDINATOR_HOST} does not answer. Connect to your company’s network, then try again.`)
  }
  const code = fits(said?.code, /^[a-z_]{1,16}\.[a-z_]{1,16}$/) ? said.code : 'no.reason'
  throw new Problem(REFUSALS[code] ?? `${COORDINATOR_HOST} has refused (${code}). Tell your colleagues.`)
}
