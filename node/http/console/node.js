// One node: its state, traffic, findings, disks and clients.
import {bones, capped, count, empty, facts, head, html, loaded, none, period, problem, same, unknown, use, useHistory} from './common.js'
import {CLIENT_COLUMNS, clientsOf, missingClients, useClients} from './clients.js'
import {findingList, nodeOf} from './findings.js'
import {diskOf, drainButton, logDirs, stateOf} from './nodes.js'
import {traffic} from './overview.js'

function details(n, status) {
  const own = status.data?.nodes.find(({node, node_version}) => node === n.node && node_version)
  const past = useHistory('node=' + n.node), connected = useClients(n.node), all = clientsOf(connected)
  const about = ({findings}) => findings.filter(f => nodeOf(f) === String(n.node))
  const role = status.data?.metadata_leader === n.node ? 'leader' : n.voter ? 'voter' : 'non-voter'
  return html`<div class="panel pad apart">${facts([
    ['Kafka address', own?.kafka_addresses.join(', ') || unknown], ['Native address', n.address], ['Rack', n.rack || none('none')],
    ['Release', own?.node_version ?? unknown], ['Metadata', role], ['Leaders', count(n.leaders)], ['Replicas', count(n.replicas)],
    ['Log', diskOf(status, n).text]])}</div>
    <div class="panel tiles figures apart">${traffic(past)}</div>
    <h2>Needs attention</h2>${loaded(use('check'), check => about(check).length
    ? html`<div class="panel">${findingList(about(check))}</div>` : empty('No finding names this node'))}${logDirs([own])}
    <h2>Clients</h2>${missingClients(connected)}${problem(connected)}${!all ? !connected.error && bones
    : all.length ? capped('Clients', CLIENT_COLUMNS, all) : connected.data.nodes[0]?.answered && empty('No clients')}`
}

export function nodePage({name}) {
  const list = use('nodes'), status = use('status'), n = list.data?.find(({node}) => String(node) === name)
  return html`${head('Node ' + name, list, () => n ? stateOf(n) : 'It is not a member of the cluster.', n && [period(), drainButton(n)])}
    ${loaded(list, () => n && details(n, status))}${same('cairn node list')}`
}
