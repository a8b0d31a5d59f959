// One topic: its tabs, and the changes to it.
import {actions, bones, button, bytes, bytesOf, change, clusterConfig, column, commas, configValue, count, dot, editActions, empty, erase, field, figure, get, head, hex, html,
  loaded, many, none, note, paged, paging, perSecond, period, post, rate, same, seconds, sentences, sum, table, textOf, time, unknown, upTo, use, useActivity,
  select, useHistory, word, zone} from './common.js'
import {deadLetters, openLetters} from './dead.js'
import {deletedTopics} from './deleted.js'
import {groupList, offsetsAt} from './groups.js'
import {produce} from './produce.js'
import {records} from './records.js'
import {topicAccess} from './roles.js'
import {schedule} from './schedule.js'
import {subject} from './schemas.js'
import {retention, size, tag, total} from './topics.js'
import {needs, useRights} from './rights.js'

const figuresOf = async id => (await get('activity/topics?name=' + id)).topics[0] ?? Promise.reject(new Error('The topic does not exist'))

function unfinished({lag, dead_letters: letters}) {
  const parts = [lag && `lag ${count(lag)}`, letters && many(letters, 'open dead letter')].filter(Boolean)
  return parts.length ? ` (${parts.join(', ')})` : ''
}

async function undeleteDeadline() {
  const ms = await clusterConfig('deleted.topic.retention.ms')
  return ms && ['Undelete', +ms ? `Possible for ${seconds(ms / 1000)}, unless the space is needed earlier` : 'Not possible']
}

async function readers(id) {
  const {groups, total, nodes_silent} = await get('activity/groups?limit=8&reads=' + id)
  return ['Visible consumer groups', [...groups.map(g => textOf(g, 'name') + unfinished(g)),
    total > groups.length && `${total - groups.length} more`, nodes_silent && 'possibly others'].filter(Boolean).join(', ') || 'None']
}

const deleteTopic = ({id, name}) => erase('topic', name, 'topics/' + id, 'topic', async () => {
  const t = await figuresOf(id)
  return {identity: t.id, facts: [['Deleted', t.records == null ? unknown : upTo(t.records)], ['Size', size(t)], ['Bytes in', total(t, 'bytes_per_s', rate)],
    await readers(id), await openLetters(name), await undeleteDeadline()]}
}, '#/topics')

// Records that arrive after the preview stay.
const purge = ({id, name}) => change({
  title: `Empty topic "${name}"`,
  verb: 'Delete records',
  async preview() {
    const [starts, ends] = await Promise.all([offsetsAt(id, -2), offsetsAt(id, -1)])
    return {
      identity: (await figuresOf(id)).id,
      facts: [['Deleted', upTo(sum(ends, n => n) - sum(starts, n => n))], await readers(id), await openLetters(name),
        ['Undelete', 'Not possible']],
      confirm: name,
      command: `cairn topic delete-records ${word(name)} --all`,
      run: () => post(`topics/${id}/records/delete`, {before: ends.map((offset, partition) => ({partition, offset}))}).then(() => `Emptied "${name}".`),
    }
  },
})

const ORDERS = [['', 'Not needed: the records have no keys'], ['keep', 'Keep it'], ['give-up', 'Give it up']]

async function growInOrder({id}, partitions, excluded) {
  const request = {partitions, excluded_groups: excluded}, path = `topics/${id}/held-partitions`
  const {groups, producers, producer_wait_ms: ms} = await post(path, {...request, validate_only: true})
  const names = list => list.map(g => (textOf(g, 'group') || 'hidden') + (g.has_members ? '' : ' (stopped)')).join(', ') || 'None'
  const slow = producers.filter(p => p.stays_connected).map(p => textOf(p, 'client_id') || 'unnamed')
  return {
    identity: JSON.stringify(groups.map(g => [textOf(g, 'group'), g.awaited])),
    facts: [['Awaited groups', names(groups.filter(g => g.awaited))], ['Other groups', names(groups.filter(g => !g.awaited))]],
    warning: 'Keys that move are late for every reader, until the awaited groups have finished the old partitions. Clients are disconnected once.' +
      (slow.length ? ` These producers are not, and may take ${seconds(ms / 1000)} to switch: ${slow.join(', ')}.` : ''),
    flags: ' --keep-order' + excluded.map(group => ' --exclude-group ' + word(group)).join(''),
    run: () => post(path, request),
  }
}

async function growAtOnce({id}, partitions, givesUp) {
  const request = {partitions, give_up_order: givesUp, refuse_keys: true}, path = `topics/${id}/partitions`
  const obstacle = await post(path, {...request, validate_only: true}).then(() => null, error => error.code === 'REFUSED'
    ? sentences([error.message.split('. To go on')[0]]) + ' Choose what happens to the order of keys.' : Promise.reject(error))
  return {
    facts: [await readers(id)],
    obstacle,
    warning: givesUp && 'Most keys will map to a different partition, so their new records may be consumed before older ones by a group with lag. ' +
      'In a compacted topic, their old values also stay in the old partitions.',
    flags: givesUp ? ' --give-up-order' : '',
    run: () => post(path, request),
  }
}

const grow = (at, now) => change({
  title: `Add partitions to "${at.name}"`,
  verb: 'Add',
  values: {partitions: now * 2, order: '', excluded: ''},
  fields: v => [field('New partition count', 'partitions', v.partitions, html`type="number"`), select('Order of keys', 'order', v.order, ORDERS),
    v.order === 'keep' && field('Groups not to wait for', 'excluded', v.excluded, html`placeholder="separated by commas"`)],
  async preview({partitions, order, excluded = ''}) {
    const facts = [['Partitions', `${now} → ${+partitions}`], ['Bytes moved', 'None']]
    if (partitions <= now) return {facts, obstacle: 'The partition count can only be increased.'}
    const plan = order === 'keep' ? await growInOrder(at, +partitions, excluded.split(',').map(group => group.trim()).filter(Boolean))
      : await growAtOnce(at, +partitions, order === 'give-up')
    return {
      ...plan,
      facts: [...facts, ...plan.facts],
      command: `cairn topic alter ${word(at.name)} --partitions ${+partitions}${plan.flags}`,
      run: () => plan.run().then(() => `"${at.name}" has ${partitions} partitions.`),
    }
  },
})

// Counts the records beyond the limits of a loss, which the node has found.
export async function amount(id, {retention_ms, retention_bytes, tiered, by_timestamp}) {
  const exact = limit => Math.min(limit, Number.MAX_SAFE_INTEGER)
  const limits = new URLSearchParams({preview: true, retention_ms: exact(retention_ms), retention_bytes: exact(retention_bytes), tiered, by_timestamp})
  const {preview: {records, unanswered}} = await get(`topics/${id}?limit=1&${limits}`)
  return `Up to ${many(records, 'record')} now${unanswered ? '; possibly more, because some leaders have not answered' : ''}`
}

const configure = ({id, name}, {key, value: old, source}, resets) => change({
  title: `Edit ${key} of "${name}"`,
  verb: 'Save',
  values: {value: source === 'topic' && !resets ? old : ''},
  fields: v => field('Value', 'value', v.value, html`placeholder="default"`),
  async preview(v) {
    const {value} = v, t = await get(`topics/${id}?limit=1`), now = t.effective_configs.find(c => c.key === key)
    if (value === (now.source === 'topic' ? now.value : '')) return {}
    const configs = {[key]: value}, {losses: [loss], warnings} = await post(`topics/${id}/configs`, {configs, validate_only: true})
    return {
      identity: `${t.id} ${now.value} ${loss?.text}`,
      facts: [[key, `${now.value} → ${value || 'default'}`], loss ? ['Effect', `This change ${loss.text}`] : ['Deleted', 'Nothing'],
        ...loss?.deletes ? [['Deleted', await amount(id, loss)], await openLetters(name)] : [], await readers(id)],
      warning: sentences(warnings),
      confirm: loss && name,
      command: `cairn topic alter ${word(name)} --config ${word(`${key}=${value}`)}${loss ? ' --yes' : ''}`,
      run: () => post(`topics/${id}/configs`, {configs, confirmed: !!loss}).then(() => `Changed ${key}.`),
    }
  },
})

const percent = share => `${Math.round(share * 100)}%`

// A key may have any bytes, and only its beginning is known.
function heavyKey(item) {
  const start = bytesOf(item, 'key'), text = item.key != null && !/\p{C}/u.test(item.key) ? `"${item.key}"` : '0x' + [...start].map(hex).join('')
  return `${text}${start.length < item.key_size ? '…' : ''} ${percent(item.share)}`
}

const uploadLag = ({tiered: t}) => t?.upload_overdue_ms ? dot('error', `${bytes(t.upload_lag_bytes)}, overdue`) : bytes(t?.upload_lag_bytes)
const TIERED = [column('Local', 'n', 'bytes', bytes), ['Remote', 'n', p => bytes(p.tiered?.remote_bytes)], ['Upload lag', 'n', uploadLag]]

function held(name, hold) {
  if (!hold) return null
  return html`<div class="apart">${[note(html`The partitions of ${name} from ${hold.first_partition} on are held, with ${upTo(hold.held_records).toLowerCase()}. Waiting for ${textOf(hold, 'waits_for')}.
    ${hold.deleted_records > 0 && `${many(hold.deleted_records, 'held record')} deleted.`}
    To give up the order of moved keys: <code>cairn topic alter ${word(name)} --release</code>`, 'info'),
  hold.groups.length > 0 && table('Awaited groups', [['Group', '', g => textOf(g, 'group') || none('hidden')], column('Records to finish', 'n', 'lag', count)], hold.groups)]}</div>`
}

export const holdOf = name => held(name, use(`topics/${encodeURIComponent(name)}?limit=1`).data?.hold)

function partitions({id, name}) {
  const answer = use(`topics/${id}?${paging()}`), nodes = use('status').data?.nodes
  const replica = (p, id) => {
    const state = nodes?.find(n => n.node === id)?.alive === false ? 'down' : p.in_sync?.length && !p.in_sync.includes(id) && 'lagging'
    return state ? html`<span class="down">${id} (${state})</span>` : id
  }
  return html`<div class="row">${period()}</div>
    <div class="panel tiles apart">${figure('Bytes in', useHistory('topic=' + id), 'written_bytes_per_s', rate)}</div>
    ${loaded(answer, t => paged('Partitions', [
      ['Partition', '', p => html`<a href="#/topics/${id}?partition=${p.partition}">${name}/${p.partition}</a>`, 'partition'],
      ['Leader', '', p => p.leader ? `Node ${p.leader}` : dot('error', 'none'), 'leader'],
      ['Replicas', '', p => commas(p.replicas.map(id => replica(p, id)))],
      column('Start offset', 'n mono', 'log_start'),
      column('End offset', 'n mono', 'high_watermark'),
      ...t.partitions.some(p => p.tiered) ? TIERED : [column('Size', 'n', 'bytes', bytes)],
      column('Stored', 'n', 'stored_bytes', bytes),
      ['Share of bytes in', 'n', p => p.traffic?.bytes_in_per_s ? percent(p.share) : none(p.traffic ? 'idle' : 'unknown'), 'share'],
      ['Heaviest keys', 'mono', p => commas(p.traffic?.keys.map(heavyKey) ?? [])],
      [`Oldest record, ${zone}`, '', p => (p.tiered?.total_bytes ?? p.bytes) === 0 ? none('no records') : time(p.oldest_ms), 'oldest_ms'],
    ], t.partitions.map(p => ({...p, share: p.traffic?.share})), answer.total))}${same('cairn topic describe ' + word(name))}`
}

// Configs that differ from the built-in default come first, then retention and cleanup.
const rank = c => c.source !== 'default' ? 0 : /^(retention|cleanup)/.test(c.key) ? 1 : 2

function settings(at) {
  const answer = use(`topics/${at.id}?limit=1`)
  return html`${loaded(answer, ({effective_configs: configs}) => html`<div class="row apart">${!at.readOnly && [
    button('Add partitions…', needs('alter', 'topic', at.name, () => grow(at, answer.total))), button('Empty topic…', needs('delete', 'topic', at.name, () => purge(at)))]}
    ${button('Delete topic…', needs('delete', 'topic', at.name, () => deleteTopic(at)), 'sp')}</div>${configs.length ? table('Configs', [
      column('Config', 'mono', 'key'),
      ['Value', 'mono', c => configValue(c.key, c.value)],
      ['Source', '', c => c.source === 'default' ? none(c.source) : c.source, 'source'],
      actions(c => editActions(c.key, c.source === 'topic', resets => needs('alter-configs', 'topic', at.name, () => configure(at, c, resets)))),
    ], [...configs].sort((a, b) => rank(a) - rank(b))) : empty('Configs are hidden', 'They require the ACL operation describe-configs.')}`)}
    ${same('cairn topic describe ' + word(at.name))}`
}

const TABS = [['', 'Records', records], ['schedule', 'Schedule', schedule], ['partitions', 'Partitions', partitions],
  ['groups', 'Groups', ({id, name}) => groupList(useActivity('groups', 'reads=' + id), name)],
  ['dead', 'Dead letters', deadLetters],
  ['schema', 'Schema', ({id, name, q}) => subject({id: id + '-value', name: name + '-value', q})], ['access', 'Access', topicAccess],
  ['settings', 'Settings', settings]]

function sentence({topics: [t]}) {
  if (!t) return 'This topic does not exist, or you are not authorized to describe it.'
  const leaders = t.records == null && dot('error', `${count(t.measured)} of ${many(t.partitions, 'partition')} have a reachable leader. `)
  const sums = t.partial ?? t
  return [leaders, sums.records != null && html`${t.partial && 'In these: '}<span title="Transaction markers, and aborted and compacted records, count too">${upTo(sums.records)}</span>
    (${size(sums)})${!t.partial && ' in ' + many(t.partitions, 'partition')}.
    In: ${perSecond(sums.records_per_s)} records/s, ${rate(sums.bytes_per_s)}. Retention: ${retention(t)}.`]
}

const whyReadOnly = ({mirror}) => mirror ? html`The mirror <a href="#/mirrors/${mirror}">${mirror}</a> copies this topic from another cluster.
  Produce to that cluster until the mirror is promoted.` : html`This topic is read-only until <code>cairn restore finish</code> ends its restore.`

export function topic(at) {
  const answer = use('activity/topics?name=' + at.id), t = answer.data?.topics[0], readOnly = t?.read_only
  // The records wait for the rights, so that a user who may not read them is not refused.
  const rights = useRights('topic', at.name), unread = needs('read', 'topic', at.name, null)
  const tabs = TABS.slice(unread ? 1 : 0), tabOf = name => tabs.find(([tab]) => tab === name)
  const [current, , content] = tabOf(at.tab) ?? tabOf('') ?? tabOf('partitions')
  return html`${head([at.name, tag(t)], answer, sentence, t && !readOnly && button('Produce…', needs('write', 'topic', at.name, () => produce(at))))}${note(readOnly && whyReadOnly(t), 'info')}
    ${note(t && unread && 'The records are hidden. ' + unread.denied, 'info')}<div>${t && holdOf(at.name)}</div>
    <nav class="tabs" aria-label="Topic">${tabs.filter(([tab]) => tab !== 'schedule' || t?.is_schedule).map(([tab, title]) =>
    html`<a href="#/topics/${at.id}/${tab}" ${tab === current && html`aria-current="page"`}>${title}</a>`)}</nav>
    ${answer.data?.total === 0 ? [empty('Topic not found', 'To create it:', 'cairn topic create ' + word(at.name)), deletedTopics(name => name === at.name)]
      : current || rights.data || rights.error ? content({...at, readOnly, newest: t && (t.newest_ms ?? 0)}) : [bones, same('cairn consume --topic ' + word(at.name))]}`
}
