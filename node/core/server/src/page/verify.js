// Verifies the proof of a seal or a clearing in the browser, as `gridseal verify` does, and step by step as node/core/ledger/src/query/certificate.rs says.

import { lacking } from './certificate.js'

const utf8 = new TextEncoder()
const bytes = (...parts) => {
  const all = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0))
  parts.reduce((at, part) => (all.set(part, at), at + part.length), 0)
  return all
}
const unhex = text => Uint8Array.from(text.match(/../g) ?? [], pair => parseInt(pair, 16))
const hex = list => Array.from(list, byte => byte.toString(16).padStart(2, '0')).join('')
const base64url = list => btoa(String.fromCharCode(...list)).replaceAll('+', '-').replaceAll('/', '_').replace(/=+$/, '')
const unbase64url = text => Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), char => char.charCodeAt(0))
const sha256 = async list => new Uint8Array(await crypto.subtle.digest('SHA-256', list))
const digest = (kind, version, content) => sha256(bytes(utf8.encode(`gridseal/${kind}/v${version}\0`), content))

// Canonical bytes: see node/core/ledger/src/base/canonical.rs.
const big = (size, value) => {
  const view = new DataView(new ArrayBuffer(size))
  if (size === 8) view.setBigInt64(0, BigInt(value))
  else view[size === 4 ? 'setUint32' : 'setUint16'](0, value)
  return new Uint8Array(view.buffer)
}
const int = value => big(8, value)
const text = value => { const encoded = utf8.encode(value); return bytes(big(2, encoded.length), encoded) }
const list = (items, encode) => bytes(big(4, items.length), ...items.map(encode))
const optional = (value, encode) => value === undefined || value === null ? Uint8Array.of(0) : bytes(Uint8Array.of(1), encode(value))

function sealDigest(seal) {
  // Under rules 2 a seal also says where it stands as a whole.
  const two = seal.standing !== undefined
  const served = one => bytes(text(one.contract), int(one.energy), two ? int(one.total ?? 0) : bytes(), optional(one.reason, text))
  return digest('seal', two ? 2 : 1, bytes(
    unhex(seal.cluster), text(seal.asset), int(seal.epoch), int(seal.version), int(seal.watermark), unhex(seal.previous), unhex(seal.root),
    text(seal.upstream_from), text(seal.upstream_to), int(seal.residual), int(seal.position), two ? int(seal.standing) : bytes(),
    int(seal.energy_in), int(seal.energy_out), int(seal.co2_in), int(seal.co2_out), list(seal.contracts, served), list(seal.approvals, unhex)))
}

function clearingDigest({ cluster, market, epoch, terms, gate_at, cleared_at, price, volume, surplus, members, root }) {
  const numbers = [terms.k, terms.gate, terms.horizon, terms.max_energy, terms.min_price, terms.max_price, terms.imbalance_buy, terms.imbalance_sell]
  return digest('clearing', 1, bytes(
    unhex(cluster), text(market), int(epoch), text(terms.kind), text(terms.price_rule), ...numbers.map(int),
    int(gate_at), int(cleared_at), optional(price, int), int(volume), int(surplus), int(members), unhex(root)))
}

const headerJson = ({ cluster, count, index, previous, root, state, voters }) => JSON.stringify({ cluster, count, index, previous, root, state, voters })
const headerDigest = async header => hex(await digest('header', 1, utf8.encode(headerJson(header))))

/** The root to which a path leads (RFC 9162, 2.1.3.2); undefined if it has another length. */
async function rootOf(leaf, path, count) {
  let [index, last] = [path.leaf_index, count - 1]
  // Blocks from before rules 6 have no salts.
  const salt = unhex(path.salt ?? '')
  if (index > last || ![0, 16].includes(salt.length)) return undefined
  const node = (left, right) => sha256(bytes(Uint8Array.of(1), left, right))
  let hash = await sha256(bytes(Uint8Array.of(0), leaf, salt))
  for (const sibling of path.hashes.map(unhex)) {
    if (last === 0) return undefined
    if (index % 2 === 1 || index === last) {
      hash = await node(sibling, hash)
      while (index % 2 === 0 && index !== 0) [index, last] = [index >> 1, last >> 1]
    } else hash = await node(hash, sibling)
    ;[index, last] = [index >> 1, last >> 1]
  }
  return last === 0 ? hex(hash) : undefined
}

/** The protected header of a signature by a key: RFC 7638 names the key. */
async function protectedBy(key) {
  const kid = base64url(await sha256(utf8.encode(`{"crv":"Ed25519","kty":"OKP","x":"${base64url(key)}"}`)))
  return base64url(utf8.encode(`{"alg":"EdDSA","kid":"${kid}","typ":"gridseal-block+jws"}`))
}

const quorum = count => Math.floor((count + Math.floor((count - 1) / 3)) / 2) + 1

/** The keys in a JWK set, as `gridseal keys voters` prints it, or in a genesis.json: by node, in hexadecimal. */
export function keys(given) {
  const found = given?.keys ?? given?.nodes
  if (!Array.isArray(found) || !found.length) throw new Error('the file has no node keys; expected keys.json or genesis.json')
  return new Map(found.map(({ node, id, x }) => [node ?? id, hex(unbase64url(x))]))
}

/** Whether this browser can check signatures, on this page. */
export async function able() {
  try {
    await crypto.subtle.importKey('raw', new Uint8Array(32), 'Ed25519', false, ['verify'])
    return true
  } catch {
    return false
  }
}

/** Verifies a proof against the keys that the reader trusts. Returns who signed; throws with the reason if it doesn't hold. */
export async function verify(proof, trusted) {
  const fail = why => { throw new Error(why) }
  const { seal, clearing, header, chain = [], certificate, voters } = proof
  const [what, leaf] = clearing ? ['clearing', await clearingDigest(clearing)] : ['seal', await sealDigest(seal)]
  if (await rootOf(leaf, proof.path, header.count) !== header.root) fail(`the ${what}’s figures differ from the signed ones`)
  if (header.cluster !== (clearing ?? seal).cluster) fail('the signed block belongs to another cluster')
  let signed = header
  for (const next of chain) {
    if (next.cluster !== signed.cluster || next.previous !== await headerDigest(signed) || next.index <= signed.index) {
      fail(`block ${next.index} doesn’t follow the block before it`)
    }
    signed = next
  }
  const payload = base64url(utf8.encode(headerJson(signed)))
  if (certificate.payload !== payload) fail('the signatures cover a different block header')
  const voter = one => bytes(int(one.node), optional(one.key, unhex))
  if (hex(await digest('voters', 1, list(voters, config => list(config, voter)))) !== signed.voters) fail('the voter list differs from the signed one')
  const keyed = config => config.filter(one => one.key)
  const same = config => keyed(config).length === trusted.size && keyed(config).every(one => trusted.get(one.node) === one.key)
  if (!voters.some(same)) fail('the keys don’t exactly match the voters of that block')

  const signers = new Map()
  for (const { protected: head, signature } of certificate.signatures) {
    let signer
    for (const one of voters.flat().filter(one => one.key)) {
      if (await protectedBy(unhex(one.key)) === head) signer = one
    }
    if (!signer) fail('a signature is from a node that is not a voter')
    const key = await crypto.subtle.importKey('raw', unhex(signer.key), 'Ed25519', false, ['verify'])
    if (!await crypto.subtle.verify('Ed25519', key, unbase64url(signature), utf8.encode(`${head}.${payload}`))) fail(`the signature of node ${signer.node} is invalid`)
    if (signers.has(signer.node)) fail(`node ${signer.node} signed twice`)
    signers.set(signer.node, signer.key)
  }
  if (!voters.length) fail('the voter list is empty')
  for (const config of voters) {
    const missing = config.filter(one => !one.key || signers.get(one.node) !== one.key).map(one => one.node)
    const [signatures, needed] = [config.length - missing.length, quorum(config.length)]
    if (signatures < needed) fail(`it has ${lacking({ signatures, needed, missing })}; if the ${what} is new, try again in a moment`)
  }
  return { signers: [...signers.keys()].sort((a, b) => a - b), voters: voters.at(-1).length }
}

/** The claims of a seal's token, if this key (in hexadecimal) has signed it. */
export async function signedClaims(token, signer) {
  const [head, claims, signature] = token.split('.')
  const key = await crypto.subtle.importKey('raw', unhex(signer), 'Ed25519', false, ['verify'])
  const isValid = await crypto.subtle.verify('Ed25519', key, unbase64url(signature), utf8.encode(`${head}.${claims}`))
  return isValid ? JSON.parse(new TextDecoder().decode(unbase64url(claims))) : undefined
}
