// What each node has sealed of the panel's trade, side by side.

import { read, readAt } from '../api.js'
import { assetLink, h, name, named, span } from '../base.js'
import { awaiting } from '../certificate.js'
import { amount as cents } from '../money.js'
import { able, keys, signedClaims } from '../verify.js'
import { isOfTrade, readPpas } from './booking.js'
import { awaitedCertificate, differs, isUnlisted, reachesMajority } from './standing.js'

const kwh = wh => `${(wh / 1000).toLocaleString()} kWh`

/** The CSS class and the label of each verdict on a node. */
const VERDICTS = {
  same: ['good', '✓ same result'],
  alone: ['soft', 'not compared'],
  unsigned: ['soft', 'not signed yet'],
  behind: ['warn', 'behind'],
  differs: ['bad', 'different result'],
  forged: ['bad', 'invalid signature'],
  alarm: ['bad', 'alarm'],
  silent: ['bad', 'no response'],
  unlisted: ['soft', 'not compared'],
}

/** The last valid signature of each node. A node signs anew for every read, which would make the page flicker. */
const signatures = new Map()

/** A node's signature on the newest of these seals, if it has signed all. `isValid` is missing if the browser can't check. */
async function signatureOf(node, seals, digests) {
  if (!seals.every(one => one.seal)) return undefined
  if (signatures.get(node)?.digests === digests) return signatures.get(node)
  const signature = { digests, text: seals[0].seal.split('.')[2] }
  const key = await able() && keys(await read('cluster.voters')).get(node)
  if (key) {
    const claims = await Promise.all(seals.map(one => signedClaims(one.seal, key)))
    signature.isValid = seals.every((one, at) => claims[at]?.digest === one.digest)
  }
  if (signature.isValid !== false) signatures.set(node, signature)
  return signature
}

/** The statements of contracts that these seals cover. One between the seller and the buyer is in both seals. */
function contractStatements(seals) {
  const statements = new Map(seals.flatMap(seal => seal.transactions).map(one => [one.id, one]))
  return [...statements.values()].filter(one => one.kind === 'contract')
}

/** What other contracts delivered, by pair. Without it, the figures of a second trade wouldn't add up. */
function otherDeliveries(statements) {
  const pairs = new Map()
  for (const { from, to, energy, back } of statements) {
    const [seller, buyer, wh] = back ? [to, from, -energy] : [from, to, energy]
    const key = JSON.stringify([seller, buyer])
    pairs.set(key, { seller, buyer, wh: wh + (pairs.get(key)?.wh ?? 0) })
  }
  return [...pairs.values()].filter(one => one.wh !== 0)
}

async function readResult(node, trade) {
  const { seller, buyer, epoch } = trade
  const readThere = (action, parameters) => readAt(node, action, parameters)
  const versions = assetId => readThere('balancing.sealedBalance', { assetId, epoch }).catch(error => {
    if (error.code !== 'unknown_asset') throw error
    return []
  })
  const [sold, bought] = await Promise.all([seller, buyer].map(versions))
  if (!sold.length || !bought.length) return { verdict: 'behind' }

  // Read after the seals, so that every version in them is known, also one that a command has added.
  const ppas = (await readPpas(readThere, seller)).filter(ppa => isOfTrade(ppa, trade))
  const ids = new Set(ppas.flatMap(ppa => ppa.versions).map(version => version.contractId))
  const seals = [sold[0], bought[0]].sort((a, b) => b.block - a.block)
  const statements = contractStatements(seals)
  const own = statements.filter(one => ids.has(one.contractId))

  const digests = seals.map(one => one.digest).join()
  return {
    digests,
    block: seals[0].block,
    wh: own.reduce((sum, one) => sum + (one.back ? -one.energy : one.energy), 0),
    amount: own.reduce((sum, one) => sum + one.value, 0),
    others: otherDeliveries(statements.filter(one => !ids.has(one.contractId))),
    rests: [sold[0], bought[0]].map(({ assetId, upstream, energy }) => ({ assetId, upstream, energy })),
    signature: await signatureOf(node, seals, digests),
  }
}

function judge(one, all) {
  if (one.verdict) return one.verdict
  if (one.signature?.isValid === false) return 'forged'
  if (all.some(other => other.block > one.block)) return 'behind'
  const peers = all.filter(other => other.block === one.block)
  const same = peers.filter(other => other.digests === one.digests)
  if (2 * same.length <= peers.length) return 'differs'
  if (!one.signature) return 'unsigned'
  return same.length > 1 ? 'same' : 'alone'
}

/** Asks every node for its own seals of the trade, and compares them. */
export async function readResults(trade, survey) {
  const ask = one => {
    if (!one.status) return { verdict: isUnlisted(one) ? 'unlisted' : 'silent' }
    if (differs(one, survey)) return { verdict: 'differs' }
    return readResult(one.node, trade).catch(error => ({ verdict: error.code === 'alarm' ? 'alarm' : 'silent' }))
  }
  const all = await Promise.all(survey.nodes.map(async one => ({ node: one.node, ...await ask(one) })))
  return all.map(one => ({ ...one, verdict: judge(one, all) }))
}

const WITHOUT_FIGURES = {
  behind: 'It hasn’t received this trade yet.',
  differs: 'Its own computation gave something else, so it signs nothing.',
  alarm: 'It has raised an alarm, so it signs nothing.',
  silent: 'Its result is unknown.',
  unlisted: 'The cluster file of this page’s node lacks it.',
}

function column({ node, verdict, digests, wh, amount, others, rests, signature }) {
  const [kind, label] = VERDICTS[verdict]
  const rest = ({ assetId, upstream, energy }) => `${assetId}: ${kwh(Math.abs(energy))} ${energy > 0 ? 'from' : 'to'} ${name(upstream)}`
  const code = (what, text, ...more) => h('p', { class: 'soft' }, `${what} `, h('code', { title: text }, `${text.slice(0, 8)}…`), more)
  const checked = { true: ' valid', false: ' invalid' }[signature?.isValid] ?? ' not checked'
  return h('div', { class: `result ${kind}`, id: `result-${node}` },
    h('h3', {}, `Node ${node} `, h('span', { class: `badge ${kind}` }, label)),
    digests ? [
      h('p', { class: 'figure' }, h('b', {}, kwh(wh)), ' ', h('span', {}, `for ${cents(amount)}`)),
      others.map(one => h('p', {}, `${one.seller}: ${kwh(one.wh)} to ${one.buyer} in another trade`)),
      rests.filter(one => one.energy !== 0).map(one => h('p', {}, rest(one))),
      code('Seal', digests.split(',')[0]),
      signature && code('Signature', signature.text, checked),
    ] : h('p', {}, WITHOUT_FIGURES[verdict]))
}

const having = (results, ...verdicts) => results.filter(one => verdicts.includes(one.verdict)).map(one => one.node)

function summary(results) {
  const same = having(results, 'same')
  if (same.length === results.length) return `All ${same.length} nodes computed and signed the same result.`
  if (same.length > 1) return `Only ${named(same)} have signed the newest result.`
  return results.length === 1 ? 'There is no other node to compare with.' : 'No two nodes have signed the newest result yet.'
}

function nextStep(results, survey, faults) {
  const broken = having(results, 'differs', 'alarm', 'silent').filter(node => faults.nodes[node])
  if (broken.length) return `Click ${named(broken)} in the drawing to clear the fault.`
  const cutOff = survey.nodes.filter(one => one.status && !reachesMajority(one, faults)).map(one => one.node)
  if (cutOff.length === results.length) return 'Mend a link, because nothing can be sealed without a majority.'
  if (having(results, 'behind').length) return (cutOff.length > 0 || faults.links.length > 0) && 'Mend the links, and watch the nodes agree again.'
  return cutOff.length ? 'Now change a meter value, and seal again.' : 'Click a node in the drawing to cut it off.'
}

export function resultColumns({ seller, buyer, epoch }, results, survey, faults, ms) {
  const step = faults && results.length > 2 && nextStep(results, survey, faults)
  return [
    h('h2', {}, 'What ', assetLink(seller, epoch), ' sold to ', assetLink(buyer, epoch), ' ', h('small', { class: 'soft' }, span(epoch, ms))),
    h('div', { class: 'results' }, results.map(column)),
    h('p', { id: 'outcome' }, summary(results), ' ', awaiting(awaitedCertificate(survey)), ' ', step && h('b', {}, step)),
  ]
}
