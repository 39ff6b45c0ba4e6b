// SPDX-License-Identifier: Apache-2.0
// Runs the approval page's script without a browser. The first line of input is the script; each further line has a
// link and the coordinator's response. For each of those, this prints what the page showed and which code blocks ran.

import {Session} from 'node:inspector/promises'
import {createInterface} from 'node:readline'
import {runInThisContext} from 'node:vm'

const lines = createInterface({input: process.stdin})[Symbol.asyncIterator]()
const script = JSON.parse((await lines.next()).value), inspector = new Session()
let answer, drawn = []

class Element {
  children = []
  content = 'https://releases.acme.example'
  setAttribute() {}
  focus() {}
  set textContent(text) { drawn.push(String(text)) }
  append(...children) {
    this.children.push(...children)
    drawn.push(...children.filter(child => !(child instanceof Element)).map(String))
  }
  replaceChildren(...children) {
    this.children = []
    this.append(...children)
  }
}

const byId = {}, create = () => new Element()
Object.assign(globalThis, {
  window: globalThis, top: globalThis, PublicKeyCredential: true,
  location: {hash: '', origin: process.argv[2]},
  document: {
    querySelector: create, createElement: create, createElementNS: create, getElementById: id => byId[id] ??= create(),
  },
  fetch: async () => new Response(answer),
})
inspector.connect()
await inspector.post('Profiler.enable')
await inspector.post('Profiler.startPreciseCoverage', {callCount: true, detailed: true})
runInThisContext(script, {filename: 'page'})

/** Return null where the page says "Cannot open this link". */
async function look(digest, name) {
  const task = await fetchTask(digest, name).catch(() => null)
  if (!task) return null
  const policy = task.request.policy, labels = () => byId.buttons.children.map(child => child.children.at(-1))
  try {
    const shown = gatherFindings(task), warnings = shown.filter(isWarning)
    showOutcome({...task, reported: {...task.reported, state: 'ended'}}, 'approval')
    askRejection(task)
    if (warnings.length) askToAcceptWarnings(task, shown, warnings)
    showRequest(task)
    return {policy, drawn, buttons: labels(), signs: writeFindings(task, shown),
      decisions: task.decisions.map(decision => `${decision.kind} ${decision.name}`)}
  } catch (error) {
    return {policy, error: error.stack}
  }
}

for await (const line of lines) {
  const asked = JSON.parse(line)
  answer = Buffer.from(asked.answer, 'base64')
  drawn = []
  const seen = await look(asked.digest, asked.name), {user, system} = process.cpuUsage()
  const {result} = await inspector.post('Profiler.takePreciseCoverage')
  const ranges = result.find(entry => entry.url == 'page').functions.flatMap(entry => entry.ranges)
  const blocks = ranges.map(range => `${range.startOffset} ${Math.min(range.count, 2)}`)
  console.log(JSON.stringify({seen, blocks, seconds: (user + system) / 1e6}))
}
