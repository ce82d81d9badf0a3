// Books and seals the trade of the panel. Repeating it after a failure books nothing twice.

import { readLatest, write } from '../api.js'
import { lifetime } from '../ppa.js'

/** The start of the ids of the panel's PPAs. It never changes any other PPA. */
const PREFIX = 'page-'
const PAGE = 1000

/** All PPAs that an asset has ever had, as `contract.history` lists them. `reader` is a function of `api.js`. */
export async function readPpas(reader, assetId) {
  const all = []
  while (true) {
    const page = await reader('contract.history', { assetId, offset: all.length, limit: PAGE })
    all.push(...page)
    if (page.length < PAGE) return all
  }
}

/** Whether the panel has made this PPA for that trade. */
export function isOfTrade(ppa, { seller, buyer, epoch }) {
  const isBetween = ppa.assetId === seller && ppa.partnerId === buyer
  return isBetween && ppa.contractId.startsWith(PREFIX) && ppa.valid_from === epoch && ppa.valid_until === epoch
}

/** Adds a PPA behind all others of its seller and its buyer, as `gridseal ppa add` does. */
function add({ seller, buyer, epoch, energy, price }, others) {
  // The API's `last` would overlook PPAs that have ended, with which one for a past epoch competes.
  const lastPriority = others.flatMap(other => other.priorities).reduce((last, dated) => Math.max(last, dated.priority), 0)
  return write('contract.add', {
    contractId: PREFIX + Date.now().toString(36), assetId: seller, partnerId: buyer, direction: 'to', delivery: 'matched',
    energy, price, priority: lastPriority + 1, valid_from: epoch, valid_until: epoch,
  })
}

/** Gives a PPA its next version, as `gridseal ppa change` does. So it keeps its place in the merit order. */
async function change(ppa, { epoch, energy, price }) {
  const newest = ppa.versions.at(-1)
  if (newest.energy === energy && newest.price === price) return

  const newId = `${ppa.contractId}@${ppa.versions.length + 1}`
  await write('contract.replace', { contractId: newest.contractId, newId, energy, price, valid_from: epoch })
}

/** Books the PPA and both meter values, in the ledger's units, and seals their epoch. */
export async function book(wanted) {
  const { seller, buyer, epoch, fedIn, drawn } = wanted
  const ppas = (await Promise.all([seller, buyer].map(assetId => readPpas(readLatest, assetId)))).flat()
  const own = ppas.find(ppa => isOfTrade(ppa, wanted) && lifetime(ppa).end > epoch)
  await (own ? change(own, wanted) : add(wanted, ppas))

  const values = [{ meterId: seller, drawn: -fedIn }, { meterId: buyer, drawn }]
  await write('balancing.setSettlements', values.map(value => ({ ...value, epoch, label: 'meter' })))

  const { held } = await write('balancing.sealEpoch', { epoch, brief: true })
  const open = held.find(one => [seller, buyer].includes(one.assetId))
  if (open) throw new Error(`The values are booked, but ${open.assetId} can’t be sealed yet. Search for epoch ${epoch} to see why.`)
}
