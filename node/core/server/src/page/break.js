// Faults on purpose, in a cluster that `gridseal up` started on this machine.

import { h, named } from './base.js'
import { command } from './node.js'

// The button, and what is said afterwards.
const NETWORK = {
  cut: ['Cut', other => `cut off from ${other}`],
  deaf: ['Block incoming', other => `receives nothing from ${other}`],
  mute: ['Block outgoing', other => `can’t send to ${other}`],
  delay: ['Delay', other => `delayed to ${other}`],
}
const ITSELF = {
  slow: ['Slow disk', 'slow disk'], wrong: ['Miscalculate', 'miscalculates'], stop: ['Stop', 'stopped'], kill: ['Kill', 'killed'],
  lose: ['Lose responses', 'loses responses'], pause: ['Pause', 'paused'], restart: ['Stop and start', 'restarting'],
}

/** What a shape of partition or a slowdown means for a node, if anything. */
function detail(own, { fault, node, from, to, ms }) {
  const direction = own === from ? `to node ${to}` : own === to && `from node ${from}`
  switch (fault) {
    case 'one-way': return direction && `one-way cut ${direction}`
    case 'ring': return 'reaches only its neighbours in a ring'
    case 'bridge': return own === node && 'the only bridge between two halves'
    case 'round-trip': return own === node && `round trip of ${ms} ms`
    case 'slow-link': return direction && `slow link ${direction}${ms ? ` (${ms} ms)` : ''}`
    case 'slow-disk': return own === node && `slow disk${ms ? ` (up to ${ms} ms)` : ''}`
    default: return fault
  }
}

/** What a node suffers, in words. */
function suffers(node, { nodes, links, delays, shapes, slowdowns }) {
  const harms = (nodes[node] ?? []).map(harm => NETWORK[harm]?.[1]('all others') ?? ITSELF[harm][1])
  const ends = way => links.filter(link => link[1 - way] === node).map(link => link[way])
  const [silent, deaf] = [ends(0), ends(1)]
  const both = silent.filter(other => deaf.includes(other))
  const apart = [['cut', both], ['deaf', silent.filter(other => !both.includes(other))], ['mute', deaf.filter(other => !both.includes(other))]]
  const delayed = delays.filter(([a, b]) => a === node || b === node).map(([a, b, ms]) => `${NETWORK.delay[1](named([a === node ? b : a]))} by ${ms} ms`)
  const details = [...shapes, ...slowdowns].map(fault => detail(node, fault)).filter(Boolean)
  return [...harms, ...details, ...delayed, ...apart.filter(([, others]) => others.length).map(([harm, others]) => NETWORK[harm][1](named(others)))]
}

/** To whom each node's network is to be cut: the choice outlasts what is drawn anew. */
const chosen = {}

/** Buttons for one node. */
export function controls(node, all, faults) {
  const broken = faults.nodes[node] ?? []
  const suffered = suffers(node, faults)
  const said = h('p', { role: 'status', class: 'bad' })
  const act = harm => async event => {
    event.target.disabled = true
    const other = harm in NETWORK && chosen[node] ? chosen[node] : undefined
    await command('break', { node, harm, other }).then(() => dispatchEvent(new Event('acted')), error => { said.textContent = error.message })
    event.target.disabled = false
  }
  const button = (harm, word) => h('button', { id: `${harm}-${node}`, onclick: act(harm) }, word)
  const down = broken.includes('stop') || broken.includes('kill')
  // Without this node there would be no page.
  const possible = Object.entries(ITSELF).filter(([harm]) => !broken.includes(harm) && !(node === faults.here && ['stop', 'kill', 'pause'].includes(harm)))
  const others = all.filter(other => other !== node)
  const option = (value, word) => h('option', { value, selected: (chosen[node] ?? '') === value }, word)
  return h('div', {},
    suffered.length > 0 && h('p', { class: 'warn' }, `Injected faults: ${suffered.join('; ')}.`),
    suffered.length > 0 && h('div', { class: 'actions' }, button('mend', down ? 'Restart' : 'Repair')),
    !down && h('details', { id: `break-${node}` }, h('summary', {}, 'Inject a fault'),
      others.length > 0 && h('div', { class: 'actions' },
        h('label', { for: `other-${node}` }, 'Network to'),
        h('select', { id: `other-${node}`, onchange: event => { chosen[node] = Number(event.target.value) || '' } },
          option('', 'all others'), others.map(other => option(other, `node ${other}`))),
        Object.entries(NETWORK).map(([harm, [word]]) => button(harm, word))),
      h('div', { class: 'actions' }, possible.map(([harm, [word]]) => button(harm, word)))),
    said)
}
