// Nodes with their disks and leaders; drain and rebalance.
import {action, actions, bar, button, bytes, capped, change, column, count, dot, empty, filter, get, head, html, loaded, many, none, note,
  post, remove, same, sought, table, unknown, use} from './common.js'
import {reassignments, rebalance, useMoves} from './rebalance.js'
import {needsOnCluster} from './rights.js'
import {headroom, whatIf} from './what_if.js'

const LOG_WARNS_PERCENT = 80
const SMALL_CLUSTER_NODES = 16

export const isLarge = nodes => nodes.length > SMALL_CLUSTER_NODES
export const nodeLink = id => html`<a href="#/nodes/${id}">${id}</a>`
export const stateOf = n => !n.alive ? dot('error', 'down') : n.leaving ? dot('warning', 'decommissioning')
  : n.drained ? dot('warning', 'drained') : dot('ok', 'up')

const FAULTS = {disk_hangs: 'disk hangs', link_slow: 'slow link', node_flapping: 'flapping', metadata_behind: 'metadata behind', disk_slow: 'slow disk'}
// A finding names its suspect first, and the worst findings come first.
function faultOf(check, {node}) {
  const f = check.data?.findings.find(f => FAULTS[f.code] && f.text.match(/node (\d+)/i)?.[1] === String(node))
  return f && html`<a href="docs/findings/${f.code}" target="_blank" title="${f.text}">${dot(f.severity, FAULTS[f.code])}</a>`
}

// As in "cairn cluster describe", the share is that of the fullest shard, because it refuses records first.
function usage({log_percent: percent, log_full, log_bytes, log_dead_bytes, log_bytes_max} = {}) {
  if (percent == null) return {text: unknown}
  const text = `${bytes(log_bytes - log_dead_bytes)} of ${bytes(log_bytes_max)}`
  return {share: Math.min(1, percent / 100), warns: percent >= LOG_WARNS_PERCENT, text: log_full ? dot('error', 'full, ' + text) : text}
}
export const diskOf = (status, {node}) => usage(status.data?.nodes.find(n => n.node === node))
const logColumn = of => ['Log', 'n', item => [of(item).text, bar(of(item).share, of(item).warns)], item => of(item).share]

export const capacity = html`<p class="soft apart">A log's capacity is its room for records: <code>log.max.bytes</code> minus
  <code>log.reserve.bytes</code> for each shard, or what the disk has left. For example, 1 GiB minus the default reserve of 512 MiB is 537 MB.</p>`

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

// A filter is a rack, a node or a state. If it is none of these, it is a part of an address.
function matching(all) {
  const text = sought()
  const state = n => n.alive ? [n.drained && 'drained', n.leaving && 'decommissioning', 'up'] : ['down']
  const exact = all.filter(n => [n.rack?.toLowerCase(), String(n.node), ...state(n)].includes(text))
  return !text ? all : exact.length ? exact : all.filter(n => n.address.toLowerCase().includes(text))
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
  return html`${head('Nodes', list, sentence, [list.data && button('What if…', () => whatIf(list.data)), button('Rebalance…', needsOnCluster('alter', rebalance))])}
    ${note(survey.data?.stale && 'No metadata quorum. This list may be stale, and changes will fail.', 'bad')}${headroom(check)}
    <div>${(q.find || isLarge(list.data ?? [])) && filter('Rack, node, state or address')}</div>
    <div class="apart">${loaded(list, all => q.find && !matching(all).length ? empty('No matching nodes') : table('Nodes', [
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
    ], matching(all)))}</div><p class="soft apart">Leaders and replicas include the internal partitions, which store consumer offsets and transactions.</p>
    ${capacity}${logDirs(matching(list.data ?? []).map(own))}${reassignments(survey)}${same('cairn node list')}`
}
