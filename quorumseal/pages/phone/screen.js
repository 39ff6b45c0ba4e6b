// ---- Rendering. Text is only ever inserted as text nodes, which prevents cross-site scripting (XSS).

const BROWSER = 'open the link directly in Safari, Chrome, or Firefox, and not inside another app.'
const LABELS = {
  critical: 'Critical finding', warning: 'Warning', unknown: 'Not examined', proved: 'Verified', claim: 'Unverified claim',
  fact: 'Information', waiting: 'Waiting', stop: 'Stop',
}
const find = id => document.getElementById(id)

function element(tag, className, ...children) {
  const node = document.createElement(tag)
  node.className = className
  node.append(...children)
  return node
}

function icon(name) {
  const [svg, use] = ['svg', 'use'].map(tag => document.createElementNS('http://www.w3.org/2000/svg', tag))
  const meaning = LABELS[name] ? {role: 'img', 'aria-label': LABELS[name]} : {'aria-hidden': 'true'}
  for (const pair of Object.entries({class: `i ${name}`, ...meaning})) svg.setAttribute(...pair)
  use.setAttribute('href', `#${name}`)
  svg.append(use)
  return svg
}

/** Escape untrusted text by showing the code point of each character that could hide, reorder, or imitate other text. */
function visible(text) {
  const isPlain = char => char == '…' || char.normalize('NFKC') == char && !/\p{Default_Ignorable_Code_Point}/u.test(char)
    && /[ -~\p{L}\p{M}“”‘’«»–—−→·•€£¥§°¿¡。、「」『』]/u.test(char)
  const spell = char => `⟨U+${char.codePointAt(0).toString(16).toUpperCase().padStart(4, '0')}⟩`
  const isMixed = word => /\p{Script=Latin}/u.test(word) && /[^\p{Script=Latin}\p{M}]/u.test(word)
  return Array.from(text, char => isPlain(char) ? char : spell(char)).join('')
    .replace(/(\p{M}{3})\p{M}+/gu, '$1⟨more accents⟩')
    .replace(/[\p{L}\p{M}]+/gu, word => isMixed(word) ? `${word}⟨mixed alphabets⟩` : word)
}

const quoted = (text, tag = 'p') => element('blockquote', 'theirs',
  ...text.split('\n').filter(line => line.trim()).map(line => element(tag, '', visible(line), ' ')))
const subtitle = text => element('p', 'under', text)
const verdict = (severity, first, second) => element('div', `verdict ${severity}`, icon(severity), element('p', '', element('b', '', first), second))
const section = (title, lines) => lines.length ? [element('h2', '', ...title), element('ul', 'lines', ...lines)] : []
const formatTime = text => new Date(text).toLocaleString('en-GB',
  {weekday: 'short', day: 'numeric', month: 'short', hour: '2-digit', minute: '2-digit'})

function showHeader(organization, reader) {
  find('organization').textContent = visible(organization)
  find('reader').textContent = visible(reader)
}

function showScreen(title, ...content) {
  document.title = find('title').textContent = title
  find('content').replaceChildren(...content)
  find('buttons').replaceChildren()
  setStatus('')
  find('title').focus()
}

function setStatus(text, className = '') {
  find('news').className = className
  find('news').textContent = text
}

/** Add a button. All buttons are disabled while its action runs. */
function offer(label, act, className = '') {
  const button = element('button', className, ...className.includes('signs') ? [icon('key')] : [], label)
  const all = find('buttons').children
  button.onclick = async () => {
    for (const other of all) other.disabled = true
    try { await act() } catch (error) { setStatus(explain(error), 'bad') }
    for (const other of all) other.disabled = false
    if (button.isConnected) button.focus()
  }
  find('buttons').append(button)
}

function explain(error) {
  if (error instanceof UserFacingError) return error.message
  return error.name == 'NotAllowedError'
    ? `Nothing was signed. If your device did not prompt you, ${BROWSER} If you have lost your passkey, ask for a new invitation.`
    : 'Something went wrong, and nothing was sent. Try another device, or tell your colleagues.'
}
