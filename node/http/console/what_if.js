// What the loss of a node or a rack would do.
import {byTopic, bytes, change, clusterConfig, count, get, html, many, note, rate, seconds, select, word} from './common.js'
import {forecast} from './forecast.js'

function factsOf({offline_partitions, no_spare_partitions, metadata_quorum, healing, busiest}, afterMs) {
  return [['Offline', byTopic(offline_partitions)], ['Without a spare replica', byTopic(no_spare_partitions)],
    !metadata_quorum && ['Metadata', 'The metadata group loses its quorum, so nothing is healed.'],
    healing.copies && ['Healing copies', `${many(healing.copies, 'replica')} with ${bytes(healing.bytes)}, in about ${seconds(healing.seconds)}`],
    healing.copies && ['Healing begins', healing.waits ? `After you decommission the nodes: ${healing.waits}.`
      : `After ${afterMs ? seconds(afterMs / 1000) : 'a wait'} (heal.after.ms)`],
    healing.replicas_without_node && ['No node to heal to', many(healing.replicas_without_node, 'replica')],
    healing.replicas_without_room && ['No room', `${bytes(healing.missing_bytes)} are missing for ${count(healing.replicas_without_room)} of the replicas.`],
    healing.replicas_without_room_max > healing.replicas_without_room &&
      ['Room is tight', `If the logs are slightly fuller, there is no room for ${many(healing.replicas_without_room_max, 'replica')}.`],
    busiest && ['Busiest survivor', `Node ${busiest.node}, with a load of ${rate(busiest.load_after)} instead of ${rate(busiest.load_before)}`]]
}

export function whatIf(nodes) {
  const racks = [...new Set(nodes.map(n => n.rack).filter(Boolean))]
  const choices = [...nodes.map(n => [`node ${n.node}`]), ...racks.map(rack => [`rack ${rack}`])]
  change({
    title: 'What if a node or a rack is lost?',
    dismiss: 'Close',
    values: {lost: choices[0][0]},
    fields: v => select('Lost', 'lost', v.lost, choices),
    async preview({lost}) {
      const [, kind, name] = lost.match(/^(\w+) (.*)$/s)
      const [{losses: [loss], warnings}, status] = await Promise.all([get(`what-if?${kind}s=${encodeURIComponent(name)}`), get('status')])
      return {facts: factsOf(loss, await clusterConfig('heal.after.ms')), picture: forecast(loss.nodes.filter(n => n.fill_percent), status), warning: warnings.join(' '),
        command: `cairn cluster what-if --${kind} ${word(name)}`}
    },
  })
}

export function headroom(check) {
  const finding = check.data?.findings.find(f => f.code === 'no_room_for_node_loss')
  return note(finding && html`${finding.text}. <a href="docs/findings/${finding.code}" target="_blank">What to do</a>`)
}
