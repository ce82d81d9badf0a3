// Offers an asset's bill.

import { readFile } from './api.js'
import { ZONE, h, moment, quoted, section } from './base.js'
import { fileName, save } from './download.js'
import { showError } from './node.js'
import { marked } from './wording.js'

/** Each download's label, its `format` in the API, and how it says that the bill isn't final or confirmed. Ids are escaped, so none can imitate that. */
const DOWNLOADS = {
  'invoice.html': {
    label: 'Invoice (HTML)', format: 'invoice_with_proof',
    notFinal: /^<meta name="status" content="not final">/m, unconfirmed: /^<meta name="status" content="not confirmed">/m,
  },
  csv: { label: 'Table (CSV)', format: 'csv', notFinal: /^"(?:[^"]|"")*",warning,+"NOT FINAL/m, unconfirmed: /^"(?:[^"]|"")*",warning,+"(?:no quorum|the signers)/m },
  json: { label: 'Data (JSON)', format: 'json', notFinal: /[{,]"final":false/, unconfirmed: /[{,]"(?:confirmed":false|unlinkedBlock":)/ },
}

/** The last attempt: its asset and month as `key`, its status message, its `findings`, the `ways` past its causes, and the proof of an invoice. It outlasts redraws. */
let last = {}

function warning({ notFinal, unconfirmed }, text) {
  if (notFinal.test(text)) return ' This bill is not final: its remarks name the epochs that may change.'
  return unconfirmed.test(text) ? ' Too few nodes have confirmed this bill, so it won’t verify. The invoice says what to do.' : ''
}

/** What a download says of itself if the user has chosen a way past its causes. */
function reservation({ draft, accept }) {
  if (draft) return ' It is a draft, and not for payment.'
  return accept ? ' It names the causes that you have accepted.' : ''
}

/** `choice` is empty, or has `draft`, or the names to `accept`. */
async function download(assetId, period, ending, choice, onProgress) {
  const kind = DOWNLOADS[ending]
  const stem = `${choice.draft ? 'draft' : 'bill'}-${fileName(assetId)}-${Object.values(period).join('-')}`
  const parameters = { assetId, ...period, zone: ZONE, format: kind.format, ...choice }
  // Not a link: a cluster with private reads needs the reader's token in a header.
  const response = await readFile('balancing.bill', parameters, onProgress)
  const { invoice, proof } = ending === 'invoice.html' ? JSON.parse(await response.text()) : {}
  const file = invoice ? new Blob([invoice], { type: 'text/html' }) : response
  save(file, `${stem}.${ending}`)
  const warned = reservation(choice) + warning(kind, await file.text())
  // Browsers block a second file from the same click, so the proof gets a button.
  const saveProof = () => save(new Blob([proof], { type: 'application/json' }), `${stem}.proof.json`)
  return { text: `Downloaded ${stem}.${ending}.${warned}`, style: warned ? 'bad' : 'soft', ...proof && { saveProof } }
}

/** What explains the amount of a bill that has no causes, warnings first. */
async function diagnose(assetId, period, onProgress) {
  try {
    const response = await readFile('balancing.diagnosis', { assetId, ...period, zone: ZONE }, onProgress)
    const found = JSON.parse(await response.text()).flatMap(diagnosis => diagnosis.causes)
    found.sort((one, other) => other.warning - one.warning)
    return found.map(({ warning, message }) => ({ isBad: warning, text: `${warning ? 'Warning' : 'Note'}: ${message}` }))
  } catch (error) {
    return [{ text: `The notes on the PPAs couldn’t be read. ${error.message}` }]
  }
}

/** A cause of a refused bill, with its remedies. */
function causeFinding({ name, message, remedies }) {
  const remedy = ({ advice, commands }) => [
    ' ', marked(advice), commands.length ? ':' : '.',
    commands.map(words => [' ', h('code', {}, ['gridseal', ...words].map(quoted).join(' '))]),
  ]
  return { isBad: true, text: `${name}: ${message}.`, remedies: () => remedies.map(remedy) }
}

function findingItems(findings = []) {
  return findings.map(({ isBad, text, remedies }) => h('li', { class: isBad ? 'bad' : 'soft' }, marked(text), remedies?.()))
}

function wayButtons(ways = []) {
  return ways.map(({ label, take }) => h('button', { onclick: take }, label))
}

/** The most epochs that a bill covers. */
const MOST_EPOCHS = 36_000

/** The epoch's month in the page's time zone. If that has too many epochs, its day up to that epoch, as far as a bill covers it. */
function periodOf(epoch, ms) {
  const date = new Date(epoch * ms)
  if (32 * 86_400_000 / ms > MOST_EPOCHS) {
    const from = Math.max(Math.floor(date.setHours(0, 0, 0, 0) / ms), epoch + 1 - MOST_EPOCHS, 0)
    return { period: { from, to: epoch }, text: `from ${moment(from * ms, ms)} to the end of this epoch` }
  }
  const month = `${date.getFullYear()}-${String(date.getMonth() + 1).padStart(2, '0')}`
  return { period: { month }, text: `in ${date.toLocaleString(undefined, { month: 'long', year: 'numeric' })}` }
}

/** The bill that includes an epoch. */
export function billOffer(assetId, epoch, ms) {
  const { period, text: when } = periodOf(epoch, ms)
  const key = JSON.stringify([assetId, period.month])
  const state = () => last.key === key ? last : { key }
  const report = change => {
    last = { ...state(), ...change }
    // The view may have been redrawn while the node worked.
    const line = document.getElementById('bill-status')
    if (line?.dataset.bill !== key) return
    Object.assign(line, { textContent: last.text, className: last.style })
    document.getElementById('bill-proof').hidden = !last.saveProof
    document.getElementById('bill-diagnosis').replaceChildren(...findingItems(last.findings))
    document.getElementById('bill-ways').replaceChildren(...wayButtons(last.ways))
  }
  const preparing = seconds => report({ text: `Preparing the bill (${seconds} s so far) …` })
  const checking = seconds => report({ findings: [{ text: `The PPAs are still being checked (${seconds} s so far) …` }] })
  const refuse = (ending, choice, causes) => {
    const accept = [...new Set([...choice.accept ?? [], ...causes.map(cause => cause.name)])]
    report({
      text: 'The bill wasn’t made, because its amount may be wrong.', style: 'bad', findings: causes.map(causeFinding),
      ways: [
        { label: 'Download a draft', take: () => make(ending, { draft: true }) },
        { label: 'Accept these causes', take: () => make(ending, { accept }) },
      ],
    })
  }
  const make = async (ending, choice) => {
    // After a choice, the causes stay in view.
    const hasChosen = Boolean(choice.draft || choice.accept)
    report({ text: 'Preparing the bill …', style: 'soft', ways: [], ...!hasChosen && { findings: [] } })
    try {
      report(await download(assetId, period, ending, choice, preparing))
      if (!hasChosen) report({ findings: await diagnose(assetId, period, checking) })
    } catch (error) {
      if (error.code === 'has_causes') refuse(ending, choice, error.causes)
      else showError(error, (text, style) => report({ text, style }))
    }
  }
  const button = ([ending, { label }]) => h('button', { id: `bill-${ending}`, onclick: () => make(ending, {}) }, label)
  const { text, style, saveProof, findings, ways } = state()
  return section('Bill',
    h('p', {}, `What it bought and sold ${when} (${ZONE}). Send the invoice together with its proof.`),
    h('div', { class: 'steps' }, Object.entries(DOWNLOADS).map(button),
      h('button', { id: 'bill-proof', class: 'main', hidden: !saveProof, onclick: () => state().saveProof() }, 'Proof of this invoice')),
    h('p', { id: 'bill-status', role: 'status', class: style, 'data-bill': key }, text),
    h('ul', { id: 'bill-diagnosis', 'aria-live': 'polite' }, findingItems(findings)),
    h('div', { id: 'bill-ways', class: 'steps' }, wayButtons(ways)))
}
