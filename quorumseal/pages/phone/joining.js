// ---- Joining. The invitation's key and a new passkey both sign an enrollment. The policy administrators then add the passkey.

async function openInvitationKey(organization, name, code) {
  const seed = await hash(join(utf8(`quorumseal-invitation/v1\n${organization}\n${name}\n`), fromBase64(code)))
  const secret = await crypto.subtle.importKey('pkcs8', join(fromBase64('MC4CAQAwBQYDK2VwBCIEIA=='), seed), 'Ed25519', true, ['sign'])
  const point = fromBase64((await crypto.subtle.exportKey('jwk', secret)).x)
  return {
    key: {scheme: 'ed25519', public: toBase64(join(fromBase64('MCowBQYDK2VwAyEA'), point))},
    sign: async payload => toBase64(new Uint8Array(await crypto.subtle.sign('Ed25519', secret, signedBytes(payload)))),
  }
}

/** Create a passkey. Each invitation has its own user ID, so that a link cannot overwrite an enrolled passkey. */
async function makePasskey(organization, name, invitation) {
  const shown = `${name}, ${new Date().toISOString().slice(0, 10)}`
  const {rawId, response} = await navigator.credentials.create({publicKey: {
    rp: {id: location.hostname, name: organization}, challenge: new Uint8Array(32),
    user: {id: await hash(utf8(invitation.public)), name: shown, displayName: shown},
    pubKeyCredParams: [{type: 'public-key', alg: -7}],
    authenticatorSelection: {residentKey: 'required', userVerification: 'required'},
  }})
  const key = {scheme: PASSKEY, public: toBase64(new Uint8Array(response.getPublicKey())), application: location.origin}
  return {credential: rawId, key}
}

/** Return the passkey's fingerprint, as `quorumseal policy sign` expects it: 160 bits in ten groups of five digits. */
async function fingerprintOf(key) {
  const parts = [utf8('sk-ecdsa-sha2-nistp256@openssh.com'), utf8('nistp256'), fromBase64(key.public).slice(-65), utf8(location.hostname)]
  const groups = toHex(await hash(join(...parts.map(sshString)))).match(/.{4}/g).slice(0, 10)
  return groups.map(group => String(parseInt(group, 16)).padStart(5, '0')).join('-')
}

/** Return the fingerprints that this browser has saved. A malicious coordinator could name an attacker's key instead. */
function savedFingerprints() {
  try { return localStorage } catch { return {} }  // The user may have disabled storage.
}

async function openInvitation(organization, name, code) {
  showHeader(organization, name)
  if (!window.PublicKeyCredential) throw new UserFacingError(`This browser does not support passkeys. To join, ${BROWSER}`)
  const invitation = await openInvitationKey(organization, name, code).catch(() => {
    throw new UserFacingError('This browser is too old to accept the invitation. Update it, or open the link on another device.')
  })
  const id = (await idOf(invitation.key)).slice(7), saved = savedFingerprints()
  if (saved[id]) return showFingerprint(saved[id])
  await callCoordinator(`invitations/${id}`)  // Do not create a passkey if the invitation is no longer valid.
  showScreen(`Welcome, ${name}`, subtitle(`Create a passkey to approve or reject releases for ${organization}. Only its public key is sent to the coordinator.`))
  setStatus('Your device will ask twice for your fingerprint, face, or PIN.')
  let passkey
  offer('Create my passkey', async () => {
    passkey ??= await makePasskey(organization, name, invitation.key)  // Some browsers need a second tap, which reuses the passkey.
    // The statement type is signed, so it keeps its British spelling.
    const {key, credential} = passkey, payload = writePayload('enrollment', {organization, name, key, voucher: invitation.key, is_spare: false})
    const signed = [[invitation.key, await invitation.sign(payload)], [key, await signWithPasskey(payload, credential)]]
    await callCoordinator('enrollments', {envelope: await writeEnvelope(payload, ...signed), attachments: []})
    const fingerprint = await fingerprintOf(key)
    showFingerprint(fingerprint)
    saved[id] = fingerprint
  }, 'main signs')
}

function showFingerprint(fingerprint) {
  showScreen('Now call your policy administrator', subtitle('Read this key fingerprint to them. They must type it in before they can add you.'),
    element('p', 'code', fingerprint), subtitle('After they add you, you will be notified when a request needs approval from your role.'))
}
