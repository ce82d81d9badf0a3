// Whose signatures a block still lacks.

import { read } from './api.js'
import { named } from './base.js'

/** As `3 of 4 signatures, and those of nodes 4 and 5 are missing`. */
export function lacking({ signatures, needed, missing }) {
  const [those, are] = missing.length === 1 ? ['that', 'is'] : ['those', 'are']
  return `${signatures} of ${needed} signatures, and ${those} of ${named(missing)} ${are} missing`
}

/** The sentence about a status's `awaited_certificate`; empty if there is none. */
export const awaiting = awaited => awaited ? `Block ${awaited.block} isn’t certified yet: it has ${lacking(awaited)}.` : ''

/** That sentence by this page's node, for a view that shows something without a certificate. */
export async function readAwaiting() {
  const { awaited_certificate: awaited } = await read('cluster.status')
  // A signature that completes no certificate causes no event.
  if (awaited) dispatchEvent(new Event('changed'))
  return awaiting(awaited)
}
