// ---- Creating passkey signatures, and verifying other signers' signatures, in version 1 of the signed format

const PAYLOAD_TYPE = 'application/vnd.in-toto+json'
const PASSKEY = 'passkey-ecdsa-p256-sha256'
const TOUCHED = 1
const signedBytes = payload => join(utf8(`DSSEv1 ${PAYLOAD_TYPE.length} ${PAYLOAD_TYPE} ${payload.length} `), payload)
const idOf = key => digestOf(utf8(key.public))
const numbersOfDer = der => [der.slice(4, 4 + der[3]), der.slice(6 + der[3])]
const rawSignatureOf = numbers => join(...numbers.map(number => join(new Uint8Array(32), number).slice(-32)))

/** Return the bytes that `ssh-keygen -Y` signs. Using this format lets OpenSSH verify an authenticator's signature. */
const signedByOpenssh = async payload => join(utf8('SSHSIG'),
  ...[utf8('quorumseal'), [], utf8('sha512'), await hash(signedBytes(payload), 'SHA-512')].map(sshString))

/** Return the raw signature for WebCrypto, and the bytes that it signs. Throws if the authenticator data is invalid. */
async function unwrap({scheme, application}, payload, signature) {
  const isEd = scheme.endsWith('ed25519')
  if (!application) return [isEd ? signature : rawSignatureOf(numbersOfDer(signature)), signedBytes(payload)]
  const [numbers, rest] = splitSsh(splitSsh(signature)[1]), head = rest.slice(0, 5)
  const bare = isEd ? numbers : rawSignatureOf([splitSsh(numbers)[0], splitSsh(splitSsh(numbers)[1])[0]])
  const asked = await signedByOpenssh(payload)
  if (!(head[0] & TOUCHED)) throw new Error('the user presence flag is not set')
  if (scheme != PASSKEY) return [bare, join(await hash(utf8(application)), head, await hash(asked))]
  const [client, extensions] = splitSsh(splitSsh(rest.slice(5))[1])
  const {type, challenge, origin} = JSON.parse(new TextDecoder().decode(client))
  if (type != 'webauthn.get' || origin != application || toHex(fromBase64(challenge)) != toHex(asked)) throw new Error('wrong client data')
  return [bare, join(await hash(utf8(new URL(application).hostname)), head, splitSsh(extensions)[0], await hash(client))]
}

async function hasSigned(key, payload, signature) {
  try {
    const how = key.scheme.endsWith('ed25519') ? 'Ed25519' : {name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256'}
    const imported = await crypto.subtle.importKey('spki', fromBase64(key.public), how, false, ['verify'])
    return await crypto.subtle.verify(how, imported, ...await unwrap(key, payload, fromBase64(signature)))
  } catch { return false }
}

/** Sign a payload and return the signature in OpenSSH's format. Without `credential`, the user chooses a passkey. */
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

/** Return a DSSE envelope for a payload. Each further argument is a pair of a key and its signature. */
async function writeEnvelope(payload, ...signed) {
  const signatures = await Promise.all(signed.map(async ([key, sig]) => ({keyid: await idOf(key), sig})))
  signatures.sort((one, other) => one.keyid < other.keyid ? -1 : 1)
  return {payload: toBase64(payload), payloadType: PAYLOAD_TYPE, signatures}
}
