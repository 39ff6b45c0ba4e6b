// SPDX-License-Identifier: Apache-2.0
// Usage: node check_npm_package.cjs NPM NAME VERSION TARBALL CACHE
//
// Prints the reason why a tarball must not be published, or nothing. npm takes the name, the version, the
// dist-tag, and even the registry or a proxy from the tarball, so a hostile package could replace another
// package or steal the token. A tarball can hold several files named package.json, so this script uses the
// reader of the same npm that will publish it.
const [npm, name, version, tarball, cache] = process.argv.slice(2)
const pacote = require("node:module").createRequire(require("node:fs").realpathSync(npm))("pacote")

// Neither setting changes the destination. to_npm.sh turns provenance off, because only a CI job can sign it.
const HARMLESS_SETTINGS = ["access", "provenance"]

function findProblem(manifest) {
  const settings = Object.keys(manifest.publishConfig ?? {}).filter(key => !HARMLESS_SETTINGS.includes(key))
  if (manifest.name !== name || manifest.version !== version) {
    return `The package is ${JSON.stringify([manifest.name, manifest.version])}, and not ${name} ${version}.`
  }
  if (settings.length) return `Its package.json sets ${JSON.stringify(settings)} in publishConfig.`
  if (manifest.tag) return "Its package.json sets a tag."
  if (manifest.private) return "Its package.json marks it as private."
  return ""
}

pacote
  .manifest(`file:${tarball}`, { cache, fullMetadata: true, fullReadJson: true })
  .then(findProblem, error => {
    if (error.code === "ENOSPC") throw error // This is not the package's fault, so a retry can succeed.
    return `npm cannot read the package (${error.code}).`
  })
  .then(console.log)
