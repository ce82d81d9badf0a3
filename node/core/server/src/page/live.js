// Live trading, which `gridseal up` runs on request, and each node's newest certified epoch.

import { read } from './api.js'
import { h, moment, number, plural, to } from './base.js'
import { command } from './node.js'
import { marked } from './wording.js'

const isOn = live => live?.state === 'trading' || live?.state === 'waiting'

let endOfLive
/** Once this page has seen live trading, the overview ignores epochs from this one on: a user's own would hide its progress. */
export function horizon(live) {
  if (isOn(live)) endOfLive = live.first + live.limit
  return endOfLive
}

/** A button that switches live trading, and a place for the reason if that fails. */
function switchButton(on, attributes, ...label) {
  const said = h('span', { role: 'status', class: 'bad' })
  const send = () => command('live', { on }).then(() => dispatchEvent(new Event('changed')), error => { said.textContent = error.message })
  return [h('button', { ...attributes, onclick: send }, ...label), said]
}

/** The switch, with what live trading is doing. */
export function liveSwitch(live) {
  // A cluster that never traded live and can't is not told about it.
  if (!live || (live.state === 'unavailable' && live.traded === 0)) return undefined
  const on = isOn(live)
  const progress = `${number(live.traded)} of ${plural(live.limit, 'epoch')} traded; it stops at that limit.`
  const text = {
    off: 'Keeps the street trading, an epoch about every two seconds.',
    trading: `An epoch about every two seconds. ${progress}`,
  }[live.state] ?? marked(live.message)
  const attributes = { id: 'live-switch', role: 'switch', 'aria-checked': String(on), disabled: !on && live.state !== 'off' }
  return h('div', { id: 'live' },
    switchButton(!on, attributes, h('span', { class: 'knob', 'aria-hidden': 'true' }), 'Live trading'),
    h('p', { class: live.state === 'waiting' ? 'warn' : 'soft' }, text))
}

/** In the card of a node with an injected fault: without trades, the fault has no visible effect. */
export function suggestLive(node, faults, live) {
  const isBroken = faults?.nodes[node] || faults?.links.some(link => link.includes(node))
  if (!isBroken || live?.state !== 'off') return undefined
  return h('div', { class: 'suggestion' },
    h('p', {}, 'Nothing is being traded. Start live trading to see what this fault does.'),
    h('div', { class: 'actions' }, switchButton(true, { id: `suggest-live-${node}`, class: 'main' }, 'Start live trading')))
}

/** What each node last reported. */
const lastSeen = new Map()

/** Each node's newest certified epoch, by node. A node that doesn't respond keeps its last one, marked as stale. */
export async function certifiedEpochs(before) {
  const nodes = await read('cluster.certifiedEpochs', { before }).catch(() => [])
  for (const { node, epoch, error } of nodes) {
    if (!error) lastSeen.set(node, epoch)
  }
  const known = nodes.filter(({ node }) => Number.isInteger(lastSeen.get(node)))
  return Object.fromEntries(known.map(({ node, error }) => [node, { epoch: lastSeen.get(node), isStale: Boolean(error) }]))
}

/** The lines of a node's card about its newest certified epoch. */
export function certifiedLines(node, certified, epochMs) {
  if (!certified[node]) return undefined
  const { epoch, isStale } = certified[node]
  return h('div', { class: 'certified', 'data-epoch': epoch },
    h('p', {}, isStale ? 'Last seen: epoch ' : 'Fully certified: epoch ', h('a', { id: `certified-${node}`, href: to.epoch(epoch) }, String(epoch))),
    h('p', { class: 'soft' }, moment(epoch * epochMs, epochMs)))
}
