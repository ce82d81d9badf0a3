// Offers an asset's bill.

import { ZONE, h, moment, readFile, section } from './base.js'
import { fileName, save } from './download.js'

const FORMATS = { html: 'Bill (HTML)', csv: 'Table (CSV)', json: 'With proof (JSON)' }

/** How each format says that the bill isn't final. Ids are escaped, so none can imitate these. */
const NOT_FINAL = { html: /^<p class="strong">NOT FINAL/m, csv: /^"(?:[^"]|"")*",warning,+"NOT FINAL/m, json: /[{,]"final":false/ }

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
  const say = (text, kind) => {
    // The view may have been redrawn while the node worked.
    const line = document.getElementById('bill-status')
    if (line) Object.assign(line, { textContent: text, className: kind })
  }
  const download = format => async () => {
    say('Preparing the bill …', 'soft')
    try {
      // Not a link: a cluster with private reads needs the reader's token in a header.
      const bill = await readFile('balancing.bill', { assetId, ...period, zone: ZONE, format })
      const name = `bill-${fileName(assetId)}-${Object.values(period).join('-')}.${format}`
      save(bill, name)
      if (NOT_FINAL[format].test(await bill.text())) say(`Downloaded ${name}. This bill is not final: its remarks name the epochs that may change.`, 'bad')
      else say(`Downloaded ${name}.`, 'soft')
    } catch (error) {
      say(error.message, 'bad')
    }
  }
  return section('Bill',
    h('p', {}, `What it bought and sold ${when} (${ZONE}).`),
    h('div', { class: 'steps' }, Object.entries(FORMATS).map(([format, label]) => h('button', { id: `bill-${format}`, onclick: download(format) }, label))),
    h('p', { id: 'bill-status', role: 'status' }))
}
