// Up to when deleted data has left the disks and the bucket, and what holds that up.
import {bytes, column, count, dot, empty, facts, head, html, loaded, same, seconds, table, time, use} from './common.js'

const before = ms => ms > 0 ? ['Complete for deletions before ', time(ms)] : 'No round is complete'

function state(e, r) {
  if (r.incomplete) return dot('warning', 'Not all keys were accepted: repeat the command')
  if (!r.unreadable_ms) return 'Still readable'
  if (!r.records && !r.uncounted) return dot('warning', 'No record was erased')
  if (!r.disks_ms) return 'No longer readable'
  return e.has_bucket && r.bucket_ms ? 'Gone from the disks and the bucket' : 'Gone from the disks'
}

const requests = e => html`<h2>Requests</h2>${table('Requests', [['Request', '', r => String(r.request)],
  ['Accepted', '', r => time(r.accepted_ms)], column('Topic', '', 'topic'), ['Keys', 'n', r => count(r.keys)],
  ['Erased records', 'n', r => r.unreadable_ms && !r.uncounted ? count(r.records) : ''], ['State', 'rest', r => state(e, r)]], [...e.requests].reverse())}
  ${e.requests_omitted > 0 && html`<p class="soft apart">And ${count(e.requests_omitted)} older ones.</p>`}`

function details(e) {
  if (!e.deadline_ms && !e.round && !e.requests?.length) {
    return empty('No deadline', 'The bytes of deleted records can stay without a time limit.', 'cairn config alter erase.deadline.ms=30d')
  }
  const isUnderWay = e.round > e.disks_round || (e.has_bucket && e.round > e.bucket_round)
  return html`<div class="panel pad apart">${facts([
    ['Deadline', e.deadline_ms ? [seconds(e.deadline_ms / 1000), e.deadline_is_default ? ', only for purged topics and erased keys' : ''] : 'None'],
    ['Disks', before(e.disks_ms)], e.has_bucket && ['Bucket', before(e.bucket_ms)], ['Hashes of once.by', before(e.once_ms)],
    ...e.held_topics?.length > 0 ? [['Held by', e.held_topics.join(', ')], ['Disks, other topics', before(e.other_disks_ms)],
      e.has_bucket && ['Bucket, other topics', before(e.other_bucket_ms)], ['Hashes, other topics', before(e.other_once_ms)]] : [],
    isUnderWay && ['Round under way since', time(e.round_began_ms)], e.left_bytes > 0 && ['Left to copy', bytes(e.left_bytes)],
    e.due_ms > 0 && ['Due', [time(e.due_ms), ' ', e.late ? dot('warning', 'missed or at risk') : dot('ok', 'on time')]],
    e.keys_pending && ['Keys', 'Some are waiting to be erased']])}</div>
    <div class="apart">${e.holds.length > 0 && html`<h2>Waiting for</h2>${table('Waiting for', [['Node', '', hold => hold.node || ''],
    column('Partition', '', 'name'), column('Reason', 'rest', 'text')], e.holds)}`}
    ${e.holds_omitted > 0 && html`<p class="soft apart">And ${count(e.holds_omitted)} more.</p>`}</div>
    <div class="apart">${e.not_covered?.length > 0 && html`<h2>Not covered by these times</h2>${table('Not covered by these times',
    [column('Mirror', '', 'name'), column('Reason', 'rest', 'text')], e.not_covered)}`}</div>
    <div class="apart">${e.requests?.length > 0 && requests(e)}</div>`
}

export function erasure() {
  const answer = use('erasure')
  return html`${head('Erasure', answer, () => 'When deleted data leaves the disks and the bucket.')}${loaded(answer, details)}${same('cairn erase describe')}`
}
