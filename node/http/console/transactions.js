// Transactional ids and their open transactions.
import {action, actions, change, column, get, go, idOf, listPage, remove, seconds, textOf, toggle, use, word} from './common.js'
import {needs} from './rights.js'

// A later transaction of its producer can have the same epoch, but it began after the list was read.
async function isStillOpen(t, listedAt) {
  const since = Date.now() - listedAt, {transactions} = await get('transactions?all=false')
  return transactions.some(now => idOf(now, 'id') === idOf(t, 'id') && now.state === 'Ongoing' && now.open_ms >= since + t.open_ms / 2)
}

const abort = (t, listedAt, id = textOf(t, 'id')) => change({
  title: `Abort the open transaction of "${id}"`,
  verb: 'Abort',
  preview: async () => !await isStillOpen(t, listedAt) ? {obstacle: 'This transaction has ended.'} : {
    identity: id,
    warning: 'Its records and offset commits are discarded, and its producer gets an error.',
    confirm: id,
    command: 'cairn txn abort ' + word(id),
    run: () => remove('transactions/:' + idOf(t, 'id')).then(() => 'Aborted the transaction.'),
  },
})

export function transactions({q}) {
  const answer = use('transactions?all=' + !!q.all), id = t => textOf(t, 'id'), duration = ms => ms != null && seconds(ms / 1000)
  return listPage('transaction', answer, answer.data?.transactions, ['ID', id], toggle('Show completed', q.all, () => go({all: q.all ? null : 1})), [
    ['Transactional ID', '', id, id], column('State', '', 'state'), column('Open for', 'n', 'open_ms', duration),
    column('Timeout', 'n', 'timeout_ms', duration), column('Producer ID', 'n', 'producer_id'),
    ['Partitions', 'rest', t => t.partitions.join(', ')], actions(t => t.state === 'Ongoing' && action('Abort', id(t), needs('write', 'transactional-id', t.id, () => abort(t, answer.at)))),
  ], 'txn list')
}
