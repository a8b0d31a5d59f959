// The cluster's findings, throughput and replica placement.
import {bar, count, dot, figure, head, html, idOf, loaded, many, none, note, perSecond, period, query, rate, same, seconds, textOf, unknown, use,
  useHistory} from './common.js'
import {countLettersOnce, findingList} from './findings.js'
import {groupLink} from './groups.js'
import {capacity, diskOf, isLarge, stateOf} from './nodes.js'
import {reassignments, useMoves} from './rebalance.js'

const CELLS_MAX = 96
const latency = ms => ms == null ? unknown : ms === 0 ? 'no writes' : `${+ms.toPrecision(2)} ms`

// The node orders the problems and gives them their titles, as it does for the CLI.
function headline(status, check) {
  if (status.error) return 'Cluster status unknown'
  if (!status.data || !check.data || check.error) return 'Overview'
  const [worst] = check.data.problems
  if (!check.data.healthy) return dot(worst.severity, textOf(worst, 'title'))
  return status.data.partitions ? dot('ok', 'The cluster is healthy') : 'The cluster is ready for its first topic'
}

// Users without the right to describe the cluster get only its nodes.
function summary({nodes, node, shards, topics, partitions, partitions_without_leader: offline}) {
  const online = offline ? ` ${count(offline)} of them offline.` : partitions ? ' All partitions are online.' : ''
  return `${nodes.filter(n => n.alive).length} of ${many(nodes.length, 'node')} up, as seen from node ${node}.` +
    (shards.length ? ` ${many(topics, 'topic')} with ${many(partitions, 'partition')}.${online}` : '')
}

function problems({problems, findings}, nodes) {
  const all = countLettersOnce(findings), list = indexes => findingList(indexes.map(i => all[i]), isLarge(nodes))
  const problem = ({causes, consequences}) => html`<div class="problem">${list(causes)}${consequences.length > 0 &&
    html`<div class="consequences"><p class="soft">Likely consequences</p>${list(consequences)}</div>`}</div>`
  return html`<div class="panel">${problems.length ? problems.map(problem) : html`<p class="todo">${dot('ok', 'No problems found.')}</p>`}</div>`
}

function furthest({data}) {
  const first = data?.groups[0], isPartial = data?.nodes_silent > 0 || first?.partial_lag > 0
  const lag = first?.lag_seconds ?? (first?.partial_lag > 0 ? first.partial_lag_seconds : null)
  if (!first) return {value: data && !isPartial ? none('no groups') : unknown}
  return lag == null ? {value: unknown} : {isPartial, number: lag, value: html`${seconds(lag)} <small>${lag > 0 && groupLink(first)}</small>`}
}

// A debugging consumer that is days behind must not hide the groups that matter. The chart is that of the group shown.
function highestLag(past) {
  const watched = use('activity/groups?watched=true&limit=1'), first = watched.data?.groups[0]
  return first?.objective_seconds > 0
    ? figure('Highest lag of watched groups', useHistory('group=' + idOf(first)), 'lag_seconds', seconds, furthest(watched))
    : figure('Highest consumer lag', past, 'lag_seconds', seconds, watched.data || watched.error ? furthest(use('activity/groups?limit=1')) : {value: unknown})
}

function node(n, status, survey, each) {
  const disk = diskOf(status, n)
  const coming = survey.data?.partitions.filter(p => p.replicas.includes(n.node) && !p.origin.includes(n.node)).length ?? 0
  const kind = at => !n.alive ? 'missing' : at + each > n.replicas - coming && coming ? 'moves' : at < n.leaders && 'leads'
  return html`<div class="node"><p class="row"><b><a href="#/nodes/${n.node}">Node ${n.node}</a></b><span>${stateOf(n)}</span>
    <span class="sp soft">${many(n.replicas, 'replica')}, ${many(n.leaders, 'leader')}</span></p>
    <div class="cells">${Array.from({length: Math.ceil(n.replicas / each)}, (_, i) => html`<i class="cell ${kind(i * each)}"></i>`)}</div>
    ${bar(disk.share, disk.warns)}<p class="soft">Log: ${disk.text}</p></div>`
}

// In a large cluster, a tile is a rack and a square is a node.
function rack(name, nodes, status) {
  const total = key => nodes.reduce((sum, n) => sum + n[key], 0), up = total('alive')
  const [fullest] = nodes.map(n => ({...diskOf(status, n), node: n.node})).filter(d => d.share >= 0).sort((a, b) => b.share - a.share)
  const kind = n => !n.alive ? 'missing' : n.drained || n.leaving ? 'moves' : 'leads'
  return html`<div><p class="row"><b><a href="#/nodes?${query({find: name})}">${name ? 'Rack ' + name : 'No rack'}</a></b>
    <span class="sp">${dot(up < nodes.length ? 'error' : 'ok', `${up} of ${many(nodes.length, 'node')} up`)}</span></p>
    <p class="soft">${many(total('replicas'), 'replica')}, ${many(total('leaders'), 'leader')}</p>
    <div class="cells">${nodes.map(n => html`<i class="cell ${kind(n)}" title="Node ${n.node}"></i>`)}</div>
    ${bar(fullest?.share, fullest?.warns)}<p class="soft">Fullest log: ${fullest ? [fullest.text, ', on node ', fullest.node] : unknown}</p></div>`
}

const rackMap = (nodes, status) => html`<div class="panel tiles">${[...new Set(nodes.map(n => n.rack))].sort().map(
  name => rack(name, nodes.filter(n => n.rack === name), status))}</div>
  <p class="row soft apart"><i class="cell leads"></i>up <i class="cell moves"></i>drained or decommissioning
  <i class="cell missing"></i>down <span class="sp">1 node per square</span></p>`

function map(nodes, status, survey) {
  const each = Math.ceil(Math.max(1, ...nodes.map(n => n.replicas)) / CELLS_MAX)
  const racks = [...new Set(nodes.map(n => n.rack))].filter(Boolean).sort()
  return html`<div class="panel tiles">${racks.map(rack =>
    html`<div><p class="soft">Rack ${rack}</p>${nodes.filter(n => n.rack === rack).map(n => node(n, status, survey, each))}</div>`)}
    ${nodes.filter(n => !n.rack).map(n => html`<div>${node(n, status, survey, each)}</div>`)}</div>
    <p class="row soft apart"><i class="cell leads"></i>leader <i class="cell"></i>follower <i class="cell moves"></i>being added
    <i class="cell missing"></i>offline <span class="sp">${many(each, 'replica')} per square, including internal partitions</span></p>`
}

export const traffic = past => [figure('Records in per second', past, 'written_records_per_s', perSecond),
  figure('Bytes in', past, 'written_bytes_per_s', rate), figure('Bytes out', past, 'read_bytes_per_s', rate),
  figure('Produce latency, p99', past, 'produce_p99_ms', latency)]

export function overview() {
  const status = use('status'), check = use('check'), past = useHistory(''), all = status.data?.nodes ?? []
  const survey = check.data?.findings.some(f => /^mov(ing|e_)/.test(f.code)) ? useMoves() : {}, up = all.filter(n => n.alive).length
  return html`${head(headline(status, check), status, summary, period())}
    <div class="panel tiles figures apart">${traffic(past)}
      ${highestLag(past)}</div>
    ${note(up < all.length && `Figures marked as partial come from the ${many(up, 'node')} that ${up === 1 ? 'is' : 'are'} up.`)}
    <h2>Needs attention</h2>${loaded(check, data => problems(data, all))}
    <h2>Replica placement</h2>${loaded(use('nodes'), nodes => (isLarge(nodes) ? rackMap : map)(nodes, status, survey))}
    <details><summary>Why a log holds less than log.max.bytes</summary>${capacity}</details>
    <div>${survey.total > 0 && reassignments(survey)}</div>${same('cairn cluster check')}`
}
