// Lets the user of a development cluster move a seller's PPAs, and seal the epoch with the new order.

import { readLatest, write } from '../api.js'
import { h, to } from '../base.js'
import { OF_COMMUNITY } from '../generated.js'
import { showError } from '../node.js'
import { places } from '../ppa.js'

/** The state of the user's last step. It outlasts redraws, and belongs to one asset and epoch. */
let step = {}
export const stepOf = ({ assetId, epoch }) => step.view === to.asset(assetId, epoch) ? step : {}

async function perform({ assetId, epoch }, busyText, work) {
  if (step.isBusy) return
  // An address without an epoch follows the newest one, and would move on before the user has seen the effect.
  if (location.hash === to.asset(assetId)) history.replaceState(null, '', to.asset(assetId, epoch))
  const report = state => {
    step = { view: to.asset(assetId, epoch), ...state }
    dispatchEvent(new Event('acted'))
  }
  report({ isBusy: true, text: busyText, kind: 'soft' })
  await work().then(report, error => showError(error, (text, kind) => report({ text, kind })))
}

/** Why the page leaves this seller's order alone, if it does. */
export function whyFixed({ assetId, contracts }) {
  if (OF_COMMUNITY.test(assetId)) return 'The community’s file sets this order.'
  const sales = contracts.filter(one => one.isOwn && one.isSale && !one.hasEnded)
  const hasPool = places(sales).length < sales.length
  return hasPool ? 'The PPAs of a pool have one place, which a new order would split.' : undefined
}

/** The seller can't move a sale that its buyer owns, and a firm one delivers in any place. */
export const isMovable = contract => contract.isOwn && contract.delivery !== 'firm'

/** Puts a sale directly before or after another one. */
async function move({ assetId, epoch }, id, side, neighbour) {
  // A sale that is left out would keep its number, and could tie with another, so ended and future ones are listed too.
  const sales = (await readLatest('meritorder.get', { assetId, epoch })).filter(one => one.direction === 'to').map(one => one.contractId)
  if (!sales.includes(id) || !sales.includes(neighbour)) throw new Error('The PPAs have changed meanwhile. Try again.')
  const mol = sales.filter(other => other !== id)
  mol.splice(mol.indexOf(neighbour) + (side === 'after'), 0, id)
  await write('meritorder.set', { assetId, mol, valid_from: epoch })
  return { text: `From this epoch on, ${id} is served ${side} ${neighbour}.`, kind: 'warn', needsSeal: true }
}

export function moveButtons(order, movable, contract) {
  const [id, place] = [contract.contractId, movable.indexOf(contract)]
  // A disabled button would lose the keyboard's focus when its PPA reaches the top.
  const button = (way, arrow, side, neighbour) => h('button', {
    id: `${way}-${encodeURIComponent(id)}`, 'aria-label': `Move ${id} ${way}`, 'aria-disabled': String(!neighbour || stepOf(order).isBusy === true),
    onclick: () => neighbour && perform(order, 'Moving …', () => move(order, id, side, neighbour.contractId)),
  }, arrow)
  return [button('up', '↑', 'before', movable[place - 1]), button('down', '↓', 'after', movable[place + 1])]
}

async function seal({ assetId, epoch }) {
  const { seals, held } = await write('balancing.sealEpoch', { epoch, brief: true })
  if (held.length > 0) throw new Error(`${held[0].assetId} can’t be sealed. Choose “All deliveries in this epoch” to see what lifts the hold.`)
  return { text: seals.some(one => one.assetId === assetId) ? 'Sealed.' : 'Sealed, and no delivery has changed.', kind: 'soft' }
}

/** The outcome of the last step, after a button with this label if the epoch can be sealed. */
export function sealControls(order, label) {
  const { text, kind, needsSeal, isBusy } = stepOf(order)
  const onclick = () => perform(order, 'Sealing …', () => seal(order))
  return h('div', { class: 'steps' },
    label && h('button', { id: 'reseal', class: needsSeal && 'main', 'aria-disabled': String(isBusy === true), onclick }, label),
    h('p', { role: 'status', class: kind }, text, label && needsSeal && ' Seal to see the effect.'))
}
