// What needs somebody, how much flows, and where everything lies.
import {textOf} from './api.js'
import {bar, figure, period, useHistory} from './chart.js'
import {count, many, rate, seconds, unknown} from './format.js'
import {groupLink} from './groups.js'
import {html} from './html.js'
import {diskOf, moves, stateOf, useSurvey} from './nodes.js'
import {dot, head, loaded, none, same} from './parts.js'
import {use} from './view.js'

const CELLS_MAX = 96
const latency = ms => ms === 0 ? 'no writes' : `${+ms.toPrecision(2)} ms`

function verdict(status, survey) {
  if (status.error) return 'The state of the cluster is not known'
  if (!status.data) return 'Overview'
  const {metadata_leader: leader, partitions_without_leader: stopped, partitions} = status.data
  if (survey.data?.stale || (!leader && status.data.metadata_voters.length)) return 'No majority of the nodes answers'
  if (stopped) return `${many(stopped, 'partition')} cannot be written or read`
  if (!survey.data || survey.error) return 'Overview'
  if (survey.data.findings[0]?.severity === 'error') return 'The cluster needs somebody now'
  return partitions ? 'All partitions accept writes' : 'The cluster is ready for its first topic'
}

// Users without the right to describe the cluster get only its nodes.
const summary = s => `${s.nodes.filter(n => n.alive).length} of ${many(s.nodes.length, 'node')} alive, as node ${s.node} sees it.` +
  (s.shards.length ? ` ${many(s.topics, 'topic')} with ${many(s.partitions, 'partition')}.` : '')

const withCommands = text => text.split(/(\bcairn [^;]*?(?=, |;|$))/).map((part, i) => i % 2 ? html`<code>${part}</code>` : part)

const finding = f => html`<div class="todo">${dot(f.severity === 'note' ? '' : f.severity)}<div>
  <p><span class="unseen">${f.severity}: </span>${textOf(f, 'text')}.
    ${f.partitions > 0 && none(`${many(f.partitions, 'partition')}, such as ${f.examples.split(' ').join(', ')}.`)}</p>
  <p class="soft">To do: ${withCommands(textOf(f, 'fix'))} ·
    <a href="docs/findings/${encodeURIComponent(f.code)}" target="_blank">What it means</a></p></div></div>`

const findings = ({findings}) => html`<div class="panel">${
  findings.length ? findings.map(finding) : html`<p class="todo">${dot('ok', 'Nothing needs you.')}</p>`}</div>`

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
    <span class="sp soft">leads ${count(n.leaders)} of ${count(n.replicas)}</span></p>
    <div class="cells">${Array.from({length: Math.ceil(n.replicas / each)}, (_, i) => html`<i class="cell ${kind(i * each)}"></i>`)}</div>
    ${bar(disk.share, disk.warns)}<p class="soft">Disk: ${disk.text}</p></div>`
}

function map(nodes, survey) {
  const each = Math.ceil(Math.max(1, ...nodes.map(n => n.replicas)) / CELLS_MAX)
  const racks = [...new Set(nodes.map(n => n.rack))].filter(Boolean).sort()
  return html`<div class="panel tiles">${racks.map(rack =>
    html`<div><p class="soft">Rack ${rack}</p>${nodes.filter(n => n.rack === rack).map(n => node(n, survey, each))}</div>`)}
    ${nodes.filter(n => !n.rack).map(n => html`<div>${node(n, survey, each)}</div>`)}</div>
    <p class="row soft apart"><i class="cell leads"></i>leads <i class="cell"></i>follows <i class="cell moves"></i>arrives
    <i class="cell missing"></i>missing <span class="sp">A square is ${many(each, 'replica')}.</span></p>`
}

export function overview() {
  const status = use('status'), survey = useSurvey('findings=true'), past = useHistory('')
  return html`${head(verdict(status, survey), status, summary, period())}
    <div class="panel tiles figures apart">${figure('Written', past, 'written_bytes_per_s', rate)}
      ${figure('Read', past, 'read_bytes_per_s', rate)}${figure('Write latency, p99', past, 'produce_p99_ms', latency)}
      ${figure('Furthest behind', past, 'lag_seconds', seconds, furthest(use('activity/groups?limit=1')))}</div>
    <h2>What needs somebody</h2>${loaded(survey, findings)}
    <h2>Where everything lies</h2>${loaded(use('nodes'), nodes => map(nodes, survey))}
    ${moves(survey)}${same('cairn cluster check')}`
}
