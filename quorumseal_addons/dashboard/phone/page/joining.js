// ---- Joining: the key of the invitation and a new passkey sign an enrollment, which then waits for the root

async function openInvitationKey(organisation, name, code) {
  const seed = await hash(join(utf8(`quorumseal-invitation/v1\n${organisation}\n${name}\n`), fromBase64(code)))
  const secret = await crypto.subtle.importKey('pkcs8', join(fromBase64('MC4CAQAwBQYDK2VwBCIEIA=='), seed), 'Ed25519', true, ['sign'])
  const point = fromBase64((await crypto.subtle.exportKey('jwk', secret)).x)
  return {
    key: {scheme: 'ed25519', public: toBase64(join(fromBase64('MCowBQYDK2VwAyEA'), point))},
    sign: async payload => toBase64(new Uint8Array(await crypto.subtle.sign('Ed25519', secret, signedBytes(payload)))),
  }
}

/** Each invitation makes a passkey of its own, so that no link can overwrite one that the policy lists. */
async function makePasskey(organisation, name, invitation) {
  const shown = `${name}, ${new Date().toISOString().slice(0, 10)}`
  const {rawId, response} = await navigator.credentials.create({publicKey: {
    rp: {id: location.hostname, name: organisation}, challenge: new Uint8Array(32),
    user: {id: await hash(utf8(invitation.public)), name: shown, displayName: shown},
    pubKeyCredParams: [{type: 'public-key', alg: -7}],
    authenticatorSelection: {residentKey: 'required', userVerification: 'required'},
  }})
  const key = {scheme: PASSKEY, public: toBase64(new Uint8Array(response.getPublicKey())), application: location.origin}
  return {credential: rawId, key}
}

/** Return what `policy edit` shows for a passkey, after "SHA256:". */
async function fingerprintOf(key) {
  const parts = [utf8('sk-ecdsa-sha2-nistp256@openssh.com'), utf8('nistp256'), fromBase64(key.public).slice(-65), utf8(location.hostname)]
  return toBase64(await hash(join(...parts.map(sshString)))).replace('=', '')
}

/** Return the fingerprints that were made here. The coordinator is not asked: it could name a thief's key. */
function madeHere() {
  try { return localStorage } catch { return {} }  // people can forbid it
}

async function openInvitation(organisation, name, code) {
  showHeader(organisation, name)
  if (!window.PublicKeyCredential) throw new Problem(`This browser has no passkeys: ${BROWSER}`)
  const invitation = await openInvitationKey(organisation, name, code).catch(() => {
    throw new Problem('This browser is too old to join. Update it, or open the link on another device.')
  })
  const id = (await idOf(invitation.key)).slice(7), made = madeHere()
  if (made[id]) return showFingerprint(made[id])
  await callCoordinator(`invitations/${id}`)  // a link that is over makes no passkey
  showScreen(`Welcome, ${name}`, under(`Here you get a passkey, to decide on releases of ${organisation}. It stays with you.`))
  tell('Your device asks twice for your finger, face or PIN.')
  let passkey
  offer('Make my passkey', async () => {
    passkey ??= await makePasskey(organisation, name, invitation.key)  // some browsers demand a tap for each question
    const {key, credential} = passkey, payload = writePayload('enrollment', {organisation, name, key, voucher: invitation.key, is_spare: false})
    const signed = [[invitation.key, await invitation.sign(payload)], [key, await signWithPasskey(payload, credential)]]
    await callCoordinator('enrollments', {envelope: await writeEnvelope(payload, ...signed), attachments: []})
    const fingerprint = await fingerprintOf(key)
    showFingerprint(fingerprint)
    made[id] = fingerprint
  }, 'main signs')
}

function showFingerprint(fingerprint) {
  showScreen('Now call the colleague who adds you', under('Read this code to them. If their screen shows the same, they add you.'),
    element('p', 'code', fingerprint.match(/.{1,4}/g).join(' ')), under('After that, you get a message when a release waits for you.'))
}
