// SPDX-License-Identifier: Apache-2.0
// Usage: node npm_package.cjs NPM NAME VERSION ACTION ARGUMENT...
//
// The functions in ACTIONS use the libraries and the configuration of the installed npm.
//
// The tarball is never unpacked. `npm publish` unpacks it and follows the paths inside it, so a file .git/HEAD
// could make npm publish ~/.npmrc, and directories.bin could make any local file executable. npm also takes
// its own options, such as a proxy, from the tarball. Here, the manifest depends only on the tarball's bytes,
// and the options depend only on the operator.
//
// A download only saves an HTTP response, and the caller names the file. With `npm pack` or `npm stage download`, the
// registry could choose the file's path, and could make `npm pack` clone a Git repository and run its scripts.
const fs = require("node:fs")
const path = require("node:path").posix
const [npm, name, version, action, ...words] = process.argv.slice(2)
const load = require("node:module").createRequire(fs.realpathSync(npm))

// These steps of npm's preparation do not use the file system.
const STEPS = ["_id", "_attributes", "bundledDependencies", "bundleDependencies", "bin", "normalizeData"]
// When npm unpacks, it removes a drive letter even on Linux, so "c:.git" would become ".git".
const UNSAFE_PART = /^(|\.|\.\.|\.git)$|[:\\]/i
const README = /^readme(\.md|\.markdown)?$/i

// A relay's workflow does unpack the tarball, so this refuses whatever npm could then follow or read otherwise.
function readFiles(tarball) {
  const files = new Map()
  const onentry = entry => {
    const parts = entry.path.replace(/\/$/, "").split("/")
    const file = parts.slice(1).join("/")
    if (!/^(File|Directory)$/.test(entry.type) || parts.some(part => UNSAFE_PART.test(part))) {
      throw new Error(`${entry.path} is not a plain file, or belongs to Git`)
    }
    if (entry.type === "Directory") return
    if (files.has(file)) throw new Error(`it contains ${file} twice`)
    files.set(file, [])
    if (file === "package.json" || README.test(file)) entry.on("data", chunk => files.get(file).push(chunk))
  }
  load("tar").t({ file: tarball, sync: true, strict: true, onentry })
  return files
}

async function readManifest(tarball) {
  const files = readFiles(tarball)
  const names = [...files.keys()]
  const text = file => Buffer.concat(files.get(file) ?? []).toString()
  const json = new (load("@npmcli/package-json"))().fromJSON(text("package.json"))
  const manifest = json.content
  manifest.readme ||= text(names.find(file => README.test(file)))
  if (!manifest.bin && manifest.directories?.bin) {
    manifest.bin = names.filter(file => `/${file}`.startsWith(path.join("/", manifest.directories.bin, "/")))
  }
  const { _hasShrinkwrap, ...normalized } = (await json.normalize({ steps: STEPS })).content
  // Without this flag, npm ignores the approved lock file.
  return files.has("npm-shrinkwrap.json") ? { ...normalized, _hasShrinkwrap: true } : normalized
}

function findProblem(manifest, options) {
  // Provenance is always turned off, because only a CI job can sign it.
  const { access = options.access, provenance, ...settings } = manifest.publishConfig ?? {}
  const keys = Object.keys(settings)
  if (manifest.name !== name || manifest.version !== version) {
    return `The package is ${JSON.stringify([manifest.name, manifest.version])}, and not ${name} ${version}.`
  }
  if (keys.length) return `Its package.json sets ${JSON.stringify(keys)} in publishConfig.`
  if (access !== options.access) return "Its publishConfig.access differs from the command's --access."
  if (manifest.tag) return "Its package.json sets a tag."
  if (manifest.private) return "Its package.json marks it as private."
  return ""
}

// npm would follow a redirect with the whole package, and has no setting against that. Its HTTP client has one,
// so the client is wrapped before npm's libraries load it. Downloads may be redirected, because they are compared.
function forbidRedirectedWrites() {
  const client = load.resolve("make-fetch-happen", { paths: [load.resolve("npm-registry-fetch")] })
  const send = load(client)
  load.cache[client].exports = send.defaults(undefined, {}, (url, request) => {
    return send(url, { ...request, redirect: request.method === "GET" ? "follow" : "error" })
  })
}

forbidRedirectedWrites()
const npmSettings = load("@npmcli/config/lib/definitions")
const registry = load("npm-registry-fetch")
const spec = load("npm-package-arg")(name)
const fetchPackage = options => registry.json(spec.escapedName, { ...options, spec, preferOnline: true })

// Returns a registry's URL in a form that can be compared and shown, without a password and with one final slash.
function plainUrl(text) {
  const url = new URL(text)
  return url.origin + url.pathname.replace(/\/*$/, "/")
}

// Returns the reason for an error as one quoted line. The registry writes it, and may repeat the token in it.
function quoteReason(error, options) {
  let reason = error.message
  if (error.body?.length) reason += ` - ${error.body}` // npm includes only a body that is JSON.
  const { token, auth } = registry.getAuth(ACTIONS.registry(options), options)
  for (const secret of [token, auth]) {
    if (secret) reason = reason.replaceAll(secret, "***")
  }
  return JSON.stringify(reason.replace(/\/\/[^/\s]*@/g, "//").slice(0, 300))
}

async function download(url, file, options) {
  const response = await registry(url, { ...options, spec, preferOnline: true })
  fs.writeFileSync(file, await response.buffer())
}

const ACTIONS = {
  // Returns the URL of the package's registry. A setting for the package's scope overrides the general one.
  registry(options) {
    return plainUrl(registry.pickRegistry(spec, options))
  },

  // Returns the reason why that registry is not the one that the approvers were told about, or nothing.
  checkLocation(options, location) {
    const url = ACTIONS.registry(options)
    if (!location) {
      if (new URL(url).hostname !== new URL(npmSettings.definitions.registry.default).hostname) return ""
      return "npm would use its built-in public registry, and the target has no location that names it."
    }
    const [approvedPackage, approvedUrl] = location.split(" ")
    if (approvedPackage === `npm:${name}` && URL.canParse(approvedUrl) && plainUrl(approvedUrl) === url) return ""
    return `The target's location is "${location}", but this command would use "npm:${name} ${url}".`
  },

  // Returns "yes" if the registry lists the version, and "no" if it lists the package without it.
  async isListed(options) {
    return version in (await fetchPackage(options)).versions ? "yes" : "no"
  },

  // Returns "yes" if the registry serves the version, and "no" otherwise. It saves the tarball only if that has
  // the registry's scheme, host, and port, because npm would also send the token to that host without TLS.
  async downloadPublished(options, file) {
    try {
      const served = (await fetchPackage(options)).versions?.[version]
      if (!served) return "no"
      const url = new URL(served.dist.tarball)
      if (url.origin === new URL(ACTIONS.registry(options)).origin) {
        await download(url.href, file, { ...options, integrity: served.dist.integrity })
      }
      return "yes"
    } catch (error) {
      if (error.code === "E404") return "no"
      throw error
    }
  },

  // Saves the tarball of a stage.
  downloadStaged(options, id, file) {
    return download(`/-/stage/${id}/tarball`, file, options)
  },

  // Returns the reason why a tarball must not be published, or nothing.
  check(options, tarball) {
    const explain = error => `npm cannot read the package: ${JSON.stringify(error.message)}.`
    return readManifest(tarball).then(manifest => findProblem(manifest, options), explain)
  },

  // Publishes or stages a tarball. Returns "accepted" and the stage's ID, or an error's code and its reason.
  async upload(options, tarball, defaultTag, stage) {
    const settings = { ...options, defaultTag, stage: Boolean(stage) }
    const manifest = await readManifest(tarball)
    try {
      const answer = await load("libnpmpublish").publish(manifest, fs.readFileSync(tarball), settings)
      return `accepted ${answer.stageId ?? ""}`
    } catch (error) {
      return `${error.code} ${quoteReason(error, options)}`
    }
  },

  // Returns the registry's URL, the manifest that an upload sends, and the manifest that the registry serves.
  async describe(options, tarball) {
    const served = (await fetchPackage(options)).versions[version]
    return JSON.stringify([registry.pickRegistry(spec, options), await readManifest(tarball), served])
  },

  // Removes the version's dist-tags, and moves "latest" to the fallback version. Returns the tags that remain.
  async untag(options, fallback) {
    const findTags = async () => {
      const tags = (await fetchPackage(options))["dist-tags"]
      return Object.keys(tags).filter(tag => tags[tag] === version)
    }
    const move = { method: "PUT", body: JSON.stringify(fallback), headers: { "content-type": "application/json" } }
    for (const tag of await findTags()) {
      if (tag === "latest" && !fallback) continue // A registry does not allow this tag to be removed.
      const route = `/-/package/${spec.escapedName}/dist-tags/${encodeURIComponent(tag)}`
      const change = tag === "latest" ? move : { method: "DELETE" }
      // An attacker must not protect "latest" with another tag that cannot be removed.
      await registry(route, { ...options, spec, ignoreBody: true, ...change })
        .catch(error => console.error(quoteReason(error, options)))
    }
    return (await findTags()).map(tag => JSON.stringify(tag)).join(", ")
  },
}

async function main() {
  const npmPath = path.resolve(fs.realpathSync(npm), "../..")
  const argv = ["node", "npm", "--workspaces=false", "--provenance=false"]
  const config = new (load("@npmcli/config"))({ ...npmSettings, npmPath, argv })
  await config.load()
  try {
    console.log(await ACTIONS[action](config.flat, ...words))
  } catch (error) {
    throw new Error(quoteReason(error, config.flat))
  }
}

// The whole error object is not printed, because it can contain the request's headers.
main().catch(error => {
  console.error(error.message)
  process.exitCode = 1
})
