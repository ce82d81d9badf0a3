// The controls with which a reader checks the certificate of a seal or a clearing.

import { read } from './api.js'
import { h } from './base.js'
import { able, keys, verify } from './verify.js'

/** The keys in the file that the reader has chosen. They apply to all later checks. */
let trusted

/** Checks `what` by reading `action` with the parameters `which`. `proofIn` takes the proof from the response, or throws. */
export function proofCheck(what, action, which, proofIn = response => response) {
  const said = h('p', { role: 'status', id: 'verdict' })
  const choose = async event => {
    const [file] = event.target.files
    try {
      trusted = file && { name: file.name, keys: keys(JSON.parse(await file.text())) }
      say(trusted ? `Certificates are checked against the keys in ${trusted.name}.` : '', '')
    } catch (error) {
      trusted = undefined
      say(`${file.name}: ${error.message}.`, 'bad')
    }
  }
  const given = h('input', { type: 'file', accept: '.json,application/json', id: 'keys', onchange: choose })
  const say = (text, kind) => { said.textContent = text; said.className = kind }
  const run = async () => {
    try {
      if (!await able()) {
        offline.open = true
        return say('This browser can’t check signatures here: that needs HTTPS or localhost. Check the proof file instead, as shown below.', 'warn')
      }
      const proof = proofIn(await read(action, which))
      const signed = proof.chain?.at(-1) ?? proof.header
      const { signers, voters } = await verify(proof, trusted?.keys ?? keys(await read('cluster.voters', { block: signed.index })))
      const proved = `${signers.length} of ${voters} nodes (${signers.join(', ')}) each computed this ${what} and signed it.`
      say(trusted ? `Verified against the keys in ${trusted.name}. ${proved}` : `Verified against the keys supplied by this node. ${proved} To verify the nodes’ identity too, choose a key file from a source you trust.`, 'good')
    } catch (error) {
      say(`Not verified: ${error.message.replace(/\.$/, '')}.`, 'bad')
    }
  }
  const offline = h('details', { id: 'offline' }, h('summary', {}, 'Check it without this page'),
    h('p', {}, 'A compromised node could serve a page that fakes this check. ', h('a', { href: `/api/${action.replace('.', '/')}?${new URLSearchParams(which)}`, download: 'proof.json' }, 'Download proof.json'),
      ' and check it on the command line. Get keys.json from a source you trust; ', h('code', {}, 'gridseal keys voters'), ' prints it.'),
    h('pre', {}, 'gridseal verify proof.json --keys keys.json'))
  return [
    h('div', { class: 'steps' },
      h('button', { class: 'main', id: 'check', onclick: run }, `Check this ${what}`),
      h('label', { for: 'keys' }, 'against this node’s keys, or those in'), given),
    said, offline,
  ]
}
