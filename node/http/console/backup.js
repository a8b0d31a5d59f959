// The state of the backup. Restores are left to the CLI; they appear among the findings.
import {bytes, column, count, dot, empty, facts, head, html, loaded, note, same, seconds, table, time, use} from './common.js'

function details(b) {
  if (b.state === 'off') return empty('No backups', 'Choose a bucket to turn them on.', 'cairn config set bucket.url=URL')
  const point = b.newest_complete, isBad = /failing|unclaimed/.test(b.state)
  return html`${note(isBad && b.last_error, 'bad')}<div class="panel pad apart">${facts([
    ['State', dot(isBad ? 'error' : 'ok', b.state)], ['Bucket', b.url],
    ['Newest complete point', point ? [time(point.time_ms), ', ', seconds((b.now_ms - point.time_ms) / 1000), ' ago'] : 'None yet'],
    ['Not up to date', `${b.stale_groups} of ${b.groups} Raft groups`], ['Pause of transactions', b.pause_last_ms + ' ms'],
    ['Missing objects', count(b.missing_objects)], ['Unreadable objects', count(b.unreadable_objects)],
    ['Everything verified', b.verified_ms ? time(b.verified_ms) : 'Not yet']])}</div>
    <div class="apart">${table('Uploads', [column('Node', 'n', 'node'), column('Uploaded', 'n', 'bytes_written', bytes),
    column('Waiting', 'n', 'bytes_waiting', bytes), column('Errors', 'n', 'errors'), column('Last error', 'rest', 'last_error')], b.nodes)}</div>`
}

export function backup() {
  const answer = use('backup')
  return html`${head('Backup', answer, () => 'Restore points of the whole cluster.')}${loaded(answer, details)}${same('cairn backup status')}`
}
