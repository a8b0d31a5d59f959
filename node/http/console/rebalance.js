// Starts a rebalance, and shows and controls the reassignments, whoever has begun them.
import {button, byTopic, bytes, change, count, dot, get, html, many, note, paged, paging, post, rate, seconds, sizeField, textOf, use, word} from './common.js'
import {forecast} from './forecast.js'
import {needsOnCluster} from './rights.js'

const MOVES_AT_ONCE = 500
const NAMED_MAX = 8
const THROTTLE = 'copy.max.bytes.per.second'
const EXEMPT = 'Repairs, self-healing and decommissions continue.'

export const useMoves = () => use(`survey?moving=true&${paging()}`)

const hasPause = findings => findings.some(f => f.code === 'moves_paused')
// It varies, because the throttle lets the end of each copy pass at once.
const duration = plan => 'About ' + [...new Set([plan.seconds_min, plan.seconds].map(seconds))].join(' to ')
const topicsOf = partitions => partitions.length && ['Topics', byTopic(partitions)]

// Returns the results that are errors. Each goal names a revision, so a partition that has changed since the preview is left alone.
async function send(goals) {
  const refused = []
  while (goals.length) refused.push(...(await post('moves', {goals: goals.splice(0, MOVES_AT_ONCE)})).results.filter(r => r.error))
  return refused
}

export const rebalance = () => change({
  title: 'Rebalance replicas across nodes',
  verb: 'Start',
  async preview() {
    const [plan, status, check] = await Promise.all([get('rebalance'), get('status'), get('check')])
    const {moves} = plan, paused = hasPause(check.findings)
    const warning = [paused && 'Moves are paused, so these will wait until you resume them.', ...plan.warnings ?? [], plan.left_out > 0 && `Skipped (moving or under-replicated): ${many(plan.left_out, 'partition')}.`]
      .filter(Boolean).join(' ')
    return {
      facts: [['Moves', count(moves.length)], ['Bytes moved', bytes(plan.bytes)],
        moves.length && ['Time', duration(plan) + (paused ? ', after you resume the moves' : '')], topicsOf(moves),
        moves.length && ['Reasons', [...new Set(moves.map(m => m.reason))].join(', ')],
        plan.unmet.length && ['Goals not met', plan.unmet.slice(0, NAMED_MAX).map(u => u.text).join(' ')],
        plan.unfinished && ['Afterwards', 'Rebalance again: further moves need the space that these free.']],
      picture: forecast(plan.nodes, status),
      obstacle: !moves.length && `No move would improve the balance. ${warning}`,
      warning,
      command: 'cairn rebalance apply',
      async run() {
        const refused = await send(moves.map(m => ({topic: m.topic, partition: m.partition, nodes: m.to, if_group: m.id, if_revision: m.revision})))
        if (refused.length) throw new Error(`${count(refused.length)} of ${many(moves.length, 'move')} did not start: ${refused[0].text}`)
        return `Started ${many(moves.length, 'move')}.`
      },
    }
  },
})

const pause = () => change({
  title: 'Pause reassignments',
  verb: 'Pause',
  preview: async () => ({
    facts: [['Moves', 'They keep what they have copied, and wait. So do new ones.'], ['Not paused', EXEMPT]],
    command: 'cairn rebalance pause',
    run: () => post('configs', {changes: {'moves.paused': 'true'}}).then(() => 'Moves are paused.'),
  }),
})

const resume = () => change({
  title: 'Resume reassignments',
  verb: 'Resume',
  preview: async () => ({
    facts: [['Moves', 'They continue where they have stopped.']],
    command: 'cairn rebalance resume',
    run: () => post('configs', {changes: {'moves.paused': ''}}).then(() => 'Moves are resumed.'),
  }),
})

// As with --throttle, the throttles that Kafka's tools have left on nodes are reset, because they would hide this one.
const throttle = () => change({
  title: 'Throttle copies',
  verb: 'Save',
  values: {limit: ''},
  fields: v => sizeField('Bytes per second for each node', 'limit', v.limit, html`placeholder="empty: lift the throttle"`),
  async preview({limit}) {
    const configs = await get('configs'), present = configs.find(c => c.name === THROTTLE), changes = {[THROTTLE]: limit}
    const ofNodes = configs.filter(c => c.source === 'cluster' && /^node\..*\.replication\.throttled\.rate$/.test(textOf(c, 'name')))
    ofNodes.forEach(c => { changes[c.name] = '' })
    const now = ['Now', rate(+present.effective) + (present.source === 'cluster' ? ', also for repairs' : ' by default, except for repairs')]
    if (!limit && present.source !== 'cluster' && !ofNodes.length) return {facts: [now]}
    await post('configs', {changes, validate_only: true})
    return {
      facts: [now, ['After', limit ? `${limit} per second` : 'The default, which does not limit repairs'],
        ofNodes.length && ['Also reset', `${many(ofNodes.length, 'throttle')} of single nodes`]],
      warning: limit && 'The throttle stays after the moves, and also limits repairs, until you lift it.',
      command: 'cairn config alter ' + Object.entries(changes).map(pair => word(pair.join('='))).join(' '),
      run: () => post('configs', {changes}).then(() => limit ? 'The throttle is set.' : 'The throttle is lifted.'),
    }
  },
})

const cancel = () => change({
  title: 'Cancel reassignments',
  verb: 'Cancel moves',
  dismiss: 'Keep them',
  async preview() {
    const {partitions} = await get('survey?moving=true&limit=0'), moves = partitions.filter(p => !p.automatic)
    return {
      facts: [['Moves', `${many(moves.length, 'partition')} will stay on the old nodes. Finished moves are not undone.`], topicsOf(moves),
        moves.length < partitions.length && ['Not cancelled', EXEMPT]],
      obstacle: !moves.length && 'There is no move to cancel.',
      command: 'cairn rebalance cancel',
      async run() {
        const refused = await send(moves.map(p => ({topic: p.topic, partition: p.partition, if_group: p.group, if_revision: p.revision})))
        return `Cancelled ${many(moves.length - refused.length, 'move')}.${refused.length ? ` Skipped ${count(refused.length)}: ${refused[0].text}.` : ''}`
      },
    }
  },
})

// A pause and a throttle outlast the moves, so their controls do not depend on any.
export function reassignments({data, total}) {
  const findings = use('check').data?.findings ?? [], isPaused = hasPause(findings)
  const throttled = findings.find(f => f.code === 'copy_throttled')
  return html`<div class="row bottom"><h2>Reassignments</h2><div class="row sp controls">
      ${button(isPaused ? 'Resume…' : 'Pause…', needsOnCluster('alter-configs', isPaused ? resume : pause))}
      ${button('Throttle…', needsOnCluster('alter-configs', throttle))}${total > 0 && button('Cancel moves…', needsOnCluster('alter', cancel))}</div></div>
    ${note(isPaused && 'Moves are paused.')}${note(throttled && html`${throttled.text}. To lift it: <code>${throttled.fix}</code>`, 'info')}
    <div>${total > 0 ? paged('Reassignments', [
      ['Partition', '', p => `${p.topic}/${p.partition}`, 'topic'],
      ['From', '', p => p.origin.join(', ')],
      ['To', '', p => p.replicas.join(', ')],
      ['State', 'rest', p => p.why ? dot('warning', p.why) : p.move],
      ['Remaining', 'n', p => bytes(p.led ? p.left_bytes : null), 'left_bytes'],
      ['Time left', 'n', p => seconds(p.bytes_per_s ? p.left_bytes / p.bytes_per_s : null)],
    ], data.partitions, total) : data && html`<p class="soft">No partitions are moving.</p>`}</div>`
}
