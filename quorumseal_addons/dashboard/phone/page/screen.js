// ---- Drawing. Texts only ever become text nodes.

const BROWSER = 'open the link in Safari, Chrome or Firefox, outside of other apps.'
const LABELS = {
  alarm: 'Alarm', warning: 'Warning', unknown: 'Not looked into', proved: 'Proved', claim: 'Claim', fact: 'Fact',
  waiting: 'Waiting', stop: 'Stop',
}
const find = id => document.getElementById(id)

function element(tag, className, ...children) {
  const made = document.createElement(tag)
  made.className = className
  made.append(...children)
  return made
}

function icon(name) {
  const [svg, use] = ['svg', 'use'].map(tag => document.createElementNS('http://www.w3.org/2000/svg', tag))
  const meaning = LABELS[name] ? {role: 'img', 'aria-label': LABELS[name]} : {'aria-hidden': 'true'}
  for (const pair of Object.entries({class: `i ${name}`, ...meaning})) svg.setAttribute(...pair)
  use.setAttribute('href', `#${name}`)
  svg.append(use)
  return svg
}

/** Other people's text, with a code for each sign that could hide, reorder or imitate others. */
function visible(text) {
  const isPlain = sign => sign == '…' || sign.normalize('NFKC') == sign && !/\p{Default_Ignorable_Code_Point}/u.test(sign)
    && /[ -~\p{L}\p{M}“”‘’«»–—−→·•€£¥§°¿¡。、「」『』]/u.test(sign)
  const spell = sign => `⟨U+${sign.codePointAt(0).toString(16).toUpperCase().padStart(4, '0')}⟩`
  const isMixed = word => /\p{Script=Latin}/u.test(word) && /[^\p{Script=Latin}\p{M}]/u.test(word)
  return Array.from(text, sign => isPlain(sign) ? sign : spell(sign)).join('')
    .replace(/(\p{M}{3})\p{M}+/gu, '$1⟨more accents⟩')
    .replace(/[\p{L}\p{M}]+/gu, word => isMixed(word) ? `${word}⟨mixed alphabets⟩` : word)
}

const theirs = (text, tag = 'p') => element('blockquote', 'theirs',
  ...text.split('\n').filter(line => line.trim()).map(line => element(tag, '', visible(line), ' ')))
const under = text => element('p', 'under', text)
const verdict = (mark, first, second) => element('div', `verdict ${mark}`, icon(mark), element('p', '', element('b', '', first), second))
const section = (title, lines) => lines.length ? [element('h2', '', ...title), element('ul', 'lines', ...lines)] : []
const moment = text => new Date(text).toLocaleString('en-GB',
  {weekday: 'short', day: 'numeric', month: 'short', hour: '2-digit', minute: '2-digit'})

function showHeader(organisation, reader) {
  find('organisation').textContent = visible(organisation)
  find('reader').textContent = visible(reader)
}

function showScreen(title, ...content) {
  document.title = find('title').textContent = title
  find('content').replaceChildren(...content)
  find('buttons').replaceChildren()
  tell('')
  find('title').focus()
}

function tell(text, className = '') {
  find('news').className = className
  find('news').textContent = text
}

/** Add a button. While its work goes on, no button can be tapped. */
function offer(label, act, className = '') {
  const button = element('button', className, ...className.includes('signs') ? [icon('key')] : [], label)
  const all = find('buttons').children
  button.onclick = async () => {
    for (const each of all) each.disabled = true
    try { await act() } catch (error) { tell(explain(error), 'bad') }
    for (const each of all) each.disabled = false
    if (button.isConnected) button.focus()
  }
  find('buttons').append(button)
}

function explain(error) {
  if (error instanceof Problem) return error.message
  return error.name == 'NotAllowedError'
    ? `Nothing was signed. If your device asked for nothing, ${BROWSER} If your passkey is gone, ask to be invited again.`
    : 'That did not work, and nothing was sent. Try another device, or tell your colleagues.'
}
