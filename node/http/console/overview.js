// The cluster's findings, throughput and replica placement.
import {bar, dot, figure, head, html, loaded, many, none, perSecond, period, query, rate, same, seconds, textOf, unknown, use, useHistory}
  from './common.js'
import {groupLink} from './groups.js'
import {diskOf, isLarge, moves, stateOf, useSurvey} from './nodes.js'

const CELLS_MAX = 96
const SAME_KIND_SHOWN = 3
const latency = ms => ms === 0 ? 'no writes' : `${+ms.toPrecision(2)} ms`

function verdict(status, survey) {
  if (status.error) return 'Cluster status unknown'
  if (!status.data) return 'Overview'
  const {metadata_leader: leader, partitions_without_leader: stopped, partitions} = status.data
  if (survey.data?.stale || (!leader && status.data.metadata_voters.length)) return 'No metadata quorum'
  if (stopped) return `${many(stopped, 'partition')} offline`
  if (!survey.data || survey.error) return 'Overview'
  if (survey.data.findings[0]?.severity === 'error') return 'The cluster needs attention'
  return partitions ? 'All partitions are online' : 'The cluster is ready for its first topic'
}

// Users without the right to describe the cluster get only its nodes.
const summary = s => `${s.nodes.filter(n => n.alive).length} of ${many(s.nodes.length, 'node')} up, as seen from node ${s.node}.` +
  (s.shards.length ? ` ${many(s.topics, 'topic')} with ${many(s.partitions, 'partition')}.` : '')

// A command ends at punctuation, or at a word that continues the sentence.
const COMMAND = /((?<![^ (])(?:cairn|kafka-)[a-z-]*(?: (?!(?:and|or|on|in|for|if|then|with) )[^\s()]*[^\s(),;.])+)/
const withCommands = text => text.split(COMMAND).map((part, i) => i % 2 ? html`<code>${part}</code>` : part)

// The summary does not count the coordinators' partitions.
const affected = ({partitions: all, internal_partitions: internal}) =>
  [all > internal && many(all - internal, 'partition'), internal && many(internal, 'internal partition')].filter(Boolean).join(' and ')

const finding = f => html`<div class="todo">${dot(f.severity === 'note' ? '' : f.severity)}<div>
  <p><span class="unseen">${f.severity}: </span>${textOf(f, 'text')}.
    ${f.partitions > 0 && none(`${affected(f)}, such as ${f.examples.split(' ').join(', ')}.`)}</p>
  <p class="soft">Fix: ${withCommands(textOf(f, 'fix'))} ·
    <a href="docs/findings/${encodeURIComponent(f.code)}" target="_blank">Details</a></p></div></div>`

// Many nodes may have the same problem, so only the first findings of a kind are open.
function folded(all) {
  const kinds = new Map()
  for (const f of all) kinds.set(f.severity + f.code, [...kinds.get(f.severity + f.code) ?? [], f])
  return [...kinds.values()].map(list => [list.slice(0, SAME_KIND_SHOWN).map(finding), list.length > SAME_KIND_SHOWN &&
    html`<details class="more"><summary>${list.length - SAME_KIND_SHOWN} more of this kind</summary>${list.slice(SAME_KIND_SHOWN).map(finding)}</details>`])
}

const findings = ({findings, nodes}) => html`<div class="panel">${
  findings.length ? isLarge(nodes) ? folded(findings) : findings.map(finding) : html`<p class="todo">${dot('ok', 'No problems found.')}</p>`}</div>`

function furthest({data}) {
  const first = data?.groups[0]
  if (!data || data.nodes_silent) return null
  if (!first) return none('no groups')
  return first.lag_seconds == null ? unknown : html`${seconds(first.lag_seconds)} <small>${first.lag > 0 && groupLink(first)}</small>`
}

function node(n, survey, each) {
  const disk = diskOf(survey, n)
  const coming = survey.data?.partitions.filter(p => p.replicas.includes(n.node) && !p.origin.includes(n.node)).length ?? 0
  const kind = at => !n.alive ? 'missing' : at + each > n.replicas - coming && coming ? 'moves' : at < n.leaders && 'leads'
  return html`<div class="node"><p class="row"><b>Node ${n.node}</b><span>${stateOf(n)}</span>
    <span class="sp soft">${many(n.replicas, 'replica')}, ${many(n.leaders, 'leader')}</span></p>
    <div class="cells">${Array.from({length: Math.ceil(n.replicas / each)}, (_, i) => html`<i class="cell ${kind(i * each)}"></i>`)}</div>
    ${bar(disk.share, disk.warns)}<p class="soft">Disk: ${disk.text}</p></div>`
}

// In a large cluster, a tile is a rack and a square is a node.
function rack(name, nodes, survey) {
  const total = key => nodes.reduce((sum, n) => sum + n[key], 0), up = total('alive')
  const [fullest] = nodes.map(n => ({...diskOf(survey, n), node: n.node})).filter(d => d.share >= 0).sort((a, b) => b.share - a.share)
  const kind = n => !n.alive ? 'missing' : n.drained || n.leaving ? 'moves' : 'leads'
  return html`<div><p class="row"><b><a href="#/nodes?${query({find: name})}">${name ? 'Rack ' + name : 'No rack'}</a></b>
    <span class="sp">${dot(up < nodes.length ? 'error' : 'ok', `${up} of ${many(nodes.length, 'node')} up`)}</span></p>
    <p class="soft">${many(total('replicas'), 'replica')}, ${many(total('leaders'), 'leader')}</p>
    <div class="cells">${nodes.map(n => html`<i class="cell ${kind(n)}" title="Node ${n.node}"></i>`)}</div>
    ${bar(fullest?.share, fullest?.warns)}<p class="soft">Fullest disk: ${fullest ? `${fullest.text}, on node ${fullest.node}` : unknown}</p></div>`
}

const rackMap = (nodes, survey) => html`<div class="panel tiles">${[...new Set(nodes.map(n => n.rack))].sort().map(
  name => rack(name, nodes.filter(n => n.rack === name), survey))}</div>
  <p class="row soft apart"><i class="cell leads"></i>up <i class="cell moves"></i>drained or decommissioning
  <i class="cell missing"></i>down <span class="sp">1 node per square</span></p>`

function map(nodes, survey) {
  const each = Math.ceil(Math.max(1, ...nodes.map(n => n.replicas)) / CELLS_MAX)
  const racks = [...new Set(nodes.map(n => n.rack))].filter(Boolean).sort()
  return html`<div class="panel tiles">${racks.map(rack =>
    html`<div><p class="soft">Rack ${rack}</p>${nodes.filter(n => n.rack === rack).map(n => node(n, survey, each))}</div>`)}
    ${nodes.filter(n => !n.rack).map(n => html`<div>${node(n, survey, each)}</div>`)}</div>
    <p class="row soft apart"><i class="cell leads"></i>leader <i class="cell"></i>follower <i class="cell moves"></i>being added
    <i class="cell missing"></i>offline <span class="sp">${many(each, 'replica')} per square, including internal partitions</span></p>`
}

export function overview() {
  const status = use('status'), survey = useSurvey('findings=true'), past = useHistory('')
  return html`${head(verdict(status, survey), status, summary, period())}
    <div class="panel tiles figures apart">${figure('Records in per second', past, 'written_records_per_s', perSecond)}
      ${figure('Bytes in', past, 'written_bytes_per_s', rate)}
      ${figure('Bytes out', past, 'read_bytes_per_s', rate)}${figure('Produce latency, p99', past, 'produce_p99_ms', latency)}
      ${figure('Highest consumer lag', past, 'lag_seconds', seconds, furthest(use('activity/groups?limit=1')))}</div>
    <h2>Needs attention</h2>${loaded(survey, findings)}
    <h2>Replica placement</h2>${loaded(use('nodes'), nodes => (isLarge(nodes) ? rackMap : map)(nodes, survey))}
    ${moves(survey)}${same('cairn cluster check')}`
}
