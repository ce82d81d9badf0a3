// The overview: the nodes, and how far the newest epochs are.

import { read } from './api.js'
import { STATES, h, moment, named, number, plural, section, span, state, to } from './base.js'
import { awaiting } from './certificate.js'
import { diagram, moved, trades } from './epoch.js'
import { controls } from './break.js'
import { cluster, genesis, liveStatus, readFaults } from './node.js'
import { marked, plain } from './wording.js'
import { certifiedEpochs, certifiedLines, horizon, liveSwitch, suggestLive } from './live.js'
import { marketSections, readMarkets } from './market.js'
import { assetTable, readRules } from './directory.js'
import { dayOf, daySection, isSealed } from './panels/day.js'
import { network } from './panels/network.js'
import { awaitedCertificate, isBehind, isCut, isUnlisted, newestBlock, role } from './panels/standing.js'
import { readTrade, tradePanel } from './panels/trade.js'

/** What is wrong comes first, in a sentence, with what to do. `faults` are the injected ones. */
export function health({ nodes, agreed, agreement }, faults) {
  const call = list => named(list.map(node => node.node)).replace('n', 'N')
  const one = (list, word, words) => list.length === 1 ? word : words
  const [silent, alarmed] = [nodes.filter(node => !node.status && !isUnlisted(node)), nodes.filter(node => node.status?.alarms.length)]
  const hung = nodes.filter(node => node.status?.disk_hung)
  const cutOff = nodes.filter(node => node.status && !node.status.majority && !hung.includes(node))
  const well = nodes.filter(node => node.status?.missing.length === 0)
  const starting = nodes.filter(node => node.status?.missing.length && !alarmed.includes(node) && !cutOff.includes(node) && !hung.includes(node))
  const isInjected = cutOff.some(({ node }) => faults?.delays.length > 0 || faults?.slowdowns.length > 0 || nodes.some(other => isCut(node, other.node, faults)))
  // Where faults can be injected, all nodes share one machine, so there is no network to check.
  const remedy = isInjected ? 'This fault was injected: mend it on the overview' : faults ? 'No link is cut' : 'Check the network'
  const said = []
  if (agreed?.differ.length) said.push(`${agreement} Check their logs.`)
  if (!well.length) said.push(`Writes are unavailable: too few nodes can reach each other.${silent.length || hung.length ? '' : ` ${remedy}.`}`)
  if (alarmed.length) said.push(`${call(alarmed)} raised an alarm and stopped signing. Check ${one(alarmed, 'its log', 'their logs')}. Alarm: ${alarmed[0].status.alarms[0]}.`)
  if (silent.length) said.push(`${call(silent)} ${one(silent, 'is', 'are')} not responding. Restart ${one(silent, 'it', 'them')}; catch-up is automatic.`)
  if (hung.length) said.push(`${call(hung)}: ${hung[0].status.missing[0]}.`)
  if (cutOff.length && well.length) {
    said.push(`${call(cutOff)} ${one(cutOff, 'is', 'are')} cut off from the leader. ${remedy}; catch-up is automatic.`)
  }
  if (starting.length && well.length) said.push(`${call(starting)}: ${starting[0].status.missing[0]}.`)
  const unlisted = nodes.filter(isUnlisted)
  if (unlisted.length) said.push(`${call(unlisted)} ${one(unlisted, 'is', 'are')} not compared. Add ${one(unlisted, 'it', 'them')} to the cluster file of this page’s node.`)
  // In a healthy cluster, the signatures arrive within a moment.
  if (said.length) return { bad: true, text: plain([...said, awaiting(awaitedCertificate({ nodes }))].join(' ').trim()) }
  const leader = nodes.find(node => node.status.leader === node.node)
  return { bad: false, text: `Healthy: ${nodes.length === 1 ? 'the node is ready' : `all ${nodes.length} nodes are ready`}${leader && nodes.length > 1 ? `, and node ${leader.node} leads` : ''}.` }
}

/** What a node's actors have recomputed since it started. */
function actorLines({ seals, clearings, lag, matched, mismatch_at }) {
  const [kind, verdict] = !matched ? ['bad', `Mismatch at log entry ${mismatch_at}`] : seals + clearings > 0 ? ['good', 'All matched'] : ['soft', 'Nothing compared yet']
  return h('div', { class: 'actors' },
    h('p', {}, 'Its actors recomputed'),
    h('p', {}, `${plural(seals, 'seal')} and ${plural(clearings, 'clearing')}`),
    h('p', { class: 'soft' }, h('span', { class: kind }, verdict), `; ${lag > 0 ? `${plural(lag, 'entry', 'entries')} to go` : 'no lag'}`))
}

/** A node's newest block, compared with the others'. Epochs can't be compared, because a correction takes an epoch's certificate away. */
function blockLines(one, survey) {
  const { newest_block: block, awaited_certificate: awaited } = one.status
  const signatures = awaited ? `${awaited.signatures} of ${awaited.needed} signatures` : block?.certified ? 'certified' : 'not certified'
  return h('div', { class: 'block', 'data-block': newestBlock(one) },
    h('p', {}, block ? `Block ${block.index}: ${signatures}` : 'No block yet'),
    isBehind(one, survey) ? h('p', { class: 'warn' }, h('b', {}, `behind: it lacks block ${Math.max(...survey.nodes.map(newestBlock))}`)) : h('p', { class: 'soft' }, 'no node is ahead'))
}

function card(one, newest, all, faults, { certified, live, ms, survey }) {
  const { node, api, status } = one
  const [kind, word] = role(one)
  if (isUnlisted(one)) {
    return h('div', { 'data-node': node }, h('h3', {}, `Node ${node} `, h('span', { class: kind }, word)), h('p', { class: 'soft' }, 'The cluster file of this page’s node lacks this voter.'))
  }
  const behind = status && newest - status.applied
  return h('div', { 'data-node': node },
    h('h3', {}, `Node ${node} `, h('span', { class: kind }, word)),
    h('p', { class: 'soft' }, !status ? 'no response' : status.alarms.length ? 'stopped signing' : (behind > 0 ? `${plural(behind, 'log entry', 'log entries')} behind` : 'up to date')),
    status && blockLines(one, survey),
    certifiedLines(node, certified, ms),
    status?.actors && actorLines(status.actors),
    h('p', {}, h('a', { href: api.startsWith('https://') ? `${api}/` : `http://${api}/` }, api)),
    faults && controls(node, all, faults),
    suggestLive(node, faults, live))
}

function cell(epoch, ms, at) {
  const { word, letter, sentence } = state(epoch)
  return h('li', {}, h('a', {
    href: to.epoch(epoch.epoch), class: `state-${word}`, title: `${span(epoch.epoch, ms)}\n${sentence}`,
    'aria-label': `Epoch ${epoch.epoch}, ${span(epoch.epoch, ms)}: ${sentence}`, tabindex: at ? -1 : 0, id: `e${epoch.epoch}`,
  }, letter))
}

// One stop for the tabulator; arrows go on from there.
function walk(event) {
  const step = { ArrowLeft: -1, ArrowRight: 1, Home: -Infinity, End: Infinity }[event.key]
  const links = [...event.currentTarget.querySelectorAll('a')]
  const at = links.indexOf(event.target)
  if (!step || at < 0) return
  event.preventDefault()
  const next = links[Math.min(links.length - 1, Math.max(0, at + step))]
  event.target.tabIndex = -1
  next.tabIndex = 0
  next.focus()
}

let seen = {}
/** Who delivered to whom in an epoch; asked for again only when something changed in it. */
async function look(epoch) {
  if (!epoch) return undefined
  const key = JSON.stringify(epoch)
  if (seen.key !== key) seen = { key, data: await read('balancing.epoch', { epoch: epoch.epoch, limit: 10 }) }
  return seen.data
}

const drawn = {}
/** Keeps a section while its data stays the same. The nodes' statuses change all the time, and charts are slow to draw. */
function unlessDrawn(part, data, draw) {
  const key = JSON.stringify(data)
  if (drawn[part]?.key !== key || !drawn[part].element.isConnected) drawn[part] = { key, element: draw() }
  return drawn[part].element
}

/** A node with an alarm serves no seals, but its page must still show the nodes. */
function unlessAlarm(error) {
  if (error.code !== 'alarm') throw error
}

export async function overview(before) {
  const [{ epoch_ms: ms, development }, nodes, served, markets = []] =
    await Promise.all([genesis(), cluster(), read('balancing.epochs', { before, limit: 96 }).catch(unlessAlarm), readMarkets().catch(unlessAlarm)])
  const epochs = served ?? []
  const [faults, live] = development ? await Promise.all([readFaults(), liveStatus()]) : []
  const end = horizon(live)
  const newest = Math.max(...nodes.nodes.map(node => node.status?.applied ?? 0))
  const all = nodes.nodes.map(({ node }) => node)
  const oldest = epochs.at(-1)?.epoch
  const { day, isPending } = development ? dayOf(epochs, ms) : {}
  const [made, certified] = await Promise.all([readTrade(nodes), certifiedEpochs(end)])
  const busiest = day && end === undefined && day.peak.summary
  const latest = !isPending && await look(busiest || (epochs.find(epoch => isSealed(epoch) && epoch.epoch < (end ?? Infinity)) ?? epochs[0]))
  const behind = survey => survey.nodes.filter(node => isBehind(node, survey)).map(({ node }) => node)
  const drawEpoch = () => section(`${busiest ? 'The day’s peak' : latest.seals || latest.archived ? 'Last sealed' : 'Last measured'}: ${span(latest.epoch, ms)}`,
    latest.contracts ? h('div', { class: live?.traded > 0 && 'steady' }, trades(latest), h('p', {}, moved(latest))) : diagram(latest),
    h('p', {}, h('a', { href: to.epoch(latest.epoch) }, 'All deliveries in this epoch')))
  const lastEpoch = () => latest && unlessDrawn('epoch', [latest, busiest, live?.traded > 0], drawEpoch)
  const drawWith = (nodes, faults, live, made) => [
    h('h1', {}, 'Who delivered energy to whom'),
    h('p', { class: 'soft lead' }, 'Each node computes every trade from the meter values, seals the result so that it can’t be altered, and signs it.'),
    development ? tradePanel(made, nodes, faults, ms) : section('The network', network(nodes)),
    // Next to the nodes, where a fault's effect on it is in view.
    marketSections(markets),
    isPending && h('p', { class: 'soft' }, 'Adding up the day …'),
    day && unlessDrawn('day', day, () => daySection(day, ms)),
    markets.length === 0 && lastEpoch(),
    section('Nodes',
      h('p', { class: 'soft' }, 'Each node holds the whole ledger. The leader orders incoming requests; if it fails, another node takes over. ',
        'Before a node signs a result, its actors compute it a second time; they count from the node’s start.'),
      liveSwitch(live),
      h('div', { class: 'cards' }, nodes.nodes.map(node => card(node, newest, all, faults, { certified, live, ms, survey: nodes }))),
      h('p', { id: 'agreement' }, marked(nodes.agreement), behind(nodes).length > 0 && ` Newer results haven’t reached ${named(behind(nodes))} yet.`, ' ', awaiting(awaitedCertificate(nodes))),
      faults && h('p', { class: 'soft' }, 'This is a development cluster: cut a node off, stop it or make it miscalculate, and see what the others do. ',
        'From a shell: ', h('code', {}, 'gridseal break --help'))),
    markets.length > 0 && lastEpoch(),
    !served ? h('p', { class: 'bad' }, 'This node shows no epochs while it has an alarm. Open the page of another node.') : section('Epochs',
      h('p', {}, epochs.length ? `Each square is an epoch of ${ms % 60000 ? plural(ms / 1000, 'second') : plural(ms / 60000, 'minute')}, from ${moment(oldest * ms, ms)} to ${moment((epochs[0].epoch + 1) * ms, ms)}. Select one to see who delivered to whom.` : ['Nothing is booked yet. Start with ', h('code', {}, 'gridseal call balancing.setSettlement meterId=roof epoch=last drawn=-1.5kWh label=meter')]),
      h('ol', { class: 'band', onkeydown: walk, 'aria-label': 'Epochs, oldest first' }, [...epochs].reverse().map((epoch, at) => cell(epoch, ms, at))),
      epochs.length > 0 && h('ul', { class: 'legend' }, Object.entries(STATES).map(([word, [letter, label]]) => h('li', {}, h('b', { class: `state-${word}`, 'aria-hidden': 'true' }, letter), label))),
      h('div', { class: 'actions' },
        epochs.length === 96 && h('a', { class: 'button', href: `#/before/${oldest}` }, 'Earlier'),
        before && h('a', { class: 'button', href: '#/' }, 'Newest'))),
  ]
  // The page learns about all nodes from its own one.
  const unknown = { nodes: nodes.nodes.map(({ node, api }) => ({ node, api })), agreement: '' }
  const draw = ({ isSilent }) => isSilent ? drawWith(unknown) : drawWith(nodes, faults, live, made)
  return { title: 'Overview', data: [nodes, epochs, faults, latest, live, certified, markets, day, isPending, made], draw }
}

export async function find(text) {
  const [{ epoch_ms: ms }, found, rules] = await Promise.all([genesis(), search(text), readRules()])
  const isEpoch = /^\d{1,12}$/.test(text)
  const draw = () => [
    h('h1', {}, `Results for “${text}”`),
    isEpoch && h('p', {}, h('a', { href: to.epoch(text) }, `Epoch ${text}, ${span(Number(text), ms)}`)),
    found.length === 0 && !isEpoch && h('p', {}, 'No asset matches. An asset exists once something is booked to it.'),
    found.length > 0 && section('Assets', assetTable(found, rules),
      found.length === 50 && h('p', { class: 'soft' }, 'Showing the first 50. Type more of the name to narrow the search.')),
  ]
  return { title: text, data: found, draw }
}

// What was typed is text, and no expression.
const search = text => read('asset.find', { q: `(?i)${text.replace(/[\\^$.*+?()[\]{}|/-]/g, '\\$&')}`, limit: 50 })
