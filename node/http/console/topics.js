// The list of topics.
import {post, query} from './api.js'
import {change} from './change.js'
import {chart} from './chart.js'
import {bytes, count, many, rate, seconds, time, unknown, word, zone} from './format.js'
import {html} from './html.js'
import {button, empty, field, filter, head, loaded, none, note, pager, paging, same, table, topicLink} from './parts.js'
import {use} from './view.js'

export const kept = t => t.configs_hidden ? unknown : [t.compacted && 'newest of each key', t.retention_ms != null && seconds(t.retention_ms / 1000),
  t.retention_bytes != null && `${bytes(t.retention_bytes)} a partition`].filter(Boolean).join(', ') || 'for ever'

const create = () => change({
  title: 'Create a topic',
  verb: 'Create',
  values: {name: '', partitions: 6, replication: ''},
  fields: v => [field('Name', 'name', v.name), field('Partitions', 'partitions', v.partitions, html`type="number" min="1"`),
    field('Replicas', 'replication', v.replication, html`type="number" min="1" placeholder="the cluster's default"`)],
  async preview({name, partitions, replication}) {
    const request = {name, partitions: +partitions || 1, replication: +replication}
    if (!name) return {}
    await post('topics', {...request, validate_only: true})
    return {
      facts: [['New', `An empty topic with ${many(request.partitions, 'partition')}. Their number can only grow.`]],
      warning: [1, 2].includes(request.replication) && 'With fewer than 3 replicas, a partition stops when one of its nodes does.',
      command: `cairn topic create ${word(name)} --partitions ${request.partitions}${replication && ` --replicas ${+replication}`}`,
      run: () => post('topics', request).then(() => `Created ${name}.`),
    }
  },
})

function list({topics, total}) {
  const past = use('history?day=true&points=60' + topics.map(t => '&topic=' + t.name).join(''), 30000).data
  return html`${table('Topics', [
    ['Name', '', t => html`<b>${topicLink(t.name)}</b>`],
    ['Partitions', 'n wide', t => count(t.partitions)],
    ['Written, last hour', 'wide', t => past && chart(past.series[topics.indexOf(t)], 'Written in the last hour')],
    ['Written now', 'n', t => rate(t.bytes_per_s)],
    ['Size', 'n', t => bytes(t.bytes)],
    ['Kept', 'wide', kept],
    [`Newest record, ${zone}`, 'wide', t => t.records === 0 ? none('no records') : time(t.newest_ms)],
  ], topics)}${pager(total)}`
}

export function topics({q}) {
  const answer = use(`activity/topics?${paging()}&${query({contains: q.find})}`)
  const blind = answer.data?.topics.filter(t => t.measured < t.partitions).length
  const sentence = ({total}) => `The cluster has ${many(total, 'topic')}${q.find ? ` with “${q.find}” in the name` : ''}.`
  return html`${head('Topics', answer, sentence, button('Create…', create))}${filter('Name contains')}
    ${note(blind > 0 && html`In ${many(blind, 'topic')} of this page, partitions have no leader that answers. The <a href="#/">overview</a> says why.`, 'bad')}
    ${loaded(answer, data => data.total ? list(data) : q.find ? empty('No such topic', 'Try a shorter part of its name.')
      : empty('No topics yet', 'Create one here, or in a terminal:', 'cairn topic create orders --partitions 6'))}
    ${same('cairn topic list')}`
}
