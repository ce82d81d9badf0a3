// Offers an asset's bill for a month.

import { ZONE, h, readFile, section } from './base.js'
import { fileName, save } from './download.js'

const FORMATS = { html: 'Bill (HTML)', csv: 'Table (CSV)', json: 'With proof (JSON)' }

/** How each format says that the bill isn't final. Ids are escaped, so none can imitate these. */
const NOT_FINAL = { html: /^<p class="strong">NOT FINAL/m, csv: /^"(?:[^"]|"")*",warning,+"NOT FINAL/m, json: /[{,]"final":false/ }

/** The bill of the month in which a time, in milliseconds, lies in the page's time zone. */
export function billOffer(assetId, time) {
  const date = new Date(time)
  const month = `${date.getFullYear()}-${String(date.getMonth() + 1).padStart(2, '0')}`
  const say = (text, kind) => {
    // The view may have been redrawn while the node worked.
    const line = document.getElementById('bill-status')
    if (line) Object.assign(line, { textContent: text, className: kind })
  }
  const download = format => async () => {
    say('Preparing the bill …', 'soft')
    try {
      // Not a link: a cluster with private reads needs the reader's token in a header.
      const bill = await readFile('balancing.bill', { assetId, month, zone: ZONE, format })
      const name = `bill-${fileName(assetId)}-${month}.${format}`
      save(bill, name)
      if (NOT_FINAL[format].test(await bill.text())) say(`Downloaded ${name}. This bill is not final: its remarks name the epochs that may change.`, 'bad')
      else say(`Downloaded ${name}.`, 'soft')
    } catch (error) {
      say(error.message, 'bad')
    }
  }
  return section('Bill',
    h('p', {}, `What it bought and sold in ${date.toLocaleString(undefined, { month: 'long', year: 'numeric' })} (${ZONE}).`),
    h('div', { class: 'steps' }, Object.entries(FORMATS).map(([format, label]) => h('button', { id: `bill-${format}`, onclick: download(format) }, label))),
    h('p', { id: 'bill-status', role: 'status' }))
}
