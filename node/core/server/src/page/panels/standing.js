// How the nodes and their links stand, by their statuses and the injected faults.

/** Whether this is a voter that the page's node can't ask, because its cluster file lacks it. */
export const isUnlisted = ({ api }) => api === ''

/** The CSS class and the word for a node's part in the cluster. */
export function role({ node, api, status }) {
  if (isUnlisted({ api })) return ['warn', 'not compared']
  if (!status) return ['bad', 'unreachable']
  if (status.alarms.length) return ['bad', 'alarm']
  if (status.disk_hung) return ['bad', 'disk hung']
  if (!status.majority) return ['warn', 'cut off']
  if (status.missing.length) return ['warn', 'starting']
  return ['good', status.leader === node ? 'leader' : 'follower']
}

export const newestBlock = ({ status }) => status?.newest_block?.index ?? 0

/** Whether a node lacks a sealed result that another one has. */
export const isBehind = (one, { nodes }) => Boolean(one.status) && nodes.some(other => newestBlock(other) > newestBlock(one))

/** The signatures that the cluster's newest block lacks, according to the node that has applied the most. */
export function awaitedCertificate({ nodes }) {
  const statuses = nodes.map(one => one.status).filter(Boolean)
  return statuses.sort((a, b) => b.applied - a.applied)[0]?.awaited_certificate
}

/** Whether a node has computed a result other than the cluster's. */
export const differs = ({ node, status }, { agreed }) => status?.actors?.matched === false || Boolean(agreed?.differ.includes(node))

/** The faults of a whole node that break all of its links, in one direction at least. */
const ISOLATING = ['cut', 'deaf', 'mute', 'stop', 'kill', 'pause']
export const isIsolated = (node, faults) => (faults?.nodes[node] ?? []).some(fault => ISOLATING.includes(fault))

/** Whether an injected fault breaks the link between two nodes. */
export function isCut(a, b, faults) {
  if (a === b || !faults) return false
  return isIsolated(a, faults) || isIsolated(b, faults) || faults.links.some(link => link.includes(a) && link.includes(b))
}

/** Whether a node runs, and has intact links to a majority of the voters. Its own status takes seconds to tell. */
export const reachesMajority = ({ node, status }, faults) =>
  Boolean(status) && 2 * status.voters.filter(voter => !isCut(node, voter, faults)).length > status.voters.length
