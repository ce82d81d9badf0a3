// The first view of a signed-in reader: what waits for the key, then the overview or, without a role on every asset, its own assets.
// A key that reads only one member of a community gets that member's month.

import { read } from './api.js'
import { ROOT, assetLink, h, number, section, table } from './base.js'
import { communityLinks, readCommunities } from './community/community.js'
import { marketSections, readMarkets } from './market.js'
import { memberView } from './community/member.js'
import { overview } from './overview.js'
import { signedIn } from './access/signin.js'
import { hasToken } from './access/token.js'
import { readWaiting, waiting } from './access/waiting.js'

/** Assets that are listed. */
const SHOWN = 100

/** Only a role on every asset reads the root. */
const readsAll = () => read('asset.get', { assetId: ROOT }).then(() => true, error => {
  if (error.code !== 'missing_role') throw error
  return false
})

async function ownAssets() {
  const [assets, markets] = await Promise.all([read('asset.find', { limit: SHOWN + 1 }), readMarkets()])
  const rows = () => assets.slice(0, SHOWN).map(asset => [assetLink(asset.assetId), asset.type ?? ''])
  const draw = () => [
    h('h1', {}, 'Your view of the ledger'),
    section('Your assets',
      assets.length > 0 ? table(['asset', 'type'], rows())
        : h('p', {}, 'This key may read no asset. An asset’s operator or the admins can grant it the role “reader”.'),
      assets.length > SHOWN && h('p', { class: 'soft' }, `Showing the first ${number(SHOWN)}. Use the search to find others.`)),
    marketSections(markets),
  ]
  return { title: 'Your assets', data: [assets, markets], draw, onlyAsset: assets.length === 1 && assets[0].assetId }
}

export async function home() {
  const isSignedIn = hasToken()
  const main = isSignedIn ? readsAll().then(all => all ? overview() : ownAssets()) : overview()
  const [page, lists, communities] = await Promise.all([main, isSignedIn && readWaiting(), readCommunities()])
  const [first] = communities
  if (first && !first.operator && first.months.length > 0 && page.onlyAsset === first.members[0]) {
    const own = await memberView(first.community, page.onlyAsset)
    const isWaiting = Object.values(lists).some(list => list?.length > 0)
    return { title: own.title, data: [own.data, lists], draw: () => [own.draw(), isWaiting && waiting(lists), signedIn()] }
  }
  const draw = state => {
    const [heading, ...rest] = page.draw(state)
    return [heading, isSignedIn && signedIn(), communityLinks(communities), isSignedIn && waiting(lists), ...rest]
  }
  return { title: page.title, data: [page.data, lists, communities], draw }
}
