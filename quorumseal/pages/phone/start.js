// ---- Startup. A link is PAGE/#REQUEST/NAME/TOKEN or PAGE/#join/ORGANIZATION/NAME/CODE. It cannot specify the coordinator.

async function start() {
  if (window.top !== window) throw new UserFacingError('This page cannot be used inside a frame on another site. Open the link in your notification directly.')
  const [first, ...rest] = location.hash.slice(1).split('/')
  if (fits(`sha256:${first}`, DIGEST) && fits(rest, {0: NAME, 1: /^[0-9a-f]{32}$/})) return openRequest(`sha256:${first}`, ...rest)
  if (first == 'join' && fits(rest, {0: NAME, 1: NAME, 2: /^[\w-]{22}$/})) return openInvitation(...rest)
  throw new UserFacingError('This link is incomplete. Open it from the original message again, or ask for a new link.')
}

/** Prevent clickjacking by ignoring taps until the buttons have been visible for a moment and the user has stopped tapping. */
const ignoreTaps = alwaysRestart => () => document.getAnimations().forEach(animation => {
  if (alwaysRestart || animation.playState == 'running') animation.currentTime = 0
})
window.onfocus = ignoreTaps(true)
window.onpointerdown = ignoreTaps(false)
window.onhashchange = () => location.reload()
start().catch(error => {
  showScreen(error instanceof NoResponseError ? 'Cannot reach the coordinator' : 'Cannot open this link', subtitle(explain(error)))
  if (error instanceof NoResponseError) offer('Try again', () => location.reload(), 'main')
})
