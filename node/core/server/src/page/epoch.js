// An epoch: who delivered to whom, what contracts delivered, and what is open.

import { read } from './api.js'
import { ROOT, assetLink, energy, flow, h, name, number, plural, quoted, section, span, state, table, to } from './base.js'
import { genesis } from './node.js'
import { readAwaiting } from './certificate.js'
import { flows } from './chart.js'
import { hasPrice } from './generated.js'
import { amount, cost, rate } from './money.js'
import { sentence as asSentence } from './wording.js'

function called(party, group) {
  if (party.outside) return group ? 'outside' : 'the grid'
  if (party.others) return plural(party.others, 'other')
  return name(party.assetId)
}

/** What came from the grid, and what went there. */
export function gridFlows({ parties, flows, assetId }) {
  const far = at => parties[at].outside || (assetId === ROOT && parties[at].assetId === ROOT)
  const sum = side => flows.filter(flow => far(flow[side])).reduce((sum, flow) => sum + flow.energy, 0)
  return { fromGrid: sum('from'), toGrid: sum('to') }
}

/** The same as a sentence. */
export function moved(data, group) {
  const { fromGrid, toGrid } = gridFlows(data)
  const [from, to] = group ? ['from outside', 'outside'] : ['from the grid', 'to the grid']
  const said = [fromGrid && `${energy(fromGrid)} came ${from}`, toGrid && `${energy(toGrid)} went ${to}`].filter(Boolean)
  return said.length ? `${said.join(', and ')}.` : `Nothing came ${from}, and nothing went ${to}.`
}

/** Why something is open. */
function why({ assetId, late, error }, epoch) {
  if (error?.code === 'downstream_open') return ['Waiting for ', error.assets.map((asset, at) => [at ? ', ' : '', assetLink(asset, epoch)]), '.']
  if (error?.code === 'approval_missing') {
    return ['Waiting for an auditor’s approval: ', h('code', {}, `gridseal call audit.approve ${quoted(`assetId=${assetId}`)} epoch=${epoch} --key FILE`)]
  }
  if (error?.code === 'out_of_range') return `${asSentence(error.message)} Correct the oversized meter value, or cancel the oversized contract from this epoch on.`
  if (error) return asSentence(error.message)
  return late ? 'Values arrived after sealing. Seal the epoch again to include them.' : 'Not sealed yet.'
}

/** What contracts delivered, from sellers to buyers. */
export function trades({ epoch, contracts, deliveries }) {
  const sides = deliveries.map(one => one.direction === 'to' ? [one.assetId, one.partnerId] : [one.partnerId, one.assetId])
  const names = [...new Set(sides.flat())]
  const list = deliveries.map((one, at) => ({ from: names.indexOf(sides[at][0]), to: names.indexOf(sides[at][1]), energy: one.energy }))
  const sum = list.reduce((sum, one) => sum + one.energy, 0)
  const worth = deliveries.reduce((sum, one) => sum + cost(one.energy, one.price), 0)
  const many = contracts > list.length ? `The ${list.length} largest of ${number(contracts)} contracts` : plural(contracts, 'contract')
  return [
    h('p', {}, `${many} delivered ${energy(sum)}${worth ? ` for ${amount(worth)}` : ''}.`),
    chart('Deliveries by contract', names, list, undefined, place => { location.hash = to.asset(names[place], epoch) }),
    h('details', { id: 'trades' }, h('summary', {}, 'As a table'), table(['contract', 'from → to', '#energy', '#price', '#amount'],
      deliveries.map((one, at) => [one.contractId, flow(...sides[at], epoch), energy(one.energy),
        ...hasPrice(one) ? [rate(one.price), amount(cost(one.energy, one.price))] : ['–', '–']]))),
  ]
}

function chart(label, ...drawing) {
  const element = h('div', { class: 'chart', role: 'img', 'aria-label': `${label}; the table below has the same data` })
  queueMicrotask(() => flows(element, ...drawing).catch(error => element.replaceChildren(error.message)))
  return element
}

/** The diagram, what it says in a sentence, and the same as a table. */
export function diagram(data, group) {
  if (!data.flows.length) return h('p', {}, 'Nothing was delivered.')
  const at = data.epoch
  const link = party => party.assetId && party.assetId !== ROOT
    ? party.group ? h('span', {}, h('a', { href: to.epoch(at, party.assetId) }, party.assetId), ' (group)') : assetLink(party.assetId, at)
    : called(party, group)
  const open = place => {
    const party = data.parties[place]
    if (party?.assetId && party.assetId !== ROOT && party.assetId !== data.assetId) {
      location.hash = party.group ? to.epoch(at, party.assetId) : to.asset(party.assetId, at)
    }
  }
  const pool = data.assetId === ROOT ? undefined : data.parties.findIndex(party => party.assetId === data.assetId)
  return [
    h('p', {}, moved(data, group)),
    h('p', { class: 'soft' }, 'Select a name for details.'),
    chart('Who delivered to whom', data.parties.map(party => called(party, group)), data.flows, pool, open),
    h('details', { id: 'flows' }, h('summary', {}, 'As a table'), table(['from', 'to', '#energy'],
      data.flows.map(flow => [link(data.parties[flow.from]), link(data.parties[flow.to]), energy(flow.energy)]))),
  ]
}

export async function epoch(given, group) {
  const [{ epoch_ms: ms }, data] = await Promise.all([genesis(), read('balancing.epoch', { epoch: given, assetId: group })])
  const at = data.epoch
  const { sentence } = state(data)
  const awaited = data.seals > 0 && !data.certified ? await readAwaiting() : ''
  const draw = () => [
    h('h1', {}, span(at, ms)),
    h('p', {}, `Epoch ${at}. ${sentence} ${awaited}`.trim()),
    h('div', { class: 'steps' }, at > 0 && h('a', { class: 'button', href: to.epoch(at - 1, group) }, '← Previous'), h('a', { class: 'button', href: to.epoch(at + 1, group) }, 'Next →'),
      group && h('a', { class: 'button', href: to.epoch(at, data.upstream) }, `Up to ${name(data.upstream)}`),
      group && h('a', { class: 'button', href: to.asset(data.assetId, at) }, `Details of ${data.assetId}`)),
    section(group ? `Who delivered to whom in ${group}` : 'Who delivered to whom',
      diagram(data, group)),
    !group && data.contracts > 0 && section('Delivered by contract', trades(data)),
    !group && data.held.length > 0 && section('Open assets',
      table(['asset', 'reason'], data.held.map(held => [assetLink(held.assetId, at), why(held, at)])),
      data.open > data.held.length && h('p', { class: 'soft' }, `And ${number(data.open - data.held.length)} more.`)),
  ]
  return { title: `Epoch ${at}`, data: [data, awaited], draw }
}
