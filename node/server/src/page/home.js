// The first view of a signed-in reader: what waits for the key, then the overview or, without a role on every asset, its own assets.

import { ROOT, assetLink, h, number, read, section, table } from './base.js'
import { overview } from './overview.js'
import { signedIn } from './signin.js'
import { hasToken } from './token.js'
import { readWaiting, waiting } from './waiting.js'

/** Assets that are listed. */
const SHOWN = 100

/** Only a role on every asset reads the root. */
const readsAll = () => read('asset.get', { assetId: ROOT }).then(() => true, error => {
  if (error.code !== 'missing_role') throw error
  return false
})

async function ownAssets() {
  const assets = await read('asset.find', { limit: SHOWN + 1 })
  const rows = () => assets.slice(0, SHOWN).map(asset => [assetLink(asset.assetId), asset.type ?? ''])
  const draw = () => [
    h('h1', {}, 'Your view of the ledger'),
    section('Your assets',
      assets.length > 0 ? table(['asset', 'type'], rows())
        : h('p', {}, 'This key may read no asset. An asset’s operator or the admins can grant it the role “reader”.'),
      assets.length > SHOWN && h('p', { class: 'soft' }, `Showing the first ${number(SHOWN)}. Use the search to find others.`)),
  ]
  return { title: 'Your assets', data: assets, draw }
}

export async function home() {
  if (!hasToken()) return overview()
  const [page, lists] = await Promise.all([readsAll().then(all => all ? overview() : ownAssets()), readWaiting()])
  const draw = () => {
    const [heading, ...rest] = page.draw()
    return [heading, signedIn(), waiting(lists), ...rest]
  }
  return { title: page.title, data: [page.data, lists], draw }
}
