// Keeps the panel's trades over a reload of this tab.

import { withStorage } from '../access/token.js'
import { genesis } from '../node.js'

// A new cluster may be started at the same address, and has none of the old one's trades.
const storageKey = async () => `gridseal-trades-${(await genesis()).cluster}`

/** Stores the trades, and the texts of the form's fields by name. */
export async function keepTrades(trades, fields) {
  const key = await storageKey()
  withStorage(storage => storage.setItem(key, JSON.stringify({ trades, fields })))
}

/** What `keepTrades` has stored for this cluster, if anything. */
export async function keptTrades() {
  const key = await storageKey()
  return withStorage(storage => JSON.parse(storage.getItem(key)))
}
