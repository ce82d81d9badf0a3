// The drawing of the nodes and their links. Where faults may be injected, a click cuts or mends.

import { h } from '../base.js'
import { command, showError } from '../node.js'
import { differs, isBehind, isCut, isIsolated, isUnlisted, role } from './standing.js'

function svg(name, attributes, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', name)
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value)
  element.append(...children)
  return element
}

const scissors = () => svg('svg', { viewBox: '0 0 20 20', 'aria-hidden': 'true' },
  svg('circle', { cx: 4, cy: 5, r: 2.7 }), svg('circle', { cx: 4, cy: 15, r: 2.7 }), svg('path', { d: 'M6.2 6.6 18 15M6.2 13.4 18 5' }))

/** Places on a ring that fills the drawing, in percent. */
function ring(count) {
  const angles = Array.from({ length: count }, (_, at) => count === 2 ? Math.PI * (at + 0.5) : 2 * Math.PI * at / count)
  const stretch = values => {
    const [least, range] = [Math.min(...values), Math.max(...values) - Math.min(...values)]
    return values.map(value => range < 0.01 ? 50 : 100 * (value - least) / range)
  }
  const ys = stretch(angles.map(angle => -Math.cos(angle)))
  return stretch(angles.map(angle => -Math.sin(angle))).map((x, at) => ({ x, y: ys[at] }))
}

const placed = ({ x, y }) => `left: ${x}%; top: ${y}%`

/** Why the last click had no effect. */
const failure = h('p', { role: 'status', class: 'bad' })
const say = (textContent, className) => Object.assign(failure, { textContent, className })

const injecting = orders => async () => {
  failure.textContent = ''
  try {
    for (const order of orders) await command('break', order)
  } catch (error) {
    showError(error, say)
  }
  dispatchEvent(new Event('acted'))
}

const misses = (one, other) => one.status ? one.status.members?.some(member => member.node === other.node && member.unreachable) : !isUnlisted(one)

/** A fault of a whole node can be cleared only as a whole, so the other links of a node that was cut off are cut again. */
function linkRepairs(ends, all, faults) {
  const isolated = ends.filter(node => isIsolated(node, faults))
  const others = all.filter(other => !ends.includes(other))
  const cuts = isolated.filter(node => faults.nodes[node].includes('cut')).flatMap(node => others.map(other => ({ node, other, harm: 'cut' })))
  return [...isolated.map(node => ({ node, harm: 'mend' })), ...cuts]
}

/** A link's line, and its button at the fraction `along` of its length. */
function link(a, b, along, all, faults) {
  const isBroken = faults ? isCut(a.node, b.node, faults) : misses(a, b) || misses(b, a)
  const ends = { x1: `${a.x}%`, y1: `${a.y}%`, x2: `${b.x}%`, y2: `${b.y}%` }
  const line = svg('g', { class: isBroken ? 'link broken' : 'link' }, svg('line', ends))
  if (!faults) return { line }
  const repairs = linkRepairs([a.node, b.node], all, faults)
  const onclick = injecting([...repairs, { node: a.node, other: b.node, harm: isBroken ? 'mend' : 'cut' }])
  line.appendChild(svg('line', { ...ends, class: 'target' })).addEventListener('click', onclick)
  const label = `${isBroken ? 'Mend' : 'Cut'} the link between nodes ${a.node} and ${b.node}`
  const style = placed({ x: a.x + along * (b.x - a.x), y: a.y + along * (b.y - a.y) })
  const attributes = { id: `link-${a.node}-${b.node}`, class: isBroken ? 'switch bad' : 'switch', style, title: label, 'aria-label': label, onclick }
  return { line, button: h('button', attributes, isBroken ? 'mend' : scissors()) }
}

function disc(one, survey, faults) {
  const { node } = one
  const others = survey.nodes.map(other => other.node).filter(other => other !== node)
  const isAlone = others.length > 0 && others.every(other => isCut(node, other, faults))
  const [kind, word] = isAlone && role(one)[0] === 'good' ? ['warn', 'cut off'] : role(one)
  const mark = differs(one, survey) ? ['bad', 'different result'] : isBehind(one, survey) && ['warn', 'behind']
  const content = [h('b', {}, `Node ${node}`), ' ', h('small', {}, word), ' ', mark && h('span', { class: `badge ${mark[0]}` }, mark[1])]
  const attributes = { id: `node-${node}`, class: `disc ${kind}`, style: placed(one) }
  if (!faults || !others.length) return h('div', attributes, content)
  // The fault belongs to the node and not to its links, so that mending one node leaves another cut off.
  const hasFault = faults.nodes[node] || (isAlone && faults.links.some(ends => ends.includes(node)))
  const [title, harm] = hasFault ? [`Mend node ${node}`, 'mend'] : [`Cut node ${node} off`, 'cut']
  return h('button', { ...attributes, title, onclick: injecting([{ node, harm }]) }, content)
}

/** Draws the response of `cluster.nodes`. Without `faults`, nothing can be clicked. */
export function network(survey, faults) {
  const nodes = ring(survey.nodes.length).map((place, at) => ({ ...survey.nodes[at], ...place }))
  // The links between opposite nodes all cross in the middle.
  const along = distance => nodes.length > 2 && 2 * distance === nodes.length ? 0.3 : 0.5
  const all = nodes.map(({ node }) => node)
  const links = nodes.flatMap((a, at) => nodes.slice(at + 1).map((b, between) => link(a, b, along(between + 1), all, faults)))
  return [
    h('div', { class: nodes.length > 3 ? 'network many' : 'network', role: 'group', 'aria-label': 'The nodes and their links' },
      svg('svg', { 'aria-hidden': 'true' }, ...links.map(({ line }) => line)),
      nodes.map(one => disc(one, survey, faults)),
      links.map(({ button }) => button)),
    failure,
  ]
}
