// ---- What the page shows as found, and the passkey then signs. Findings add up: none cancels another.

const MARKS = ['alarm', 'warning', 'unknown', 'proved', 'claim', 'fact']
const MAX_FINDINGS = 40
const MAX_FINDING_CHARS = 200
const COLLEAGUE_WARNED = 'colleague-warned'
const SHORT_TEXT = /^\P{Cs}{0,200}$/u
const FINDINGS = {
  _type: typeOf('findings'),
  findings: listOf({code: NAME, mark: mark => MARKS.includes(mark), says: SHORT_TEXT, quotes: listOf(SHORT_TEXT, 3)}, MAX_FINDINGS),
}

const isWarning = ({mark}) => mark == 'alarm' || mark == 'warning'
const isCalm = finding => !isWarning(finding) && finding.mark != 'unknown'
const worstFirst = findings => [...findings].sort((one, other) => MARKS.indexOf(one.mark) - MARKS.indexOf(other.mark))
const namesOf = decisions => [...new Set(decisions.map(each => each.name))].sort()
const inWords = names => names.join(', ').replace(/, ([^,]*)$/, ' and $1')
const countOf = (count, word) => `${count} ${word}${count == 1 ? '' : 's'}`
const finding = (code, mark, says) => ({code, mark, says: shorten(says, MAX_FINDING_CHARS), quotes: []})
const requestersOf = ({signer, on_behalf_of: person}) => [signer, person ?? signer]

/** Return the roles in which somebody can have a seat (C4, C5). */
function seatsOf({request, rule}, {name, roles}) {
  const isLeftOut = !rule.requester_counts && requestersOf(request).includes(name)
  return isLeftOut ? [] : roles.filter(role => rule.quorum.some(need => need.role == role))
}

/** Return the approvals that a passkey counts beside (C6): of persons who have a seat, by their own keys. */
function looksAt(task) {
  const rejecting = namesOf(task.decisions.filter(each => each.kind == 'rejection'))
  return task.decisions.filter(each =>
    !each.byPasskey && !each.isMachine && !rejecting.includes(each.name) && seatsOf(task, each).length)
}

/** What one machine has proved is its owner's word here: the page draws ✓ only for what it has checked. */
function foundIn({kind, findings, isReadable}) {
  const file = findings && readJson(findings)
  if (fits(file, FINDINGS)) return file.findings.map(each => each.mark == 'proved' ? {...each, mark: 'claim'} : each)
  return kind == 'approval' || !isReadable ? [finding('findings-missing', 'alarm', 'The signed findings are missing or unreadable')] : []
}

function* findOnThisPhone(task) {
  const {request, rule, decisions} = task, looks = looksAt(task), looked = namesOf(looks)
  const seats = rule.quorum.reduce((sum, need) => sum + need.threshold, 0)
  for (const flaw of task.flaws) yield finding('not-proved', 'alarm', flaw)
  if (!looked.length) yield finding('too-few-looked', 'warning', 'Nobody has looked yet')
  else if (looked.length == 1 && seats > 2) yield finding('too-few-looked', 'warning', `Only ${looked[0]} has looked`)

  const rejecting = namesOf(decisions.filter(each => each.kind == 'rejection'))
  if (rejecting.length) yield finding('rejected', 'warning', `${inWords(rejecting)} rejected it`)
  if (request.waivers.length) yield finding('waiver', 'warning', `Nobody has to check ${inWords(request.waivers)}`)
  if (request.lifts.length) yield finding('lift', 'warning', `It lifts ${countOf(request.lifts.length, 'earlier revocation')} or hold`)

  const warningsIn = some => some.flatMap(foundIn).filter(isWarning).map(each => each.code)
  const all = warningsIn(looks).filter(code => code != COLLEAGUE_WARNED)
  const silent = looked.filter(name => {
    const own = warningsIn(looks.filter(each => each.name == name))
    return !own.includes(COLLEAGUE_WARNED) && all.some(code => !own.includes(code))
  })
  if (silent.length) yield finding('disagreement', 'warning', `${inWords(silent)} did not sign every warning that others did`)

  for (const {role, checks} of rule.quorum.filter(need => seatsOf(task, task.reader).includes(need.role))) {
    if (checks.length && !looks.some(each => each.roles.includes(role))) {
      yield finding('no-checks', 'unknown', `A phone cannot check ${inWords(checks)}: yours counts only beside a computer’s for ${role}`)
    }
  }
}

/** Return each finding once, with the names of those who signed it; without names, the page has found it. */
function gatherFindings(task) {
  const found = new Map(Array.from(findOnThisPhone(task), each => [canonical(each), {...each, by: []}]))
  for (const decision of task.decisions.filter(each => !each.byPasskey)) {
    for (const each of foundIn(decision)) {
      const same = canonical(each), {by} = found.get(same) ?? {by: null}
      if (!by) found.set(same, {...each, by: [decision.name]})
      else if (by.length && !by.includes(decision.name)) by.push(decision.name)
    }
  }
  return worstFirst(found.values())
}

/** Return the attachment's content: what was shown, and whose approvals. */
function writeFindings(task, shown) {
  const looked = namesOf(looksAt(task)), all = shown.map(({by, ...each}) => each)
  const last = [finding('on-phone', 'fact', `Shown on a phone, with the findings of ${inWords(looked) || 'nobody'}`)]
  if (all.length >= MAX_FINDINGS) {
    const left = all.splice(MAX_FINDINGS - 2)
    last.push(finding('more-findings', isCalm(left[0]) ? 'fact' : left[0].mark, `${left.length} more findings were omitted`))
  }
  return canonical({_type: FINDINGS._type, findings: worstFirst([...all, ...last])})
}
