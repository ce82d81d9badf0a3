// Keeps the panel's last trade over a reload of this tab.

import { withStorage } from '../access/token.js'
import { genesis } from '../base.js'

// A new cluster may be started at the same address, and has none of the old one's trades.
const storageKey = async () => `gridseal-trade-${(await genesis()).cluster}`

/** Stores a trade, and the texts of the form's fields by name. */
export async function keepTrade(trade, fields) {
  const key = await storageKey()
  withStorage(storage => storage.setItem(key, JSON.stringify({ trade, fields })))
}

/** What `keepTrade` has stored for this cluster, if anything. */
export async function keptTrade() {
  const key = await storageKey()
  return withStorage(storage => JSON.parse(storage.getItem(key)))
}
