// What waits for the signed-in key's confirmation or approval, each with the command that gives it. The page itself can't sign.

import { read } from '../api.js'
import { assetLink, energy, flow, h, moment, plural, quoted, section, span, table } from '../base.js'
import { genesis } from '../node.js'
import { rate } from '../money.js'
import { deliveryOf } from '../ppa.js'
import { marked } from '../wording.js'

export async function readWaiting() {
  const [{ epoch_ms: ms }, lists] = await Promise.all([genesis(), read('access.pending')])
  return { ...lists, ms }
}

const command = text => h('code', {}, `gridseal ${text}`)

function approve(id, ...options) {
  const all = [...options, '--key', 'FILE'].map(quoted).join(' ')
  return command(id.startsWith('-') ? `approve ${all} -- ${quoted(id)}` : `approve ${quoted(id)} ${all}`)
}

function terms(proposal, ms) {
  const { delivery, price, notice, valid_from: first, valid_until: last } = proposal
  return [
    `${delivery === 'firm' ? '' : 'up to '}${energy(proposal.energy)} per epoch (${deliveryOf(proposal)})`,
    rate(price),
    Number.isInteger(first) && `from ${moment(first * ms)}`,
    Number.isInteger(last) ? `until ${moment((last + 1) * ms)}` : 'without an end',
    proposal.load_min > 0 && `no booking below ${energy(proposal.load_min)}`,
    Number.isInteger(proposal.load_max) && `at most ${energy(proposal.load_max)} per epoch`,
    Number.isInteger(proposal.energy_total) && `at most ${energy(proposal.energy_total)} in all`,
    `notice of ${plural(notice, 'epoch')}`,
    proposal.disclosure?.ahead > 0 && `up to ${energy(proposal.disclosure.ahead)} per epoch rank ahead or level`,
    proposal.disclosure?.firmSupply > 0 && `the supply includes ${energy(proposal.disclosure.firmSupply)} per epoch of unmetered firm purchases`,
  ].filter(Boolean).join(', ')
}

function proposalRow(proposal, ms) {
  const { contractId, assetId, partnerId, direction } = proposal
  const sides = direction === 'to' ? flow(assetId, partnerId) : flow(partnerId, assetId)
  // Without --terms, an id that looks like a digest would name a pending action.
  return [contractId, sides, terms(proposal, ms), approve(contractId, '--terms', proposal.terms)]
}

function actionRow({ digest, summary, signers, expires }) {
  return [marked(summary), plural(signers.length, 'signature'), moment(expires), approve(digest)]
}

function sealRow({ assetId, epoch }, ms) {
  return [assetLink(assetId, epoch), span(epoch, ms), command(`call audit.approve ${quoted(`assetId=${assetId}`)} epoch=${epoch} --key FILE`)]
}

function list(title, head, rows) {
  return rows.length > 0 && [h('h3', {}, title), table([...head, 'command'], rows, title)]
}

export function waiting({ proposals, actions, approvals, next, ms }) {
  const isEmpty = proposals.length + actions.length + approvals.length === 0
  return section('Waiting for you',
    h('p', { class: 'soft' }, isEmpty ? 'Nothing waits for your confirmation or approval.' : 'To agree, run the command on the machine that has your key.'),
    list('Proposed contracts', ['contract', 'from → to', 'terms'], proposals.map(proposal => proposalRow(proposal, ms))),
    list('Actions that lack your signature', ['action', 'has', 'expires'], actions.map(actionRow)),
    list('Seals that lack your approval', ['asset', 'epoch'], approvals.map(seal => sealRow(seal, ms))),
    Number.isInteger(next) && h('p', { class: 'soft' }, 'There is more: ', command('pending --key FILE'), ' lists it all.'))
}
