// Nodes with their disks and leaders; drain and rebalance.
import {action, actions, bar, button, bytes, capped, change, column, count, dot, empty, filter, get, head, html, loaded, many, none, note, paged,
  paging, post, remove, same, seconds, table, unknown, use} from './common.js'
import {needsOnCluster} from './rights.js'

const LOG_WARNS_PERCENT = 80
const MOVES_AT_ONCE = 500
const SMALL_CLUSTER_NODES = 16
const CHANGES_SHOWN = 8

export const isLarge = nodes => nodes.length > SMALL_CLUSTER_NODES
export const nodeLink = id => html`<a href="#/nodes/${id}">${id}</a>`
export const useMoves = () => use(`survey?moving=true&${paging()}`)
export const stateOf = n => !n.alive ? dot('error', 'down') : n.leaving ? dot('warning', 'decommissioning')
  : n.drained ? dot('warning', 'drained') : dot('ok', 'up')

const FAULTS = {disk_hangs: 'disk hangs', link_slow: 'slow link', node_flapping: 'flapping', metadata_behind: 'metadata behind', disk_slow: 'slow disk'}
// A finding names its suspect first, and the worst findings come first.
function faultOf(check, {node}) {
  const f = check.data?.findings.find(f => FAULTS[f.code] && f.text.match(/node (\d+)/i)?.[1] === String(node))
  return f && html`<a href="docs/findings/${f.code}" target="_blank" title="${f.text}">${dot(f.severity, FAULTS[f.code])}</a>`
}

// As in "cairn cluster describe", the share is that of the fullest shard, because it refuses records first.
function usage({log_percent: percent, log_full, log_bytes, log_bytes_max} = {}) {
  if (percent == null) return {text: unknown}
  const text = `${bytes(log_bytes)} of ${bytes(log_bytes_max)}`
  return {share: Math.min(1, percent / 100), warns: percent >= LOG_WARNS_PERCENT, text: log_full ? dot('error', 'full, ' + text) : text}
}
export const diskOf = (status, {node}) => usage(status.data?.nodes.find(n => n.node === node))
const logColumn = of => ['Log', 'n', item => [of(item).text, bar(of(item).share, of(item).warns)], item => of(item).share]

export const capacity = html`<p class="soft apart">A log's capacity is its room for records: <code>log.max.bytes</code> minus
  <code>log.reserve.bytes</code> for each shard, or what the disk has left. For example, 1 GiB minus the default reserve of 512 MiB is 537 MB.</p>`

export const moves = ({data, total}) => html`<div>${total > 0 && html`<h2>Reassignments</h2>${paged('Reassignments', [
  ['Partition', '', p => `${p.topic}/${p.partition}`, 'topic'],
  ['From', '', p => p.origin.join(', ')],
  ['To', '', p => p.replicas.join(', ')],
  ['State', 'rest', p => p.why ? dot('warning', p.why) : p.move],
  ['Remaining', 'n', p => bytes(p.led ? p.left_bytes : null), 'left_bytes'],
  ['Time left', 'n', p => seconds(p.bytes_per_s ? p.left_bytes / p.bytes_per_s : null)],
], data.partitions, total)}`}</div>`

const drain = ({node, drained}) => change({
  title: `${drained ? 'Undrain' : 'Drain'} node ${node}`,
  verb: drained ? 'Undrain' : 'Drain',
  async preview() {
    const path = `nodes/${node}/drain`, d = await get(path)
    return {
      facts: [['Leaders', drained ? 'Preferred leaders return automatically' : `${count(d.leading)} move to other nodes`],
        ['Bytes moved', `None: it keeps its ${many(d.replicas, 'replica')}`],
        ['Clients', 'They find the new leaders automatically'],
        !drained && ['If it then stops', d.stopping + d.single ? `${many(d.stopping + d.single, 'partition')} would go offline` : 'All partitions stay online']],
      warning: !drained && d.stopping + d.single > 0 && `Affected: ${d.names.join(' ')}${d.single_names}${d.stopping && d.excluded ? `. Other nodes cannot take over: ${d.excluded}.` : ''}`,
      command: `cairn node ${drained ? 'undrain' : 'drain'} ${node}`,
      run: () => (drained ? remove : post)(path).then(() => `${drained ? 'Undrained' : 'Draining'} node ${node}.`),
    }
  },
})

export const drainButton = n => action(n.drained ? 'Undrain' : 'Drain', 'node ' + n.node, needsOnCluster('alter', () => drain(n)))

// A partition that has changed since the plan was shown stays where it is.
async function begin(moves) {
  const goals = moves.map(m => ({topic: m.topic, partition: m.partition, nodes: m.to, if_group: m.id, if_revision: m.revision}))
  const refused = []
  while (goals.length) refused.push(...(await post('moves', {goals: goals.splice(0, MOVES_AT_ONCE)})).results.filter(r => r.error))
  if (refused.length) throw new Error(`${count(refused.length)} of ${many(moves.length, 'move')} did not start: ${refused[0].text}`)
  return `Started ${many(moves.length, 'move')}.`
}

// Of a large cluster, only the nodes that change most.
function changes(nodes) {
  const by = ({before: a, after: b}) => Math.abs(a.replicas - b.replicas) + Math.abs(a.leaders - b.leaders), changed = nodes.filter(by)
  const shown = isLarge(nodes) ? changed.sort((a, b) => by(b) - by(a)).slice(0, CHANGES_SHOWN) : nodes
  return [...shown.map(({node, before: a, after: b, fill_percent: fill}) => [`Node ${node}`,
    `${a.replicas} → ${b.replicas} replicas, ${a.leaders} → ${b.leaders} leaders, ${bytes(a.bytes)} → ${bytes(b.bytes)}` +
    (fill ? `, ${fill.before} → ${fill.after} % full (at most ${fill.peak} %)` : '')]),
  changed.length > shown.length && ['Other nodes', `${changed.length - shown.length} change less`]]
}

const rebalance = () => change({
  title: 'Rebalance replicas across nodes',
  verb: 'Start',
  async preview() {
    const plan = await get('rebalance'), topics = [...new Set(plan.moves.map(m => m.topic))]
    const leftOut = plan.left_out > 0 && `Skipped (moving or under-replicated): ${many(plan.left_out, 'partition')}.`
    return {
      facts: [['Moves', count(plan.moves.length)], ['Bytes moved', `${bytes(plan.bytes)}, in about ${seconds(plan.seconds)}`],
        topics.length && ['Topics', topics.slice(0, 8).join(', ') + (topics.length > 8 ? ` and ${topics.length - 8} more` : '')],
        plan.moves.length && ['Reasons', [...new Set(plan.moves.map(m => m.reason))].join(', ')],
        ...changes(plan.nodes),
        plan.unmet.length && ['Goals not met', plan.unmet.slice(0, CHANGES_SHOWN).map(u => u.text).join(' ')],
        plan.unfinished && ['Afterwards', 'Rebalance again: further moves need the space that these free.']],
      obstacle: !plan.moves.length && `No move would improve the balance. ${leftOut || ''}`,
      warning: [...plan.warnings, leftOut].filter(Boolean).join(' '),
      command: 'cairn rebalance apply',
      run: () => begin(plan.moves),
    }
  },
})

// A filter is a rack, a node or a state. If it is none of these, it is a part of an address.
function matching(all, text) {
  const state = n => n.alive ? [n.drained && 'drained', n.leaving && 'decommissioning', 'up'] : ['down']
  const exact = all.filter(n => [n.rack, String(n.node), ...state(n)].includes(text))
  return !text ? all : exact.length ? exact : all.filter(n => n.address.includes(text))
}

// The directories of the nodes that have several (log.dirs).
export function logDirs(nodes) {
  const dirs = nodes.filter(n => n?.log_dirs.length > 1).flatMap(({node, log_dirs}) => log_dirs.map(d => ({...d, node})))
  return html`<div>${dirs.length > 0 && html`<h2>Disks</h2>${capped('Disks', [
    ['Node', '', d => d.node, 'node'],
    ['Directory', 'mono rest', d => d.path, 'path'],
    logColumn(usage),
  ], dirs)}`}</div>`
}

export function nodes({q}) {
  const list = use('nodes'), survey = useMoves(), answer = use('status'), status = answer.data, check = use('check')
  const own = ({node}) => status?.nodes.find(n => n.node === node && n.node_version)
  const sentence = all => `${all.filter(n => n.alive).length} of ${many(all.length, 'node')} up.` +
    (survey.data ? ` ${many(survey.total, 'reassignment')} in progress.` : '') + (status ? ` Cluster version ${status.cluster_version}.` : '')
  return html`${head('Nodes', list, sentence, button('Rebalance…', needsOnCluster('alter', rebalance)))}
    ${note(survey.data?.stale && 'No metadata quorum. This list may be stale, and changes will fail.', 'bad')}
    <div>${(q.find || isLarge(list.data ?? [])) && filter('Rack, node, state or address')}</div>
    <div class="apart">${loaded(list, all => q.find && !matching(all, q.find).length ? empty('No matching nodes') : table('Nodes', [
      ['Node', '', n => nodeLink(n.node), 'node'],
      ['State', '', n => faultOf(check, n) || stateOf(n), 'alive'],
      ['Kafka address', 'mono', n => own(n)?.kafka_addresses.join(', ') || unknown],
      ['Native address', 'mono', n => n.address],
      ['Rack', '', n => n.rack || none('none'), 'rack'],
      column('Leaders', 'n', 'leaders', count),
      column('Replicas', 'n', 'replicas', count),
      logColumn(n => diskOf(answer, n)),
      ['Release', '', n => own(n)?.node_version ?? unknown],
      actions(drainButton),
    ], matching(all, q.find)))}</div><p class="soft apart">Leaders and replicas include the internal partitions, which store consumer offsets and transactions.</p>
    ${capacity}${logDirs(matching(list.data ?? [], q.find).map(own))}${moves(survey)}${same('cairn node list')}`
}
