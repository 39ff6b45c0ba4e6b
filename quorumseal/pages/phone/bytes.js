// ---- Encoding, hashing, and validation helpers

const utf8 = text => new TextEncoder().encode(text)
const toBase64 = data => btoa(Array.from(data, byte => String.fromCharCode(byte)).join(''))
const fromBase64 = text => Uint8Array.from(atob(text.replace(/-/g, '+').replace(/_/g, '/')), char => char.charCodeAt(0))
const toHex = data => Array.from(data, byte => byte.toString(16).padStart(2, '0')).join('')
const hash = async (data, name = 'SHA-256') => new Uint8Array(await crypto.subtle.digest(name, data))
const digestOf = async data => 'sha256:' + toHex(await hash(data))

function join(...parts) {
  const whole = new Uint8Array(parts.reduce((size, part) => size + part.length, 0))
  parts.reduce((start, part) => (whole.set(part, start), start + part.length), 0)
  return whole
}

/** Encode bytes as an SSH string (RFC 4251): a four-byte length, followed by the bytes. */
const sshString = data => join([24, 16, 8, 0].map(bits => data.length >>> bits & 255), data)

/** Return the first SSH string in the data, and the remaining bytes. */
function splitSsh(data) {
  const end = 4 + data.slice(0, 4).reduce((sum, byte) => sum * 256 + byte)
  return [data.slice(4, end), data.slice(end)]
}

/** Serialize a value as canonical JSON (RFC 8785). */
function canonical(value) {
  if (Array.isArray(value)) return `[${value.map(canonical)}]`
  if (value === null || typeof value != 'object') return JSON.stringify(value)
  const keys = Object.keys(value).filter(key => value[key] !== undefined).sort()
  return `{${keys.map(key => `${JSON.stringify(key)}:${canonical(value[key])}`)}}`
}

/** Parse canonical JSON, and return null for anything else. Other JSON could hide a value in a duplicate field. */
function readJson(data) {
  try {
    const text = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(data), value = JSON.parse(text)
    return canonical(value) == text ? value : null
  } catch { return null }
}

/** Return whether a value matches a shape: a predicate, a regular expression, a constant, or an object of shapes. */
function fits(value, shape) {
  if (typeof shape == 'function') return shape(value)
  if (shape instanceof RegExp) return typeof value == 'string' && shape.test(value)
  if (typeof shape != 'object') return value === shape
  const known = Object.keys(shape)
  return value !== null && typeof value == 'object'
    && Object.keys(value).every(key => known.includes(key)) && known.every(key => fits(value[key], shape[key]))
}
const optional = shape => value => value === undefined || fits(value, shape)
const listOf = (shape, limit) => value => Array.isArray(value) && value.length <= limit && value.every(item => fits(item, shape))
