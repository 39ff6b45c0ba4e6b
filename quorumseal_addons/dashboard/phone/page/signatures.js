// ---- Signatures of format 1: the passkey's own, and those of colleagues

const PAYLOAD_TYPE = 'application/vnd.in-toto+json'
const PASSKEY = 'passkey-ecdsa-p256-sha256'
const TOUCHED = 1
const signedBytes = payload => join(utf8(`DSSEv1 ${PAYLOAD_TYPE.length} ${PAYLOAD_TYPE} ${payload.length} `), payload)
const idOf = key => digestOf(utf8(key.public))
const numbersOfDer = der => [der.slice(4, 4 + der[3]), der.slice(6 + der[3])]
const sideBySide = numbers => join(...numbers.map(number => join(new Uint8Array(32), number).slice(-32)))

/** What `ssh-keygen -Y` signs; so it can check an authenticator's signature, too. */
const signedByOpenssh = async payload => join(utf8('SSHSIG'),
  ...[utf8('quorumseal'), [], utf8('sha512'), await hash(signedBytes(payload), 'SHA-512')].map(sshString))

/** Return a signature's bare form, and the bytes that it is about. */
async function unwrap({scheme, application}, payload, signature) {
  const isEd = scheme.endsWith('ed25519')
  if (!application) return [isEd ? signature : sideBySide(numbersOfDer(signature)), signedBytes(payload)]
  const [numbers, rest] = splitSsh(splitSsh(signature)[1]), head = rest.slice(0, 5)
  const bare = isEd ? numbers : sideBySide([splitSsh(numbers)[0], splitSsh(splitSsh(numbers)[1])[0]])
  const asked = await signedByOpenssh(payload)
  if (!(head[0] & TOUCHED)) throw new Error('not touched')
  if (scheme != PASSKEY) return [bare, join(await hash(utf8(application)), head, await hash(asked))]
  const [client, extensions] = splitSsh(splitSsh(rest.slice(5))[1])
  const {type, challenge, origin} = JSON.parse(new TextDecoder().decode(client))
  if (type != 'webauthn.get' || origin != application || toHex(fromBase64(challenge)) != toHex(asked)) throw new Error('another')
  return [bare, join(await hash(utf8(new URL(application).hostname)), head, splitSsh(extensions)[0], await hash(client))]
}

async function hasSigned(key, payload, signature) {
  try {
    const how = key.scheme.endsWith('ed25519') ? 'Ed25519' : {name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256'}
    const imported = await crypto.subtle.importKey('spki', fromBase64(key.public), how, false, ['verify'])
    return await crypto.subtle.verify(how, imported, ...await unwrap(key, payload, fromBase64(signature)))
  } catch { return false }
}

/** Return the signature as OpenSSH writes it. Without a credential, the person chooses among theirs. */
async function signWithPasskey(payload, credential) {
  const {response} = await navigator.credentials.get({publicKey: {
    challenge: await signedByOpenssh(payload), rpId: location.hostname, userVerification: 'required',
    allowCredentials: credential ? [{type: 'public-key', id: credential}] : [],
  }})
  const numbers = numbersOfDer(new Uint8Array(response.signature)), device = new Uint8Array(response.authenticatorData)
  const rest = [utf8(location.origin), new Uint8Array(response.clientDataJSON), device.slice(37)]
  return toBase64(join(sshString(utf8('webauthn-sk-ecdsa-sha2-nistp256@openssh.com')),
    sshString(join(...numbers.map(sshString))), device.slice(32, 37), ...rest.map(sshString)))
}

/** Return an envelope, from pairs of a key and its signature. */
async function writeEnvelope(payload, ...signed) {
  const signatures = await Promise.all(signed.map(async ([key, sig]) => ({keyid: await idOf(key), sig})))
  signatures.sort((one, other) => one.keyid < other.keyid ? -1 : 1)
  return {payload: toBase64(payload), payloadType: PAYLOAD_TYPE, signatures}
}
