// Addresses: `#/`, `#/before/EPOCH`, `#/epoch/EPOCH/GROUP`, `#/asset/ID/EPOCH/VERSION`, `#/find/TEXT`,
// `#/community/ID/MONTH`, `#/member/COMMUNITY/ID/MONTH`, `#/market/ID/LAST_EPOCH`, `#/clearing/MARKET/EPOCH`,
// `#/assets/OFFSET`, `#/contracts/OFFSET`, `#/contracts/OFFSET/all`.

import { asset } from './asset.js'
import { memberView } from './community/member.js'
import { treasurer } from './community/treasurer.js'
import { assets, contracts } from './directory.js'
import { epoch } from './epoch.js'
import { home } from './home.js'
import { clearingView, marketView } from './market.js'
import { find, overview } from './overview.js'

const REQUIRED = /./
const OPTIONAL_NUMBER = /^\d{0,12}$/

/** Each view, and the patterns of its address's parts. The node checks the rest. */
const ROUTES = new Map([
  ['', [home]],
  ['before', [overview, OPTIONAL_NUMBER]],
  ['epoch', [epoch, REQUIRED]],
  ['asset', [asset, REQUIRED, OPTIONAL_NUMBER, OPTIONAL_NUMBER]],
  ['assets', [assets, OPTIONAL_NUMBER]],
  ['contracts', [contracts, OPTIONAL_NUMBER]],
  ['find', [find, REQUIRED]],
  ['community', [treasurer, REQUIRED]],
  ['member', [memberView, REQUIRED, REQUIRED]],
  ['market', [marketView, REQUIRED, OPTIONAL_NUMBER]],
  ['clearing', [clearingView, REQUIRED, REQUIRED]],
])

const NOT_FOUND = 'Page not found.'

function decoded(part) {
  try {
    return decodeURIComponent(part)
  } catch {
    throw new Error(NOT_FOUND)
  }
}

/** Reads the view of an address. */
export function readView(hash) {
  const [kind, ...parts] = hash.replace(/^#?\/?/, '').split('/').map(decoded)
  const [view, ...patterns] = ROUTES.get(kind) ?? []
  if (!view || !patterns.every((pattern, at) => pattern.test(parts[at] ?? ''))) throw new Error(NOT_FOUND)
  return view(...parts.map(part => part || undefined))
}
