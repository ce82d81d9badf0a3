// The form's choice of an epoch. It follows the clock until the user trades or chooses, so that a correction can't slip into the next epoch.

import { h, span } from '../base.js'

/** How many of the last epochs that have ended are offered. */
const OFFERED = 8

/** The epoch that stays chosen, if any. */
let held

export const periodList = h('select', { id: 'trade-epoch', required: true, oninput: () => hold(chosenEpoch()) })

export const chosenEpoch = () => Number(periodList.value)

/** Keeps this epoch chosen from now on. */
export function hold(epoch) {
  held = epoch
}

/** Brings the list up to date. `traded` are the epochs of this tab's trades, which stay on offer. */
export function offerEpochs(ms, traded) {
  // Replacing the options would close a list that is open.
  if (document.activeElement === periodList) return

  const newest = Math.floor(Date.now() / ms) - 1
  const recent = Array.from({ length: OFFERED }, (_, age) => newest - age)
  const chosen = held ?? newest
  const epochs = [...new Set([...recent, ...traded, chosen])].sort((one, other) => other - one)
  periodList.replaceChildren(...epochs.map(epoch => h('option', { value: epoch, selected: epoch === chosen }, span(epoch, ms))))
}
