// The state of the backup, and its restore points. Restores are left to the CLI; they appear among the findings.
import {TIME, bytes, column, count, dot, empty, facts, field, go, head, html, loaded, many, note, on, query,
  same, seconds, table, time, use, word, zone} from './common.js'

const STALE_SHOWN = 8
const POINTS_EVERY_MS = 60000
let round = 0 // pressing Show reads the list again

// The list comes from the bucket, so it is read rarely, unless the backup's state or its newest point changes.
function points(b, q) {
  const request = query({time_ms: q.time && Math.max(1, +new Date(q.time))})
  const answer = use('backup/points?' + request, POINTS_EVERY_MS, undefined, [b.url, b.state, b.newest?.number, round])
  const show = values => go(values, round++)
  return html`<h2>Restore points</h2><form class="row apart bottom" data-submit="${on(show)}">
    ${field(`Around this time, ${zone}`, 'time', q.time, TIME)}<button>Show</button></form>
    ${loaded(answer, data => html`${table('Restore points', [column('Point', '', 'number'), column(`Time, ${zone}`, '', 'time_ms', time),
      ['State', '', p => p.complete ? dot('ok', 'complete') : dot('warning', 'incomplete')], column('Size', 'n', 'bytes', bytes)], data.points)}
      <p class="soft apart">${data.points.length} of ${many(data.total, 'point')}. To preview a restore:
      <code>cairn restore --from ${word(b.url)} --point N --dry-run</code></p>`)}`
}

// It stays after the uploads have recovered, so it needs its time.
const lastError = n => [n.last_error_ms > 0 && `${time(n.last_error_ms)}: `, n.last_error]

function stale({stale, stale_groups: total}) {
  const shown = stale.slice(0, STALE_SHOWN), name = g => g.topic ? `${g.topic}/${g.partition}` : g.group ? 'consumer offsets' : 'cluster metadata'
  return [...new Set(shown.map(name))].join(', ') + (total > shown.length ? ` and ${count(total - shown.length)} more` : '')
}

function details(b, q) {
  if (b.state === 'off') return empty('No backups', 'Choose a bucket to turn them on.', 'cairn config alter bucket.url=URL')
  const point = b.newest_complete, isBad = /failing|unclaimed/.test(b.state), isBehind = !isBad && b.stale_groups > 0
  const down = use('nodes').data?.filter(n => !n.alive).map(n => n.node) ?? []
  const uploads = b.nodes.map(n => down.includes(n.node) ? {node: n.node, last_error: 'The node is down.'} : n)
  return html`${note(isBad && b.last_error, 'bad')}<div class="panel pad apart">${facts([
    ['State', isBehind ? dot('warning', b.state + ', but the newest point is incomplete') : dot(isBad ? 'error' : 'ok', b.state)], ['Bucket', b.url],
    ['Newest complete point', point ? [time(point.time_ms), ', ', seconds(Math.max(0, b.now_ms - point.time_ms) / 1000), ' ago'] : 'None yet'],
    b.stale_groups > 0 && ['Not up to date', stale(b)], ['Transactions paused for it', b.pause_last_ms + ' ms'],
    ['Missing objects', count(b.missing_objects)], ['Unreadable objects', count(b.unreadable_objects)],
    ['Last verified', b.verified_ms ? time(b.verified_ms) : 'Not yet']])}</div>
    <div class="apart">${table('Uploads', [column('Node', '', 'node'), column('Uploaded', 'n', 'bytes_written', bytes),
    column('Waiting', 'n', 'bytes_waiting', bytes), column('Errors', 'n', 'errors', count), ['Last error', 'rest', lastError]], uploads)}</div>
    <div>${(b.newest || isBad) && points(b, q)}</div>`
}

export function backup({q}) {
  const answer = use('backup')
  return html`${head('Backup', answer, () => 'Restore points of the whole cluster.')}${loaded(answer, b => details(b, q))}${same('cairn backup describe')}`
}
