// ---- The link: PAGE/#REQUEST/NAME, or PAGE/#join/ORGANIZATION/NAME/CODE. It never says where the coordinator is.

async function start() {
  if (window.top !== window) throw new Problem('Another page has put this one into a frame. Open the link of your message.')
  const [first, ...rest] = location.hash.slice(1).split('/')
  if (fits(`sha256:${first}`, DIGEST) && rest.length == 1 && fits(rest[0], NAME)) return openRequest(`sha256:${first}`, rest[0])
  if (first == 'join' && fits(rest, {0: NAME, 1: NAME, 2: /^[\w-]{22}$/})) return openInvitation(...rest)
  throw new Problem('This link is not whole. Open it from your message again, or ask for it again.')
}

/** Let buttons take no tap until the person has seen them for a moment, and has stopped tapping. */
const ignoreTaps = isOver => () => document.getAnimations().forEach(each => {
  if (isOver || each.playState == 'running') each.currentTime = 0
})
window.onfocus = ignoreTaps(true)
window.onpointerdown = ignoreTaps(false)
window.onhashchange = () => location.reload()
start().catch(error => {
  showScreen(error instanceof NoAnswer ? 'No answer yet' : 'Nothing to sign here', under(explain(error)))
  if (error instanceof NoAnswer) offer('Try again', () => location.reload(), 'main')
})
